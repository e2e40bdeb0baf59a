package act

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/maesh/provider-ichor/internal/talos"
)

// talosManager is who Talos says it is when it writes objects: what it created once and what is applied now have one owner.
const talosManager = constants.KubernetesFieldManagerName

// inventoryKey is the annotation that says to which inventory an object belongs. Talos has one, and so have others who apply manifests.
const inventoryKey = "config.k8s.io/owning-inventory"

// errNoKind says that a cluster has no such kind. It may have it soon: what defines a kind can be among the manifests.
var errNoKind = errors.New("the cluster has no such kind")

// A workload applies manifests to the Kubernetes API of a cluster. The ssa package of siderolabs/go-kubernetes cannot replace it, even
// with NoPrune: that package always forces conflicts, so it resets scaled replica counts and takes over the fields of other appliers.
type workload struct {
	kube    kubernetes.Interface
	objects dynamic.Interface
	mapper  meta.ResettableRESTMapper
}

func newWorkload(k kubernetes.Interface, objects dynamic.Interface) *workload {
	return &workload{kube: k, objects: objects, mapper: restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(k.Discovery()))}
}

// objectsIn are all objects of manifests, in an order in which they can be created: what others need comes first. Of two that are one
// object the last counts, as it would if all were written in turn.
func objectsIn(carried []talos.Manifest) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	for _, m := range carried {
		for _, tree := range m.Objects {
			o := &unstructured.Unstructured{}
			data, err := json.Marshal(tree)
			if err == nil {
				err = o.UnmarshalJSON(data)
			}
			if err != nil || o.GetName() == "" {
				return nil, fmt.Errorf("cannot read manifest %q of Talos: it has something that is no object of Kubernetes", m.Name)
			}
			out = slices.DeleteFunc(out, func(other *unstructured.Unstructured) bool {
				return title(other) == title(o) && other.GroupVersionKind().Group == o.GroupVersionKind().Group
			})
			out = append(out, o)
		}
	}
	slices.SortStableFunc(out, func(a, b *unstructured.Unstructured) int { return cmp.Compare(rank(a), rank(b)) })
	return out, nil
}

func rank(o *unstructured.Unstructured) int {
	switch o.GetKind() {
	case "Namespace":
		return 0
	case "CustomResourceDefinition":
		return 1
	case "Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob", "Pod":
		return 3 // They may not start without what they read.
	default:
		return 2
	}
}

// title names an object as people do.
func title(o *unstructured.Unstructured) string {
	if o.GetNamespace() == "" {
		return o.GetKind() + " " + o.GetName()
	}
	return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
}

// place returns the client for an object, and defaults the object's namespace as Talos does.
func (w *workload) place(o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	kind := o.GroupVersionKind()
	mapping, err := w.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		w.mapper.Reset() // An earlier manifest may have defined the kind.
		mapping, err = w.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	if meta.IsNoMatchError(err) {
		return nil, errNoKind
	}
	if err != nil {
		return nil, err
	}
	r := w.objects.Resource(mapping.Resource)
	if mapping.Scope.Name() == meta.RESTScopeNameRoot {
		o.SetNamespace("")
		return r, nil
	}
	o.SetNamespace(cmp.Or(o.GetNamespace(), corev1.NamespaceDefault))
	return r.Namespace(o.GetNamespace()), nil
}

// apply writes an object, and returns it as it is then. Fields that somebody changed by hand are taken back, as talosctl does it; those
// that another program keeps applying are not, since the two would take turns.
func (w *workload) apply(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	at, err := w.place(o)
	if err != nil {
		return nil, err
	}
	live, err := at.Get(ctx, o.GetName(), metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		live, err = &unstructured.Unstructured{}, nil
	}
	if err != nil {
		return nil, err
	}
	const own = constants.KubernetesBootstrapManifestsInventoryName
	if other := live.GetAnnotations()[inventoryKey]; other != "" && other != own {
		return nil, &ownedError{by: "the inventory " + strconv.Quote(other)}
	}
	if err := adopt(ctx, at, live); err != nil {
		return nil, err
	}
	want := o.DeepCopy()
	keepScale(want, live)
	annotations := want.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[inventoryKey] = own
	want.SetAnnotations(annotations)
	is, err := at.Apply(ctx, o.GetName(), want, metav1.ApplyOptions{FieldManager: talosManager})
	if !kerrors.IsConflict(err) {
		return is, err
	}
	if owned := applier(live, err); owned != nil {
		return nil, owned
	}
	return at.Apply(ctx, o.GetName(), want, metav1.ApplyOptions{FieldManager: talosManager, Force: true})
}

// A RollingOutError says that a Deployment was brought up to date, and that its pods still are as they were before.
type RollingOutError struct {
	// Object by its kind and name, and what it says of its pods.
	Object, Says string
}

func (e *RollingOutError) Error() string {
	return fmt.Sprintf("the pods of %s are not up to date yet: %s", e.Object, e.Says)
}

// rollingOut returns a *RollingOutError if an object is a Deployment whose pods are not up to date, as its status tells. A DaemonSet has a
// pod on each Node, also where a machine is dead, and nobody should wait for those.
func rollingOut(o *unstructured.Unstructured) error {
	if o.GetKind() != "Deployment" {
		return nil
	}
	is, err := status.Compute(o)
	if err != nil || is.Status == status.CurrentStatus {
		return nil //nolint:nilerr // What cannot be told is no reason to wait for ever.
	}
	return &RollingOutError{Object: title(o), Says: strings.TrimRight(is.Message, ".")}
}

// adopt makes what Talos 1.12 created look as if it had been applied. Without that a container which is no longer in the manifest would
// stay.
// Other kinds are left: some have fields that were set for them once, and may not lose them.
func adopt(ctx context.Context, at dynamic.ResourceInterface, live *unstructured.Unstructured) error {
	if kind := live.GetKind(); kind != "Deployment" && kind != "DaemonSet" {
		return nil
	}
	patch, err := csaupgrade.UpgradeManagedFieldsPatch(live, sets.New(talosManager), talosManager)
	if err != nil || patch == nil {
		return err
	}
	_, err = at.Patch(ctx, live.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: talosManager})
	return err
}

// keepScale leaves the number of pods to whoever scales them: an autoscaler would set it back at once.
func keepScale(want, live *unstructured.Unstructured) {
	if slices.ContainsFunc(live.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool { return f.Subresource == "scale" }) {
		unstructured.RemoveNestedField(want.Object, "spec", "replicas")
	}
}

// applier is the program that keeps applying a field which is in conflict; nil if it was only changed by hand.
func applier(live *unstructured.Unstructured, conflict error) *ownedError {
	s := kerrors.APIStatus(nil)
	if !errors.As(conflict, &s) || s.Status().Details == nil {
		return nil
	}
	for _, cause := range s.Status().Details.Causes {
		for _, f := range live.GetManagedFields() {
			if f.Operation == metav1.ManagedFieldsOperationApply && f.Manager != talosManager &&
				strings.Contains(cause.Message, strconv.Quote(f.Manager)) {
				return &ownedError{by: strconv.Quote(f.Manager), field: cause.Field}
			}
		}
	}
	return nil
}

// remember writes into Talos's inventory what was applied, and takes nothing out of it. Machines create nothing that is there, so that what
// somebody deletes on purpose stays away.
func (w *workload) remember(ctx context.Context, applied []*unstructured.Unstructured) error {
	if len(applied) == 0 {
		return nil
	}
	data := map[string]string{}
	for _, o := range applied {
		data[entry(o)] = ""
	}
	const name = constants.KubernetesBootstrapManifestsInventoryName
	maps := w.kube.CoreV1().ConfigMaps(constants.KubernetesInventoryNamespace)
	patch, err := json.Marshal(map[string]any{"data": data})
	if err != nil {
		return fmt.Errorf("cannot encode the inventory: %w", err)
	}
	_, err = maps.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: talosManager})
	if kerrors.IsNotFound(err) {
		inventory := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
		_, err = maps.Create(ctx, inventory, metav1.CreateOptions{FieldManager: talosManager})
	}
	if err != nil {
		return fmt.Errorf("cannot write ConfigMap %s/%s, the inventory of Talos: %w", constants.KubernetesInventoryNamespace, name, err)
	}
	return nil
}

// entry is how an inventory names an object. A key of a ConfigMap has no colon, and names of roles may.
func entry(o *unstructured.Unstructured) string {
	kind := o.GroupVersionKind().GroupKind()
	name := o.GetName()
	if kind.Group == "rbac.authorization.k8s.io" {
		name = strings.ReplaceAll(name, ":", "__")
	}
	return strings.Join([]string{o.GetNamespace(), name, kind.Group, kind.Kind}, "_")
}
