package shard

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"github.com/crossplane/crossplane-runtime/v2/pkg/statemetrics"
	"github.com/crossplane/crossplane-runtime/v2/pkg/test"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// fakeManager records the runnable that is added to it.
type fakeManager struct {
	manager.Manager
	kube  client.Client
	added manager.Runnable
}

func (m *fakeManager) GetClient() client.Client { return m.kube }

func (m *fakeManager) Add(r manager.Runnable) error {
	m.added = r
	return nil
}

// TestCountRetriesFailedLists checks that the runnable returns no error, which would stop the manager and the process.
func TestCountRetriesFailedLists(t *testing.T) {
	const want = 3
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	lists := 0
	mgr := &fakeManager{kube: &test.MockClient{MockList: func(context.Context, client.ObjectList, ...client.ListOption) error {
		if lists++; lists == want {
			cancel()
		}
		return errors.New("connection refused")
	}}}
	o := controller.Options{
		Logger:        logging.NewNopLogger(),
		MetricOptions: &controller.MetricOptions{MRStateMetrics: statemetrics.NewMRStateMetrics(), PollStateMetricInterval: time.Millisecond},
	}
	if err := CountStates(mgr, o, Shard{}, &v1alpha1.TalosMachineList{}); err != nil {
		t.Fatal(err)
	}
	if err := mgr.added.Start(ctx); err != nil || lists != want {
		t.Errorf("Start(...) returned %v after %d lists, want no error after %d", err, lists, want)
	}
}
