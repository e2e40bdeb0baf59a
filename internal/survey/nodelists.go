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

// nodeLists read the Nodes of clusters afresh. They go by the UID of a cluster: another one may get its name.
type nodeLists struct {
	reads consistent.Reads[types.UID, cache.Indexer]
	lists consistent.Lists[types.UID, *corev1.Node]
}

// read the Nodes of a cluster into an index with NodeIndexers, which is shared and must not be changed.
func (l *nodeLists) read(ctx context.Context, cluster types.UID, api typedcorev1.NodeInterface) (cache.Indexer, error) {
	return l.reads.Next(ctx, cluster, func(ctx context.Context) (cache.Indexer, error) {
		nodes, _, err := l.lists.Read(ctx, cluster, nodeAPI{api})
		if err != nil {
			return nil, err
		}
		index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, NodeIndexers())
		for _, n := range nodes {
			_ = index.Add(n) // Each has a name.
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
		all[i] = Lighten(&l.Items[i])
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

func (nodeAPI) Trim(n *corev1.Node) { Lighten(n) }

// Lighten drops most of a Node: nothing looks at its images, at its resources, and at who wrote which field.
func Lighten(n *corev1.Node) *corev1.Node {
	n.ManagedFields, n.Status.Images, n.Status.Capacity, n.Status.Allocatable = nil, nil, nil, nil
	return n
}
