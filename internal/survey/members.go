package survey

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxSmallCluster limits the result of SmallCluster, and maxListed limits an uncached list of a namespace.
const maxSmallCluster, maxListed = 15, 250

// membersOf returns the machines that belong to a cluster.
func membersOf(cluster types.NamespacedName, machines []*v1alpha1.TalosMachine) []*v1alpha1.TalosMachine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *v1alpha1.TalosMachine) bool { return m.ClusterKey() != cluster })
}

// Machines returns the cached TalosMachines of a cluster, in any order. They are for status only, and must not be modified.
func (c *Cache) Machines(ctx context.Context, cluster types.NamespacedName) ([]*v1alpha1.TalosMachine, error) {
	found, err := c.reader.Find(ctx, clusterKey(cluster))
	return membersOf(cluster, found), err
}

// SmallCluster returns the TalosMachines of a cluster by name, at a bounded cost. It returns nil if there are too many, or if they cannot
// be listed. The result must not be modified.
func SmallCluster(ctx context.Context, r client.Reader, cluster types.NamespacedName) []*v1alpha1.TalosMachine {
	found, _ := listMachines(ctx, r, client.InNamespace(cluster.Namespace), client.Limit(maxListed))
	return ifSmall(cluster, found)
}

// CachedSmallCluster is like SmallCluster, but reads from the cache. Callers must never act on the result.
func (i *Indexed) CachedSmallCluster(ctx context.Context, cluster types.NamespacedName) []*v1alpha1.TalosMachine {
	found, _ := i.Find(ctx, clusterKey(cluster))
	return ifSmall(cluster, found)
}

func ifSmall(cluster types.NamespacedName, found []*v1alpha1.TalosMachine) []*v1alpha1.TalosMachine {
	all := slices.DeleteFunc(membersOf(cluster, found), (*v1alpha1.TalosMachine).IsLeaving)
	if len(found) >= maxListed || len(all) > maxSmallCluster {
		return nil
	}
	slices.SortFunc(all, byName)
	return all
}

// CountApprovedControlPlanes counts the approved control plane nodes of a cluster outside a survey. The reader must be uncached.
func CountApprovedControlPlanes(ctx context.Context, r client.Reader, cluster types.NamespacedName) (int, error) {
	found, err := listMachines(ctx, r, client.InNamespace(cluster.Namespace))
	if err != nil {
		return 0, err
	}
	return countApproved(membersOf(cluster, found))
}

// ApprovedControlPlanes is the cached variant of CountApprovedControlPlanes. It is for status only and must never be used for a decision.
// Its cost does not depend on the number of workers.
func (c *Cache) ApprovedControlPlanes(ctx context.Context, cluster types.NamespacedName) (int, error) {
	found, err := c.reader.Find(ctx, controlPlanesKey(cluster))
	if err != nil {
		return 0, err
	}
	return countApproved(membersOf(cluster, found))
}

// countApproved also counts a machine that is being deleted, unless its removal is complete or it cannot be wiped and is kept out of etcd.
func countApproved(members []*v1alpha1.TalosMachine) (n int, err error) {
	for _, m := range members {
		if !m.IsApprovedControlPlane(m.ClusterName()) {
			continue
		}
		record, err := m.RemovalRecord()
		if err != nil {
			return 0, err
		}
		if record == nil || (!record.Completed && !record.KeptOut) {
			n++
		}
	}
	return n, nil
}
