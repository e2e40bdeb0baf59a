package index

import (
	"context"
	"testing"

	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// unstarted is a cache that has not been started. Like that of controller-runtime, it returns an empty informer without an error.
type unstarted struct{}

func (unstarted) GetInformer(_ context.Context, kind client.Object, _ ...cache.InformerGetOption) (cache.Informer, error) {
	return toolscache.NewSharedIndexInformer(&toolscache.ListWatch{}, kind, 0, toolscache.Indexers{}), nil
}

// An empty result would mean that a machine has no duplicates.
func TestUnfilledCacheIsAnError(t *testing.T) {
	x := Machines{Informers: unstarted{}, Name: "name", Keys: func(m *v1alpha1.TalosMachine) []string { return []string{m.GetName()} }}
	if found, err := x.Find(t.Context(), "w-1"); err == nil {
		t.Errorf("got %v without an error", found)
	}
}
