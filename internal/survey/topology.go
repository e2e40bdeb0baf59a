package survey

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// labelClaimName is the label in which Crossplane records the claim of a composed resource.
const labelClaimName = "crossplane.io/claim-name"

// A pause names the topology or claim that has the Crossplane pause annotation, and the one that the provider may not read.
type pause struct{ paused, unreadable string }

// pausedTopology reads the pause of the topology and the claim of a cluster.
// Crossplane does not run the composition function for a paused topology, so the annotation cannot be passed on to the TalosCluster.
func pausedTopology(ctx context.Context, r client.Reader, c *v1alpha1.TalosCluster) (pause, error) {
	for _, owner := range topologiesOf(c) {
		kind, key := owner.Kind, client.ObjectKeyFromObject(owner)
		switch err := r.Get(ctx, key, owner); {
		case kerrors.IsNotFound(err), apimeta.IsNoMatchError(err):
		case kerrors.IsForbidden(err): // Crossplane does not grant providers access to topologies.
			return pause{unreadable: kind + " " + key.Name}, nil
		case err != nil:
			return pause{}, fmt.Errorf("cannot check whether %s %q is paused: %w", kind, key.Name, err)
		case meta.IsPaused(owner):
			return pause{paused: kind + " " + key.Name}, nil
		}
	}
	return pause{}, nil
}

// topologiesOf returns references to the topology that composed a cluster, and to its claim.
func topologiesOf(c *v1alpha1.TalosCluster) []*metav1.PartialObjectMetadata {
	owner := metav1.GetControllerOf(c)
	if owner == nil || owner.APIVersion != topology.SchemeGroupVersion.String() {
		return nil
	}
	refer := func(kind string, key types.NamespacedName) *metav1.PartialObjectMetadata {
		return &metav1.PartialObjectMetadata{
			APIVersion: owner.APIVersion, Kind: kind,
			Namespace: key.Namespace, Name: key.Name,
		}
	}
	if owner.Kind != topology.KindLegacyTopology {
		return []*metav1.PartialObjectMetadata{refer(owner.Kind, types.NamespacedName{Namespace: c.GetNamespace(), Name: owner.Name})}
	}
	all := []*metav1.PartialObjectMetadata{refer(owner.Kind, types.NamespacedName{Name: owner.Name})}
	if claim := c.GetLabels()[labelClaimName]; claim != "" {
		all = append(all, refer(topology.KindClaim, types.NamespacedName{Namespace: c.GetNamespace(), Name: claim}))
	}
	return all
}
