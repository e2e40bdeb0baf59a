package survey

import (
	"context"
	"fmt"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/identify"
)

// A CachedReader reads from the informer cache. *Indexed implements it.
type CachedReader interface {
	client.Reader
	// Find returns the TalosMachines of all namespaces that have one of the index keys. It may repeat them and add unrelated ones. They
	// must not be modified.
	Find(ctx context.Context, keys ...string) ([]v1alpha1.TalosMachine, error)
}

const (
	// claimIndex is the cache index of TalosMachines by their claims and their cluster.
	claimIndex = "claimed"
	// maxLookups is the number of keys from which listing all machines is faster.
	maxLookups = 1000
)

// Indexed is a cached reader with an index of TalosMachines.
type Indexed struct {
	client.Reader

	indexer  client.FieldIndexer
	hasIndex atomic.Bool
}

// Index wraps a cached reader in an Indexed. The first lookup adds the index: the kind may not be activated earlier, and a standby
// replica serves the webhooks without starting a controller.
func Index(cached client.Reader, indexer client.FieldIndexer) *Indexed {
	return &Indexed{Reader: cached, indexer: indexer}
}

// Find implements CachedReader.
func (i *Indexed) Find(ctx context.Context, keys ...string) (found []v1alpha1.TalosMachine, err error) {
	if len(keys) >= maxLookups {
		return listMachines(ctx, i.Reader)
	}
	for _, key := range keys {
		machines, err := i.lookUp(ctx, key)
		if err != nil {
			return nil, err
		}
		found = append(found, machines...)
	}
	return found, nil
}

func (i *Indexed) lookUp(ctx context.Context, key string, in ...client.ListOption) ([]v1alpha1.TalosMachine, error) {
	if !i.hasIndex.Load() { // The call fails if another Indexed has added the index. The list reports a missing one.
		_ = i.indexer.IndexField(ctx, &v1alpha1.TalosMachine{}, claimIndex, keysOf)
	}
	machines, err := listMachines(ctx, i.Reader, append(in, client.MatchingFields{claimIndex: key})...)
	i.hasIndex.Store(err == nil)
	return machines, err
}

// listMachines lists TalosMachines that must not be modified.
func listMachines(ctx context.Context, r client.Reader, in ...client.ListOption) ([]v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, append(in, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	return l.Items, nil
}

func keysOf(o client.Object) []string {
	m, _ := o.(*v1alpha1.TalosMachine) // The index has only this kind.
	keys := append(identify.Claim(m).Keys(), clusterKey(clusterOf(m)))
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		keys = append(keys, controlPlanesKey(clusterOf(m)))
	}
	return keys
}

func clusterKey(cluster types.NamespacedName) string { return "cluster " + cluster.String() }
func controlPlanesKey(cluster types.NamespacedName) string {
	return "control planes of " + cluster.String()
}

func clusterOf(m *v1alpha1.TalosMachine) types.NamespacedName {
	return types.NamespacedName{Namespace: m.GetNamespace(), Name: m.ClusterName()}
}
