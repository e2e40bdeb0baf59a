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
	l, options := &v1alpha1.TalosMachineList{}, []client.ListOption{client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy}
	limit := maxListed
	if _, isIndexed := r.(*Indexed); isIndexed {
		limit, options = maxSmallCluster+1, append(options, client.MatchingFields{claimIndex: clusterKey(cluster.Name)})
	}
	if err := r.List(ctx, l, append(options, client.Limit(limit))...); err != nil || len(l.Items) >= limit {
		return nil
	}
	var all []*v1alpha1.TalosMachine
	for i := range l.Items {
		if m := &l.Items[i]; m.ClusterName() == cluster.Name && m.GetDeletionTimestamp() == nil {
			all = append(all, m)
		}
	}
	if len(all) > maxSmallCluster {
		return nil
	}
	slices.SortFunc(all, func(a, b *v1alpha1.TalosMachine) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all
}
