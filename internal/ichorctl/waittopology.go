package ichorctl

import (
	"context"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// labelClaimName is the label with which Crossplane marks the resources of a claim.
const labelClaimName = "crossplane.io/claim-name"

// pendingTopologyChange describes why the topology of a cluster or machine is not rolled out yet, or returns an empty string. Directly
// after an edit of a topology, the composed objects still report the previous spec as rolled out.
func pendingTopologyChange(ctx context.Context, kube client.WithWatch, o client.Object) (string, error) {
	owner := metav1.GetControllerOf(o)
	if owner == nil || owner.APIVersion != topology.SchemeGroupVersion.String() {
		return "", nil
	}
	type level struct{ kind, namespace, name string }
	levels := []level{{owner.Kind, o.GetNamespace(), owner.Name}}
	if claim := o.GetLabels()[labelClaimName]; owner.Kind == topology.KindLegacyTopology { // A change passes from the claim to its XR.
		levels = []level{{topology.KindClaim, o.GetNamespace(), claim}, {owner.Kind, "", owner.Name}}
	}
	_, isCluster := o.(*v1alpha1.TalosCluster)
	for _, l := range levels {
		u := &unstructured.Unstructured{}
		u.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(l.kind))
		switch err := kube.Get(ctx, client.ObjectKey{Namespace: l.namespace, Name: l.name}, u); {
		case kerrors.IsForbidden(err), kerrors.IsNotFound(err):
			continue // The user cannot have edited this object.
		case err != nil:
			return "", err
		}
		if why, err := describePending(u, isCluster); why != "" || err != nil {
			return why, err
		}
	}
	return "", nil
}

// describePending describes why a topology or claim has not passed on its spec, or has machines that are not up to date.
func describePending(u *unstructured.Unstructured, needsAllMachines bool) (string, error) {
	var t struct {
		Status xpv2.ConditionedStatus `json:"status"`
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &t); err != nil {
		return "", fmt.Errorf("cannot read the conditions of %s %q: %w", u.GetKind(), u.GetName(), err)
	}
	synced, upToDate := t.Status.GetCondition(xpv2.TypeSynced), t.Status.GetCondition(topology.TypeMachinesUpToDate)
	removal := t.Status.GetCondition(topology.TypeRemoval)
	vms := t.Status.GetCondition(topology.TypeVMsReady) // Only a topology that uses a class has this condition.
	switch {
	case synced.Status != corev1.ConditionTrue || (synced.ObservedGeneration != 0 && synced.ObservedGeneration < u.GetGeneration()),
		state.IsUncomposed(u.GetKind(), u.GetGeneration(), &t.Status), state.HasFailedComposite(&t.Status):
		return fmt.Sprintf("Crossplane has not applied the latest spec of %s %s yet. %s", u.GetKind(), u.GetName(), synced.Message), nil
	case needsAllMachines && upToDate.Status != corev1.ConditionTrue:
		return fmt.Sprintf("%s: %s", upToDate.Reason, upToDate.Message), nil
	case needsAllMachines && reasons.ClassOf(removal.Reason) != reasons.Settled:
		return fmt.Sprintf("%s: %s", removal.Reason, removal.Message), nil
	case needsAllMachines && vms.Reason != "" && vms.Status != corev1.ConditionTrue:
		return fmt.Sprintf("%s: %s", vms.Reason, vms.Message), nil
	}
	return "", nil
}
