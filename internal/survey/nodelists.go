package survey

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/internal/kube/consistent"
)

// nodeLists shares uncached lists of Nodes. It is keyed by cluster UID, because a new cluster can reuse a name.
type nodeLists = consistent.Reads[types.UID, cache.Indexer]

// listNodes lists the Nodes of a cluster into an index with NodeIndexers.
func listNodes(ctx context.Context, api typedcorev1.NodeInterface) (cache.Indexer, error) {
	l, err := api.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, NodeIndexers())
	for i := range l.Items {
		_ = index.Add(TrimNode(&l.Items[i])) // Add cannot fail, because every Node has a name.
	}
	return index, nil
}

// TrimNode removes the large fields of a Node that the provider does not use: images, capacity, allocatable resources and managed fields.
func TrimNode(n *corev1.Node) *corev1.Node {
	n.ManagedFields, n.Status.Images, n.Status.Capacity, n.Status.Allocatable = nil, nil, nil, nil
	return n
}
