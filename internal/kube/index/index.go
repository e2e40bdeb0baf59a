// Package index finds TalosMachines in the informer cache. It must never copy them: a list of controller-runtime copies each object, which
// makes the garbage collector the largest cost in a cluster of thousands.
package index

import (
	"context"
	"errors"
	"fmt"

	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Informers is the part of a manager's cache that an index needs.
type Informers interface {
	GetInformer(ctx context.Context, kind client.Object, opts ...cache.InformerGetOption) (cache.Informer, error)
}

// Machines is an index of the cached TalosMachines of all namespaces. The first lookup adds it to the cache: the kind may not be
// activated earlier, and a standby replica serves the webhooks without starting a controller.
type Machines struct {
	Informers Informers
	Name      string
	Keys      func(*v1alpha1.TalosMachine) []string
}

// Find returns the machines that have one of the keys, once for each key. They must not be modified.
func (x Machines) Find(ctx context.Context, keys ...string) (found []*v1alpha1.TalosMachine, err error) {
	i, err := x.Informers.GetInformer(ctx, &v1alpha1.TalosMachine{})
	informer, ok := i.(toolscache.SharedIndexInformer)
	if !ok || !informer.HasSynced() {
		return nil, errors.Join(errors.New("the cache of TalosMachines is not filled yet"), err)
	}
	for _, key := range keys {
		all, err := informer.GetIndexer().ByIndex(x.Name, key)
		if err != nil {
			_ = informer.AddIndexers(toolscache.Indexers{x.Name: x.keysOf}) // It fails if a concurrent caller was first.
			if all, err = informer.GetIndexer().ByIndex(x.Name, key); err != nil {
				return nil, fmt.Errorf("cannot find TalosMachines: %w", err)
			}
		}
		for _, o := range all {
			found = append(found, o.(*v1alpha1.TalosMachine)) //nolint:forcetypeassert // The informer has only this kind.
		}
	}
	return found, nil
}

func (x Machines) keysOf(o any) ([]string, error) {
	return x.Keys(o.(*v1alpha1.TalosMachine)), nil //nolint:forcetypeassert // The informer has only this kind.
}
