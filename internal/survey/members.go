package survey

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Machines returns the cached TalosMachines of a cluster, in any order. They are for status only, and must not be modified.
func (c *Cache) Machines(ctx context.Context, cluster types.NamespacedName) (all []*v1alpha1.TalosMachine, err error) {
	l, in := &v1alpha1.TalosMachineList{}, []client.ListOption{client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy}
	if i, ok := c.reader.(*Indexed); ok && i.Ready(ctx) {
		in = append(in, client.MatchingFields{claimIndex: clusterKey(cluster.Name)})
	}
	if err := c.reader.List(ctx, l, in...); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	for i := range l.Items {
		if m := &l.Items[i]; m.ClusterName() == cluster.Name {
			all = append(all, m)
		}
	}
	return all, nil
}
