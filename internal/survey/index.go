package survey

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/kube/index"
)

// A CachedReader reads from the informer cache. *Indexed implements it.
type CachedReader interface {
	client.Reader
	// Find returns the TalosMachines of all namespaces that have one of the index keys. It may repeat them and add unrelated ones. They
	// must not be modified.
	Find(ctx context.Context, keys ...string) ([]*v1alpha1.TalosMachine, error)
}

// Indexed is a cached reader with an index of TalosMachines by their claims and their cluster.
type Indexed struct {
	client.Reader
	index.Machines
}

// Index wraps a cached reader in an Indexed.
func Index(cached client.Reader, informers index.Informers) *Indexed {
	return &Indexed{cached, index.Machines{Informers: informers, Name: "claimed", Keys: keysOf}}
}

// listMachines lists TalosMachines that must not be modified.
func listMachines(ctx context.Context, r client.Reader, in ...client.ListOption) (all []*v1alpha1.TalosMachine, err error) {
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(ctx, l, append(in, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, fmt.Errorf("cannot list TalosMachines: %w", err)
	}
	for i := range l.Items {
		all = append(all, &l.Items[i])
	}
	return all, nil
}

func keysOf(m *v1alpha1.TalosMachine) []string {
	keys := append(identify.Claim(m).Keys(), clusterKey(m.ClusterKey()))
	if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		keys = append(keys, controlPlanesKey(m.ClusterKey()))
	}
	return keys
}

func clusterKey(cluster types.NamespacedName) string { return "cluster " + cluster.String() }
func controlPlanesKey(cluster types.NamespacedName) string {
	return "control planes of " + cluster.String()
}
