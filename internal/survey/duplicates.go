package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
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
	keys := append(claimOf(m).keys(), clusterKey(m.ClusterName()))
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
		for _, key := range claimOf(&all[n]).keys() {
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

// Duplicates returns the names of the other TalosMachines, in any namespace, that claim the same machine as m. m does not need to exist
// yet. Machines with one UUID and different hardware addresses are not duplicates.
func Duplicates(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]string, error) {
	all, err := listAllMachines(ctx, r)
	return namesOfRelated(all, m, claim.conflicts), err
}

// CachedDuplicates is like Duplicates, but reads from the cache in constant time. Callers must never act on the result, because it can
// miss a recently created TalosMachine.
func (i *Indexed) CachedDuplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := i.listClaimants(ctx, m)
	return namesOfRelated(found, m, claim.conflicts), err
}

// Duplicates returns the names of the cached TalosMachines that block m, for status.
func (c *Cache) Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	found, err := c.listClaimants(ctx, m)
	return namesOfRelated(found, m, claim.blocks), err
}

// SharesUUID reports whether a cached TalosMachine claims the SMBIOS UUID of m, possibly for other hardware.
func (c *Cache) SharesUUID(ctx context.Context, m *v1alpha1.TalosMachine) (bool, error) {
	found, err := c.listClaimants(ctx, m)
	return len(namesOfRelated(found, m, claim.sharesUUID)) > 0, err
}

func (c *Cache) listClaimants(ctx context.Context, m *v1alpha1.TalosMachine) ([]v1alpha1.TalosMachine, error) {
	if i, ok := c.reader.(*Indexed); ok {
		return i.listClaimants(ctx, m)
	}
	return listAllMachines(ctx, c.reader)
}

func listAllMachines(ctx context.Context, r client.Reader) ([]v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	return l.Items, nil
}

// listClaimants returns at least the TalosMachines that claim the address or the SMBIOS UUID of m.
func (i *Indexed) listClaimants(ctx context.Context, m *v1alpha1.TalosMachine) ([]v1alpha1.TalosMachine, error) {
	if !i.Ready(ctx) {
		return listAllMachines(ctx, i.Reader)
	}
	var found []v1alpha1.TalosMachine
	for _, key := range claimOf(m).keys() {
		machines, err := i.listByKey(ctx, key)
		if err != nil {
			return nil, fmt.Errorf("cannot list TalosMachines with %s: %w", key, err)
		}
		found = append(found, machines...)
	}
	return found, nil
}

// namesOfRelated returns the namespaces and names of the other machines whose claims have a relation to the claim of m.
func namesOfRelated(machines []v1alpha1.TalosMachine, m *v1alpha1.TalosMachine, related func(other, own claim) bool) []string {
	var out []string
	mine := claimOf(m)
	for i := range machines {
		other := &machines[i]
		itself := other.GetNamespace() == m.GetNamespace() && other.GetName() == m.GetName()
		if !itself && !isRemovalComplete(other) && related(claimOf(other), mine) {
			out = append(out, other.GetNamespace()+"/"+other.GetName())
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
