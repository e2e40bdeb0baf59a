package handover

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// checkSource requires an idle cluster, whose resources can all be deleted without an effect.
func (h *Handover) checkSource(ctx context.Context, source tree) error {
	root := source.root()
	if owner := metav1.GetControllerOf(root); owner != nil {
		return fmt.Errorf("%s %s composes the cluster, and would create it again. Orphan and import the cluster instead", owner.Kind, owner.Name)
	}
	if root.GetAnnotations()[v1alpha1.AnnotationAllowDelete] != "" {
		return fmt.Errorf("%s has the annotation %s. Remove it first", manifest.Name(root), v1alpha1.AnnotationAllowDelete)
	}
	var errs []error
	for _, o := range source {
		switch {
		case meta.IsPaused(o) || meta.WasDeleted(o):
			errs = append(errs, fmt.Errorf("%s is paused or being deleted. Resume it, or wait until it is gone", manifest.Name(o)))
		case isInfrastructure(o) && len(references(o)) == 0 && policiesOf(o) == nil:
			errs = append(errs, fmt.Errorf("%s has no spec.managementPolicies, so it cannot leave this management cluster", manifest.Name(o)))
		case isTopology(o) && conditionOf(o, topology.TypeVMsReady).Status == corev1.ConditionFalse:
			errs = append(errs, fmt.Errorf("%s is creating, replacing or deleting VMs. Wait until it has finished", manifest.Name(o)))
		case isTalos(o):
			errs = append(errs, checkIdle(o))
		}
	}
	operations := &unstructured.UnstructuredList{}
	operations.SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosOperationKind))
	errs = append(errs, h.From.List(ctx, operations, client.InNamespace(h.Cluster.Namespace)))
	for _, u := range operations.Items {
		o := &v1alpha1.TalosOperation{}
		if errs = append(errs, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, o)); o.Spec.ClusterRef.Name == h.Cluster.Name &&
			o.Status.FinishedAt == nil && o.Spec.Kind != v1alpha1.OperationSnapshot {
			errs = append(errs, fmt.Errorf("the operation %s is unfinished. Wait for it, or cancel it", o.GetName()))
		}
	}
	return errors.Join(errs...)
}

func checkIdle(o object) error {
	c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	into := map[string]any{v1alpha1.TalosClusterKind: c, v1alpha1.TalosMachineKind: m}[o.GetKind()]
	if into == nil {
		return nil
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, into); err != nil {
		return err
	}
	switch at := c.Status.AtProvider; {
	case at.Disruption != nil, c.GetAnnotations()[v1alpha1.AnnotationRotation] != "", m.IsLeaving():
		return fmt.Errorf("%s has a change, a rotation or a removal in progress. Wait until it has finished", manifest.Name(o))
	case m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane && m.Address() != m.Spec.ForProvider.Address:
		return fmt.Errorf("%s has moved. Set its spec.forProvider.address to %s", manifest.Name(o), m.Address())
	case at.Promotion.Pending != "":
		return fmt.Errorf("%s has a change that waits for its predecessor. Wait until it is promoted", manifest.Name(o))
	case at.Rollout != nil && at.Rollout.NewerCheckpoint != "":
		return fmt.Errorf("%s is held after a restore. Release the hold first", manifest.Name(o))
	}
	return nil
}

// checkTarget requires the kinds, the shared objects, and no other object with the name of a copy.
func (h *Handover) checkTarget(ctx context.Context, source, inputs tree) error {
	var errs []error
	for _, o := range slices.Concat(source.copied(), inputs) {
		switch existing, err := getCopy(ctx, h.To, o); {
		case err != nil:
			errs = append(errs, fmt.Errorf("cannot use the target: %w", err))
		case existing == nil, origin(existing) == h.mark:
		case !slices.Contains(inputs, o) || !hasEqual(existing, o, "data", "binaryData"):
			errs = append(errs, fmt.Errorf("the target has another %s. Rename or delete it there", manifest.Name(o)))
		}
	}
	for _, shared := range sharedBy(source, h.Cluster.Namespace) {
		errs = append(errs, h.checkShared(ctx, shared))
	}
	for _, o := range source {
		site, _, _ := unstructured.NestedString(o.Object, "spec", "forProvider", "site")
		if o.GetKind() == v1alpha1.TalosClusterKind && site != "" {
			errs = append(errs, h.checkSite(ctx, v1alpha1.SiteName(site)))
		}
	}
	return errors.Join(errs...)
}

func (h *Handover) checkSite(ctx context.Context, site v1alpha1.SiteName) error {
	found, configs := &unstructured.UnstructuredList{}, &v1alpha1.ClusterProviderConfigList{}
	found.SetGroupVersionKind(v1alpha1.ClusterProviderConfigGroupVersionKind)
	err := h.To.List(ctx, found)
	if err = errors.Join(err, runtime.DefaultUnstructuredConverter.FromUnstructured(found.UnstructuredContent(), configs)); err == nil {
		_, err = connect.FindSite(configs, h.Cluster.Namespace, site)
	}
	if err != nil {
		return fmt.Errorf("cannot use the target: %w", err)
	}
	return nil
}

func hasEqual(a, b object, names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !reflect.DeepEqual(a.Object[name], b.Object[name]) })
}

// sharedBy returns the provider config, the classes and the inventories of a cluster. Other clusters use them too, so they do not move.
func sharedBy(source tree, namespace string) (all []input) {
	add := func(kind string, name any) {
		in := input{kind: kind}
		if in.key.Name, _ = name.(string); kind == v1alpha1.ProviderConfigKind || kind == v1alpha1.TalosInventoryKind {
			in.key.Namespace = namespace
		}
		if in.key.Name != "" && !slices.Contains(all, in) {
			all = append(all, in)
		}
	}
	for _, o := range source {
		if ref, _, _ := unstructured.NestedStringMap(o.Object, "spec", "providerConfigRef"); o.GetKind() == v1alpha1.TalosClusterKind {
			add(ref["kind"], ref["name"])
		}
		if isTopology(o) {
			visit(o.Object["spec"], func(field string, value any) {
				if from, ok := value.(fields); ok && field == "from" {
					add(v1alpha1.TalosMachineClassKind, from["class"])
					add(v1alpha1.TalosInventoryKind, from["inventory"])
				}
			})
		}
	}
	return all
}

// checkShared compares classes, because another template would replace the VMs. Both are read after their defaults are applied. A
// provider config may have other values, but must not lack a safeguard.
func (h *Handover) checkShared(ctx context.Context, in input) error {
	original, sourceErr := get(ctx, h.From, v1alpha1.SchemeGroupVersion.String(), in.kind, in.key)
	copied, targetErr := get(ctx, h.To, v1alpha1.SchemeGroupVersion.String(), in.kind, in.key)
	switch err := errors.Join(sourceErr, targetErr); {
	case err != nil || original == nil:
		return err
	case copied == nil:
		return fmt.Errorf("the target lacks the %s. Create it there", manifest.Name(original))
	case in.kind == v1alpha1.TalosMachineClassKind && !hasEqual(original, copied, "spec"):
		return fmt.Errorf("the %s differs in the target, which could replace VMs. Give it the same spec", manifest.Name(original))
	}
	for _, field := range []string{"snapshots", "machinePolicy", "snapshotPolicy"} {
		if hasSetting(original, field) && !hasSetting(copied, field) {
			return fmt.Errorf("the %s lacks spec.%s in the target. Set it there", manifest.Name(original), field)
		}
	}
	return nil
}

func hasSetting(o object, field string) bool {
	value, _, _ := unstructured.NestedMap(o.Object, "spec", field)
	return len(value) > 0
}
