package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
)

// failingManager rejects each runnable while err is set.
type failingManager struct {
	ctrl.Manager
	err error
}

func (p *failingManager) Add(r manager.Runnable) error {
	if p.err != nil {
		return p.err
	}
	return p.Manager.Add(r)
}

// TestLateControllerFailureStopsProvider: a pod that went on without its controllers would look well and do nothing.
func TestLateControllerFailureStopsProvider(t *testing.T) {
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	idle := product.Manager(t, &rest.Config{Host: "https://127.0.0.1:1"}, func(o *ctrl.Options) {
		o.Cache = cache.Options{} // It would ask the API server for its kinds.
	})
	mgr, o := &failingManager{Manager: idle}, product.Options(t, 0)
	if err := controller.SetupGated(mgr, o, stop); err != nil {
		t.Fatalf("SetupGated(...): %v", err)
	}
	mgr.err = errors.New("it is full")
	for name := range mgr.GetScheme().KnownTypes(v1alpha1.SchemeGroupVersion) {
		o.Gate.Set(v1alpha1.SchemeGroupVersion.WithKind(name), true)
	}
	select {
	case <-ctx.Done():
		if err := context.Cause(ctx); !errors.Is(err, mgr.err) {
			t.Errorf("it ended with %v, want %v", err, mgr.err)
		}
	case <-time.After(10 * time.Second):
		t.Error("it goes on")
	}
}
