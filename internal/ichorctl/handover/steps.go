package handover

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/fieldpath"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

func conditionOf(o object, kind xpv2.ConditionType) xpv2.Condition {
	var status xpv2.ConditionedStatus
	_ = fieldpath.Pave(o.Object).GetValueInto("status", &status) // An object without a status has no conditions.
	return status.GetCondition(kind)
}

// copy creates or updates the copies. The root comes last, so its mark proves that all others exist.
func (h *Handover) copy(ctx context.Context, source tree) error {
	inputs, err := readInputs(ctx, h.From, source)
	if err != nil {
		return err
	}
	for _, o := range inputs {
		err := client.IgnoreAlreadyExists(h.To.Create(ctx, &corev1.Namespace{Name: o.GetNamespace()}))
		if err = cmp.Or(err, client.IgnoreAlreadyExists(h.To.Create(ctx, withoutIdentity(o)))); err != nil {
			return fmt.Errorf("cannot copy %s: %w", manifest.Name(o), err)
		}
	}
	for _, o := range slices.Backward(source.copied()) {
		if err := h.copyPaused(ctx, o); err != nil {
			return fmt.Errorf("cannot copy %s: %w", manifest.Name(o), err)
		}
	}
	return nil
}

// withoutIdentity returns an object without the fields that belong to one management cluster.
func withoutIdentity(o object) object {
	copied := o.DeepCopy()
	delete(copied.Object, "metadata")
	delete(copied.Object, "status")
	copied.SetNamespace(o.GetNamespace())
	copied.SetName(o.GetName())
	copied.SetLabels(o.GetLabels())
	copied.SetAnnotations(o.GetAnnotations())
	unstructured.RemoveNestedField(copied.Object, "spec", "compositionRevisionRef")
	unstructured.RemoveNestedField(copied.Object, "spec", "crossplane", "compositionRevisionRef")
	// A cluster without a checkpoint counts as current. The source may still advance the one on the machines.
	meta.RemoveAnnotations(copied, v1alpha1.AnnotationCheckpoint, v1alpha1.AnnotationAcceptCheckpoint)
	meta.RemoveAnnotations(copied, v1alpha1.AnnotationAllowDelete) // It is meant for the originals.
	meta.RemoveLabels(copied, "crossplane.io/in-use")              // The Usages do not move.
	return copied
}

// copyPaused keeps the management policies of an existing copy, because those of the original are about to change.
func (h *Handover) copyPaused(ctx context.Context, o object) error {
	copied := withoutIdentity(o)
	meta.AddAnnotations(copied, map[string]string{meta.AnnotationKeyReconciliationPaused: "true", v1alpha1.AnnotationHandover: h.mark})
	existing, err := getCopy(ctx, h.To, o)
	if existing == nil && err == nil {
		existing = copied.DeepCopy()
		err = h.To.Create(ctx, existing)
	}
	if err != nil {
		return err
	}
	if policies := policiesOf(existing); policies != nil {
		err = unstructured.SetNestedStringSlice(copied.Object, policies, "spec", "managementPolicies")
	}
	copied.SetResourceVersion(existing.GetResourceVersion())
	copied.SetFinalizers(existing.GetFinalizers())
	if err == nil && !reflect.DeepEqual(withoutIdentity(existing), withoutIdentity(copied)) {
		err = h.To.Update(ctx, copied)
	}
	if err != nil || len(o.GetManagedFields()) == 0 {
		return err
	}
	// Otherwise Crossplane and GitOps could never remove a field. This must be a write of its own, or it would own what it changes.
	return patch(ctx, h.To, copied, fields{"metadata": fields{"managedFields": o.GetManagedFields()}})
}

func isFrozen(o object) bool {
	return isTalos(o) && slices.Equal(policiesOf(o), []string{string(xpv2.ManagementActionObserve)})
}

// freeze stops the source from changing a machine. It copies first, because a resource may have appeared since the last copy.
func (h *Handover) freeze(ctx context.Context, source tree) error {
	active := slices.DeleteFunc(slices.Clone(source), func(o object) bool { return !isTalos(o) || isFrozen(o) })
	if len(active) == 0 {
		return nil
	}
	if !slices.ContainsFunc(source, isFrozen) { // Work may have started while the user was reading the plan.
		if err := h.checkSource(ctx, source); err != nil {
			return err
		}
	}
	if err := h.copy(ctx, source); err != nil {
		return err
	}
	for _, o := range active {
		observe := fields{"spec": fields{"managementPolicies": []xpv2.ManagementAction{xpv2.ManagementActionObserve}}}
		if err := patch(ctx, h.From, o, observe); err != nil {
			return err
		}
	}
	h.Log.Set("source", "has stopped changing the machines")
	return nil
}

// release deletes the originals, once each of them would be orphaned.
func (h *Handover) release(ctx context.Context) error {
	source, err := readTree(ctx, h.From, h.Cluster)
	if err != nil || len(source) == 0 {
		return progress.Retry(err)
	}
	root, doomed := source.root(), source[min(1, len(source)-1):] // The machines of a TalosCluster come first.
	if meta.WasDeleted(root) || !strings.HasSuffix(h.mark, "/"+string(root.GetUID())) {
		return progress.Pendingf("waiting until %s is gone", manifest.Name(root))
	}
	if err := h.freeze(ctx, source); err != nil {
		return progress.Retry(err)
	}
	if root.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "" {
		if err = h.copy(ctx, source); err == nil && isTopology(root) {
			err = annotate(ctx, h.From, root, v1alpha1.AnnotationAllowDelete, "true")
		}
	}
	if err := cmp.Or(progress.Retry(err), checkOrphaned(source)); err != nil {
		return err
	}
	if isTopology(root) {
		doomed = source[:1]
	}
	for _, o := range doomed {
		if err := h.From.Delete(ctx, o, client.Preconditions{UID: new(o.GetUID())}); client.IgnoreNotFound(err) != nil {
			return progress.Pending(err.Error()) // A Usage refuses until Crossplane has removed it.
		}
	}
	return progress.Pendingf("waiting until %s is gone", manifest.Name(root))
}

// checkOrphaned returns a progress.Pending error while the deletion of the originals could change a machine or a VM.
func checkOrphaned(source tree) error {
	if root := source.root(); isTopology(root) && conditionOf(root, topology.TypeDeletionProtected).Status != corev1.ConditionFalse {
		return progress.Pendingf("waiting until %s allows its deletion", manifest.Name(root))
	}
	isDestructive := func(p string) bool {
		return p == string(xpv2.ManagementActionAll) || p == string(xpv2.ManagementActionDelete)
	}
	for _, o := range source {
		if (isTalos(o) || isInfrastructure(o)) && slices.ContainsFunc(policiesOf(o), isDestructive) {
			return progress.Pendingf("waiting until Delete is removed from spec.managementPolicies of %s", manifest.Name(o))
		}
	}
	return nil
}

// activate resumes each group of copies when the previous one is ready, so that a topology finds its VMs and machines with a status.
func (h *Handover) activate(ctx context.Context) error {
	target, err := readTree(ctx, h.To, h.Cluster)
	if err != nil {
		return progress.Retry(err)
	}
	for _, o := range target.copied() { // The garbage collector deletes the composed originals after their topology.
		if left, err := getCopy(ctx, h.From, o); left != nil || err != nil {
			return cmp.Or(progress.Retry(err), progress.Pendingf("waiting until %s is gone from the source", manifest.Name(o)))
		}
	}
	isOther := func(o object) bool { return !isTalos(o) && !isTopology(o) }
	for _, belongs := range []func(object) bool{isOther, isTalos, isTopology} {
		var pending error
		for _, o := range slices.Backward(target.copied()) {
			if belongs(o) {
				pending = cmp.Or(pending, h.resume(ctx, o, o == target.root()))
			}
		}
		if pending != nil {
			return pending
		}
	}
	h.Log.Set("target", "manages the cluster")
	return nil
}

// resume removes the pause of a copy, and returns a progress.Pending error until its controller has observed it.
func (h *Handover) resume(ctx context.Context, o object, isRoot bool) error {
	if origin(o) != "" && meta.IsPaused(o) {
		notes := fields{meta.AnnotationKeyReconciliationPaused: nil}
		if !isRoot {
			notes[v1alpha1.AnnotationHandover] = nil
		}
		if err := patch(ctx, h.To, o, fields{"metadata": fields{"annotations": notes}}); err != nil {
			return progress.Retry(err)
		}
	}
	awaited := xpv2.TypeReady
	switch {
	case o.GetKind() == v1alpha1.TalosMachineKind: // A machine that is down must not block the others.
		if c := conditionOf(o, xpv2.TypeSynced); c.Reason != "" && c.Reason != xpv2.ReasonReconcilePaused {
			return nil
		}
		awaited = xpv2.TypeSynced
	case isTopology(o), isTalos(o):
		awaited = xpv2.TypeSynced
	case !isInfrastructure(o):
		return nil
	}
	if c := conditionOf(o, awaited); c.Status != corev1.ConditionTrue {
		return progress.Pendingf("waiting until %s is %s. %s", manifest.Name(o), awaited, conditionOf(o, xpv2.TypeSynced).Message)
	}
	return nil
}
