package v1alpha1

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ResolveReferences resolves spec.forProvider.clusterSelector and writes the name of the matching TalosCluster to
// spec.forProvider.clusterRef. It never changes an existing reference, so a label change cannot move a machine to another cluster. It
// returns an error unless exactly one cluster matches, because a guess could add the machine to the wrong cluster.
func (m *TalosMachine) ResolveReferences(ctx context.Context, c client.Reader) error {
	p := &m.Spec.ForProvider
	if p.ClusterRef != nil || p.ClusterSelector == nil {
		return nil
	}
	list := &TalosClusterList{}
	if err := c.List(ctx, list, client.InNamespace(m.GetNamespace()), client.MatchingLabels(p.ClusterSelector.MatchLabels)); err != nil {
		return fmt.Errorf("cannot list TalosClusters: %w", err)
	}
	var names []string
	for i := range list.Items {
		if !ptr.Deref(p.ClusterSelector.MatchControllerRef, false) || meta.HaveSameController(m, &list.Items[i]) {
			names = append(names, list.Items[i].GetName())
		}
	}
	slices.Sort(names)
	switch len(names) {
	case 0:
		return fmt.Errorf("cannot resolve spec.forProvider.clusterSelector: no TalosCluster in namespace %q matches it", m.GetNamespace())
	case 1:
		p.ClusterRef = &ClusterReference{Name: names[0]}
		return nil
	}
	return fmt.Errorf("cannot resolve spec.forProvider.clusterSelector: more than one TalosCluster matches it: %s", strings.Join(names, ", "))
}
