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

// nodeLists reads the Nodes of clusters without a cache. It is keyed by cluster UID, because a new cluster can reuse a name.
type nodeLists struct {
	reads consistent.Reads[types.UID, cache.Indexer]
	lists consistent.Lists[types.UID, *corev1.Node]
}

// read lists the Nodes of a cluster into an index with NodeIndexers. The index is shared and must not be modified.
func (l *nodeLists) read(ctx context.Context, cluster types.UID, api typedcorev1.NodeInterface) (cache.Indexer, error) {
	return l.reads.Next(ctx, cluster, func(ctx context.Context) (cache.Indexer, error) {
		nodes, _, err := l.lists.Read(ctx, cluster, nodeAPI{api})
		if err != nil {
			return nil, err
		}
		index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, NodeIndexers())
		for _, n := range nodes {
			_ = index.Add(n) // Add cannot fail, because every Node has a name.
		}
		return index, nil
	})
}

// A nodeAPI is the consistent.Source of the Nodes of one cluster.
type nodeAPI struct{ typedcorev1.NodeInterface }

func (a nodeAPI) All(ctx context.Context) ([]*corev1.Node, string, error) {
	l, err := a.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, "", err
	}
	all := make([]*corev1.Node, len(l.Items))
	for i := range l.Items {
		all[i] = TrimNode(&l.Items[i])
	}
	return all, l.ResourceVersion, nil
}

func (a nodeAPI) Version(ctx context.Context) (string, error) {
	l, err := a.List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return "", err
	}
	return l.ResourceVersion, nil
}

func (nodeAPI) Trim(n *corev1.Node) { TrimNode(n) }

// TrimNode removes the large fields of a Node that the provider does not use: images, capacity, allocatable resources and managed fields.
func TrimNode(n *corev1.Node) *corev1.Node {
	n.ManagedFields, n.Status.Images, n.Status.Capacity, n.Status.Allocatable = nil, nil, nil, nil
	return n
}
