package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// claimIndex is the cache index that finds the TalosMachines that claim the same machine, without listing all TalosMachines.
const claimIndex = "claimed"

// indexBudget is how long the first caller waits for the cache to sync.
const indexBudget = 2 * time.Second

// A claim is the SMBIOS UUID and the address by which a TalosMachine identifies its machine.
type claim struct {
	object        *v1alpha1.TalosMachine
	uuid, address string
}

func claimOf(m *v1alpha1.TalosMachine) claim {
	return claim{object: m, uuid: m.ClaimedUUID(), address: address.Normalize(m.Spec.ForProvider.Address)}
}

// blocks reports whether c makes d a duplicate. Both must refer to the same machine. An unapproved claim never blocks an approved machine
// or a machine in another namespace; otherwise one tenant could block the machines of another tenant.
func (c claim) blocks(d claim) bool {
	local := c.object.GetNamespace() == d.object.GetNamespace()
	if !c.object.Spec.ForProvider.Approved && (!local || d.object.Spec.ForProvider.Approved) {
		return false
	}
	return c.address == d.address || (c.uuid != "" && c.uuid == d.uuid && (local || c.hasConfirmedUUID()))
}

// hasConfirmedUUID reports whether the UUID was approved or observed. The external name alone is neither, because any editor can set it.
func (c claim) hasConfirmedUUID() bool {
	return strings.EqualFold(c.uuid, c.object.Spec.ForProvider.UUID) || strings.EqualFold(c.uuid, c.object.Status.AtProvider.UUID)
}

// keys returns the index keys of a claim. Two claims refer to the same machine if they share a key.
func (c claim) keys() []string {
	keys := []string{"address " + c.address}
	if c.uuid != "" {
		keys = append(keys, "uuid "+c.uuid)
	}
	return keys
}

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

// Duplicates returns the names of the other TalosMachines, in any namespace, that block m because they claim the same address or SMBIOS
// UUID. m does not need to exist yet. To act on the result, the caller must first persist the claim of m and must use an uncached reader.
// If two duplicates are then checked concurrently, at least one finds the other.
func Duplicates(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]string, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	return duplicatesAmong(l.Items, m), nil
}

// CachedDuplicates is like Duplicates, but reads from the cache in constant time. Callers must never act on the result, because it can
// miss a recently created TalosMachine.
func (i *Indexed) CachedDuplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	if !i.Ready(ctx) {
		return Duplicates(ctx, i.Reader, m)
	}
	var found []v1alpha1.TalosMachine
	for _, key := range claimOf(m).keys() {
		machines, err := i.listByKey(ctx, key)
		if err != nil {
			return nil, fmt.Errorf("cannot list TalosMachines with %s: %w", key, err)
		}
		found = append(found, machines...)
	}
	return duplicatesAmong(found, m), nil
}

// Duplicates returns the duplicates of a TalosMachine from the cached client, for status.
func (c *Cache) Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
	if i, ok := c.reader.(*Indexed); ok {
		return i.CachedDuplicates(ctx, m)
	}
	return Duplicates(ctx, c.reader, m)
}

func duplicatesAmong(machines []v1alpha1.TalosMachine, m *v1alpha1.TalosMachine) []string {
	var out []string
	mine := claimOf(m)
	for i := range machines {
		other := &machines[i]
		itself := other.GetNamespace() == m.GetNamespace() && other.GetName() == m.GetName()
		if !itself && !isRemovalComplete(other) && claimOf(other).blocks(mine) {
			out = append(out, other.GetNamespace()+"/"+other.GetName())
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Claims indexes the machines that already have a TalosMachine, for callers that check many machines at once.
type Claims map[string]*v1alpha1.TalosMachine

// ClaimsOf returns the claims that count in a namespace. Claims from other namespaces count only if they would block a machine there.
func ClaimsOf(machines []v1alpha1.TalosMachine, namespace string) Claims {
	c := Claims{}
	for i := range machines {
		m := &machines[i]
		mine := claimOf(m)
		foreign := m.GetNamespace() != namespace
		if isRemovalComplete(m) || (foreign && !m.Spec.ForProvider.Approved) {
			continue
		}
		if foreign && !mine.hasConfirmedUUID() {
			mine.uuid = ""
		}
		for _, key := range mine.keys() {
			if c[key] == nil || (m.Spec.ForProvider.Approved && !c[key].Spec.ForProvider.Approved) {
				c[key] = m
			}
		}
	}
	return c
}

// ClaimedBy returns the namespace and name of a TalosMachine that claims the given address or SMBIOS UUID, or an empty string. The UUID
// may be empty.
func (c Claims) ClaimedBy(at, uuid string) string {
	wanted := claim{uuid: strings.ToLower(uuid), address: address.Normalize(at)}
	for _, key := range wanted.keys() {
		if m := c[key]; m != nil {
			return m.GetNamespace() + "/" + m.GetName()
		}
	}
	return ""
}
