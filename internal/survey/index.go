package survey

import (
	"context"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/identify"
)

// claimIndex is the cache index that finds the TalosMachines that claim the same machine, without listing all TalosMachines.
const claimIndex = "claimed"

// indexBudget is how long the first caller waits for the cache to sync.
const indexBudget = 2 * time.Second

// Indexed is a cached reader that finds duplicate TalosMachines through an index. It creates the index on first use, because the
// TalosMachine kind may not be available earlier.
type Indexed struct {
	client.Reader

	indexer  client.FieldIndexer
	hasIndex atomic.Bool
}

// Index wraps a cached reader in an Indexed.
func Index(cached client.Reader, indexer client.FieldIndexer) *Indexed {
	return &Indexed{Reader: cached, indexer: indexer}
}

// Ready reports whether the cache has synced all TalosMachines and has the index. It waits for at most indexBudget.
func (i *Indexed) Ready(ctx context.Context) bool {
	if i.hasIndex.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, indexBudget)
	defer cancel()
	err := i.indexer.IndexField(ctx, &v1alpha1.TalosMachine{}, claimIndex, keysOf)
	if err != nil { // The index may already exist, because several callers can share one cache.
		_, err = i.listByKey(ctx, "")
	}
	i.hasIndex.Store(err == nil)
	return err == nil
}

// listByKey returns the TalosMachines that have an index key.
func (i *Indexed) listByKey(ctx context.Context, key string, in ...client.ListOption) ([]v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	err := i.List(ctx, l, append(in, client.MatchingFields{claimIndex: key}, client.UnsafeDisableDeepCopy)...)
	return l.Items, err
}

func keysOf(o client.Object) []string {
	m, ok := o.(*v1alpha1.TalosMachine)
	if !ok {
		return nil
	}
	keys := append(identify.Claim(m).Keys(), clusterKey(m.ClusterName()))
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		keys = append(keys, controlPlanesKey(m.ClusterName()))
	}
	return keys
}

func clusterKey(name string) string       { return "cluster " + name }
func controlPlanesKey(name string) string { return "control planes of " + name }

// listRelated returns the TalosMachines of a cluster, and all TalosMachines of other clusters that claim one of its machines. The result
// may contain unrelated or repeated entries.
func (i *Indexed) listRelated(ctx context.Context, cluster types.NamespacedName) ([]v1alpha1.TalosMachine, error) {
	all, err := i.listByKey(ctx, clusterKey(cluster.Name), client.InNamespace(cluster.Namespace), client.Limit(largeCluster))
	if err != nil {
		return nil, err
	}
	if len(all) >= largeCluster { // Listing all machines is faster than thousands of index lookups.
		l := &v1alpha1.TalosMachineList{}
		err := i.List(ctx, l, client.UnsafeDisableDeepCopy)
		return l.Items, err
	}
	for n := range all[:len(all):len(all)] {
		for _, key := range identify.Claim(&all[n]).Keys() {
			same, err := i.listByKey(ctx, key)
			if err != nil {
				return nil, err
			}
			for _, m := range same {
				if m.GetNamespace() != cluster.Namespace || m.ClusterName() != cluster.Name {
					all = append(all, m)
				}
			}
		}
	}
	return all, nil
}
