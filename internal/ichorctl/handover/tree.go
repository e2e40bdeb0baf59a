package handover

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/connect"
)

type (
	object = *unstructured.Unstructured
	fields = map[string]any
)

// A tree has the resources of one cluster. Each precedes those that it composes.
type tree []object

// root returns the claim, the topology, or else the TalosCluster.
func (t tree) root() object { return t[0] }

// copied omits the Usages. A topology creates them again, and they would block the deletion of an abandoned copy.
func (t tree) copied() tree { return slices.DeleteFunc(slices.Clone(t), isUsage) }

func isUsage(o object) bool { return strings.HasSuffix(o.GetKind(), "Usage") }

func isTopology(o object) bool { return o.GetAPIVersion() == topology.SchemeGroupVersion.String() }

func isTalos(o object) bool { return o.GetAPIVersion() == v1alpha1.SchemeGroupVersion.String() }

// isInfrastructure reports whether an object is a VM, an endpoint resource or a part of one. Its deletion may destroy what it stands for.
func isInfrastructure(o object) bool {
	isData := o.GetAPIVersion() == "v1" && (o.GetKind() == "Secret" || o.GetKind() == "ConfigMap")
	return !isData && !isUsage(o) && !isTopology(o) && !isTalos(o)
}

func policiesOf(o object) []string {
	policies, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "managementPolicies")
	return policies
}

func origin(o object) string { return o.GetAnnotations()[v1alpha1.AnnotationHandover] }

// get returns nil if the object does not exist.
func get(ctx context.Context, kube client.Client, apiVersion, kind string, key client.ObjectKey) (object, error) {
	o := &unstructured.Unstructured{Object: fields{"apiVersion": apiVersion, "kind": kind}}
	switch err := kube.Get(ctx, key, o); {
	case kerrors.IsNotFound(err):
		return nil, nil //nolint:nilnil // Each caller expects absent objects.
	case meta.IsNoMatchError(err):
		return nil, fmt.Errorf("it does not serve the kind %s. Install the package that has it: %w", kind, err)
	case err != nil:
		return nil, err
	}
	return o, nil
}

// getCopy returns the object with the kind and the name of another one.
func getCopy(ctx context.Context, kube client.Client, of object) (object, error) {
	return get(ctx, kube, of.GetAPIVersion(), of.GetKind(), client.ObjectKeyFromObject(of))
}

func patch(ctx context.Context, kube client.Client, o client.Object, change fields) error {
	data, err := json.Marshal(change)
	if err != nil {
		return err
	}
	return kube.Patch(ctx, o, client.RawPatch(types.MergePatchType, data))
}

// annotate removes the annotation if the value is nil.
func annotate(ctx context.Context, kube client.Client, o object, key string, value any) error {
	return patch(ctx, kube, o, fields{"metadata": fields{"annotations": fields{key: value}}})
}

// readTree returns an empty tree if the management cluster does not have the cluster.
func readTree(ctx context.Context, kube client.Client, key client.ObjectKey) (t tree, _ error) {
	for _, kind := range []string{topology.KindClaim, topology.KindTopology} {
		root, err := get(ctx, kube, topology.SchemeGroupVersion.String(), kind, key)
		if root != nil {
			return t.add(ctx, kube, root)
		} else if err != nil && !meta.IsNoMatchError(err) { // The configuration is optional.
			return nil, err
		}
	}
	root, err := get(ctx, kube, v1alpha1.SchemeGroupVersion.String(), v1alpha1.TalosClusterKind, key)
	if root == nil {
		return nil, err
	}
	machines := &unstructured.UnstructuredList{}
	machines.SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind))
	t, err = tree{root}, kube.List(ctx, machines, client.InNamespace(key.Namespace))
	for i := range machines.Items {
		if name, _, _ := unstructured.NestedString(machines.Items[i].Object, "spec", "forProvider", "clusterRef", "name"); name == key.Name {
			t = append(t, &machines.Items[i])
		}
	}
	return t, err
}

// references returns what a claim or a composite resource refers to.
func references(o object) []any {
	legacy, _, _ := unstructured.NestedSlice(o.Object, "spec", "resourceRefs")
	all, _, _ := unstructured.NestedSlice(o.Object, "spec", "crossplane", "resourceRefs")
	if composite, isBound, _ := unstructured.NestedMap(o.Object, "spec", "resourceRef"); isBound && isTopology(o) {
		all = append(all, composite)
	}
	return append(all, legacy...)
}

// add returns the tree with an object and all that it composes.
func (t tree) add(ctx context.Context, kube client.Client, o object) (tree, error) {
	t = append(t, o)
	for _, reference := range references(o) {
		ref, _ := reference.(fields)
		text := func(field string) string { value, _ := ref[field].(string); return value }
		child, err := get(ctx, kube, text("apiVersion"), text("kind"),
			client.ObjectKey{Namespace: cmp.Or(text("namespace"), o.GetNamespace()), Name: text("name")})
		if child != nil {
			t, err = t.add(ctx, kube, child)
		}
		if err != nil {
			return nil, err
		}
	}
	return t, nil
}

// visit calls found for each field in a value, at any depth.
func visit(value any, found func(name string, value any)) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			visit(item, found)
		}
	case fields:
		for name, field := range v {
			found(name, field)
			visit(field, found)
		}
	}
}

// An input identifies a Secret or a ConfigMap.
type input struct {
	kind string
	key  client.ObjectKey
}

// inputsOf returns the Secrets and ConfigMaps that a spec reads, and the PKI Secret of a TalosCluster.
func inputsOf(o object) (all []input) {
	if o.GetKind() == v1alpha1.TalosClusterKind {
		all = append(all, input{"Secret", client.ObjectKey{Namespace: o.GetNamespace(), Name: connect.PKISecretName(o.GetName())}})
	}
	visit(o.Object["spec"], func(field string, value any) {
		ref, _ := value.(fields)
		if field == "secretVars" {
			for _, selector := range ref {
				all = append(all, inputsOf(&unstructured.Unstructured{Object: fields{
					"metadata": o.Object["metadata"], "spec": fields{"secretKeyRef": selector},
				}})...)
			}
		}
		name, _ := ref["name"].(string)
		namespace, _ := ref["namespace"].(string)
		for _, kind := range []string{"Secret", "ConfigMap"} {
			isRead := strings.HasSuffix(field, "Ref") && !strings.HasPrefix(field, "writeConnection")
			if name != "" && isRead && strings.Contains(strings.ToLower(field), strings.ToLower(kind)) {
				all = append(all, input{kind, client.ObjectKey{Namespace: cmp.Or(namespace, o.GetNamespace()), Name: name}})
			}
		}
	})
	return all
}

// readInputs returns the existing Secrets and ConfigMaps that the tree reads and does not compose, with all parts of each add-on.
func readInputs(ctx context.Context, kube client.Client, t tree) (all tree, _ error) {
	var queue []input
	isSeen := map[input]bool{}
	for _, o := range t {
		queue, isSeen[input{o.GetKind(), client.ObjectKeyFromObject(o)}] = append(queue, inputsOf(o)...), true
	}
	for ; len(queue) > 0; queue = queue[1:] {
		in := queue[0]
		if isSeen[in] || in.key.Namespace == "" {
			continue
		}
		isSeen[in] = true
		o, err := get(ctx, kube, "v1", in.kind, in.key)
		if err != nil {
			return nil, err
		} else if o == nil {
			continue
		}
		all = append(all, o)
		parts, _ := strconv.Atoi(o.GetAnnotations()[v1alpha1.AnnotationAddonParts]) // Most sources have one part.
		for n := 2; n <= min(parts, addon.MaxParts); n++ {
			queue = append(queue, input{in.kind, client.ObjectKey{Namespace: in.key.Namespace, Name: addon.PartName(in.key.Name, n)}})
		}
	}
	return all, nil
}
