package kit

import (
	"context"
	"errors"
	"time"

	toolscache "k8s.io/client-go/tools/cache"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// FakeClock is after any time that the fake API server takes from the real clock, such as that of a deletion.
func FakeClock() *testclock.FakeClock {
	return testclock.NewFakeClock(time.Date(2126, 1, 2, 3, 4, 5, 0, time.UTC))
}

// Unindexed is a survey.CachedReader that returns all TalosMachines for any key.
type Unindexed struct{ client.Reader }

// Find lists all TalosMachines.
func (u Unindexed) Find(ctx context.Context, _ ...string) (all []*v1alpha1.TalosMachine, err error) {
	l := &v1alpha1.TalosMachineList{}
	err = u.List(ctx, l)
	for i := range l.Items {
		all = append(all, &l.Items[i])
	}
	return all, err
}

// Informers is a cache whose informer of TalosMachines has the current machines of a reader. Its other methods panic.
type Informers struct {
	cache.Cache

	From client.Reader
}

// GetInformer returns a new informer that has synced.
func (i Informers) GetInformer(ctx context.Context, _ client.Object, _ ...cache.InformerGetOption) (cache.Informer, error) {
	all, err := Unindexed{i.From}.Find(ctx)
	if err != nil {
		return nil, err
	}
	store := toolscache.NewIndexer(toolscache.MetaNamespaceKeyFunc, toolscache.Indexers{})
	for _, m := range all {
		err = errors.Join(err, store.Add(m))
	}
	return filledInformer{store: store}, err
}

type filledInformer struct {
	toolscache.SharedIndexInformer

	store toolscache.Indexer
}

func (filledInformer) HasSynced() bool                           { return true }
func (i filledInformer) GetIndexer() toolscache.Indexer          { return i.store }
func (i filledInformer) AddIndexers(x toolscache.Indexers) error { return i.store.AddIndexers(x) }
