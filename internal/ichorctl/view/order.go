package view

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// An Order describes the place of a cluster among those that adopt a change one after another.
type Order struct {
	// Stage is 1 for a cluster that follows no other. It counts only the clusters that the caller can read, and one more.
	Stage int `json:"stage"`
	// After is the predecessor, with its namespace if that is another one. Soak is how long it must stay healthy with a change.
	After string `json:"after,omitempty"`
	Soak  string `json:"soak,omitempty"`
	// Followers is the number of readable clusters that follow this one directly.
	Followers int `json:"followers,omitempty"`
	// Change describes the change that waits for the predecessor.
	Change string `json:"change,omitempty"`
}

// Key identifies the cluster.
func (c Cluster) Key() types.NamespacedName {
	return types.NamespacedName{Namespace: c.Namespace, Name: c.Name}
}

// ordersOf returns the order of each cluster that has a predecessor or a follower.
func ordersOf(clusters []v1alpha1.TalosCluster) map[types.NamespacedName]*Order {
	orders, predecessors := map[types.NamespacedName]*Order{}, map[types.NamespacedName]types.NamespacedName{}
	for i := range clusters {
		if c, after := &clusters[i], clusters[i].Spec.ForProvider.Rollout.After; after != nil {
			key := types.NamespacedName{Namespace: c.GetNamespace(), Name: c.GetName()}
			predecessors[key] = c.PredecessorKey()
			orders[key] = &Order{After: after.Cluster, Soak: after.Soak, Change: c.Status.AtProvider.Promotion.Change}
			if predecessors[key].Namespace != key.Namespace {
				orders[key].After = predecessors[key].String()
			}
		}
	}
	for key, predecessor := range predecessors {
		if orders[predecessor] == nil {
			orders[predecessor] = &Order{Stage: 1}
		}
		orders[predecessor].Followers++
		for at := key; at.Name != "" && orders[key].Stage <= len(predecessors); at = predecessors[at] { // The limit ends a cycle.
			orders[key].Stage++
		}
	}
	return orders
}
