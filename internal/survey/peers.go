package survey

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxSmallCluster limits the result of SmallCluster, and maxListed limits an uncached list of a namespace.
const maxSmallCluster, maxListed = 15, 250

// SmallCluster returns the TalosMachines of a cluster by name, at a bounded cost. It returns nil if there are too many, or if they cannot
// be listed. The result must not be modified.
func SmallCluster(ctx context.Context, r client.Reader, cluster types.NamespacedName) []*v1alpha1.TalosMachine {
	return listSmall(ctx, r, cluster, maxListed)
}

// CachedSmallCluster is like SmallCluster, but reads from the cache. Callers must never act on the result.
func (i *Indexed) CachedSmallCluster(ctx context.Context, cluster types.NamespacedName) []*v1alpha1.TalosMachine {
	return listSmall(ctx, i.Reader, cluster, maxSmallCluster+1, client.MatchingFields{claimIndex: clusterKey(cluster.Name)})
}

func listSmall(
	ctx context.Context,
	r client.Reader,
	cluster types.NamespacedName,
	limit int,
	in ...client.ListOption,
) []*v1alpha1.TalosMachine {
	l := &v1alpha1.TalosMachineList{}
	in = append(in, client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy, client.Limit(limit))
	if err := r.List(ctx, l, in...); err != nil || len(l.Items) >= limit {
		return nil
	}
	var all []*v1alpha1.TalosMachine
	for i := range l.Items {
		if m := &l.Items[i]; m.ClusterName() == cluster.Name && !m.IsLeaving() {
			all = append(all, m)
		}
	}
	if len(all) > maxSmallCluster {
		return nil
	}
	slices.SortFunc(all, func(a, b *v1alpha1.TalosMachine) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all
}
