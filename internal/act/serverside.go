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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/talos"
)

// talosManager is the field manager that Talos uses. The provider uses it too, so that objects that Talos created keep a single owner.
const talosManager = constants.KubernetesFieldManagerName

// inventoryKey is the annotation that names the inventory that owns an object. Talos and other tools that apply manifests each have an
// inventory.
const inventoryKey = "config.k8s.io/owning-inventory"

// A manifestApplier applies manifests to a cluster. The ssa package of siderolabs/go-kubernetes cannot replace it, even
// with NoPrune: that package always forces conflicts, so it resets scaled replica counts and takes over the fields of other appliers.
type manifestApplier struct {
	kube    kubernetes.Interface
	objects *manifest.Client
	onKept  func(what string)
}

func newManifestApplier(k kubernetes.Interface, objects dynamic.Interface, onKept func(what string)) *manifestApplier {
	return &manifestApplier{kube: k, objects: manifest.NewClient(k.Discovery(), objects), onKept: onKept}
}

// parseManifests returns the objects of all manifests in creation order, with dependencies first. If an object appears twice, the last
// definition wins, as it would if all were applied in order.
func parseManifests(manifests []talos.Manifest) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	for _, m := range manifests {
		for _, tree := range m.Objects {
			o := &unstructured.Unstructured{}
			data, err := json.Marshal(tree)
			if err == nil {
				err = o.UnmarshalJSON(data)
			}
			if err != nil || o.GetName() == "" {
				return nil, fmt.Errorf("cannot read Talos manifest %q: it contains an entry that is not a Kubernetes object", m.Name)
			}
			out = slices.DeleteFunc(out, func(other *unstructured.Unstructured) bool {
				return manifest.Name(other) == manifest.Name(o) && other.GroupVersionKind().Group == o.GroupVersionKind().Group
			})
			out = append(out, o)
		}
	}
	slices.SortStableFunc(out, func(a, b *unstructured.Unstructured) int {
		return cmp.Compare(manifest.StageOf(a.GetKind()), manifest.StageOf(b.GetKind()))
	})
	return out, nil
}

// apply applies an object and returns the result. Like talosctl, it overwrites manual changes, except for the data of a ConfigMap. It does
// not overwrite fields that another field manager applies, because the two managers would keep reverting each other.
func (w *manifestApplier) apply(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	at, err := w.objects.For(o)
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
	if err := upgradeManagedFields(ctx, at, live); err != nil {
		return nil, err
	}
	want := o.DeepCopy()
	keepScale(want, live)
	for _, key := range keepEditedData(want, live) {
		w.onKept(key + " in " + manifest.Name(o))
	}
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
	if owned := findConflictingManager(live, err); owned != nil {
		return nil, owned
	}
	return at.Apply(ctx, o.GetName(), want, metav1.ApplyOptions{FieldManager: talosManager, Force: true})
}

// A RollingOutError means that a Deployment was updated but its pods are still outdated.
type RollingOutError struct {
	// Object is the kind and name of the Deployment, and Status describes the state of its pods.
	Object, Status string
}

func (e *RollingOutError) Error() string {
	return fmt.Sprintf("the pods of %s are not up to date yet: %s", e.Object, e.Status)
}

// checkRollout returns a *RollingOutError if an object is a Deployment whose status shows outdated pods. It ignores DaemonSets, because
// they also have pods on the Nodes of dead machines, which would block indefinitely.
func checkRollout(o *unstructured.Unstructured) error {
	if o.GetKind() != "Deployment" {
		return nil
	}
	is, err := status.Compute(o)
	if err != nil || is.Status == status.CurrentStatus {
		return nil //nolint:nilerr // An unreadable status must not block indefinitely.
	}
	return &RollingOutError{Object: manifest.Name(o), Status: strings.TrimRight(is.Message, ".")}
}

// upgradeManagedFields migrates an object that Talos 1.12 created to server-side apply. Otherwise a container that was removed from the
// manifest would remain. Only Deployments and DaemonSets are migrated, because some other kinds have fields that were set once and must
// not be removed.
func upgradeManagedFields(ctx context.Context, at dynamic.ResourceInterface, live *unstructured.Unstructured) error {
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

// keepScale omits the replica count if it is managed through the scale subresource, because an autoscaler would revert it immediately.
func keepScale(want, live *unstructured.Unstructured) {
	if slices.ContainsFunc(live.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool { return f.Subresource == "scale" }) {
		unstructured.RemoveNestedField(want.Object, "spec", "replicas")
	}
}

// keepEditedData omits the keys of a ConfigMap that someone else has set to another value, such as a Corefile, and returns them.
func keepEditedData(want, live *unstructured.Unstructured) (kept []string) {
	if want.GetKind() != "ConfigMap" {
		return nil
	}
	wanted, _ := want.Object["data"].(map[string]any)
	current, _ := live.Object["data"].(map[string]any)
	for _, f := range live.GetManagedFields() {
		var fields map[string]map[string]any
		isTalos := f.Manager == talosManager || f.Manager == "talosctl" // Older versions of talosctl upgrade-k8s name no manager.
		if isTalos || f.FieldsV1 == nil || json.Unmarshal(f.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		for key, value := range wanted {
			if fields["f:data"]["f:"+key] != nil && value != current[key] {
				delete(wanted, key)
				kept = append(kept, key)
			}
		}
	}
	return kept
}

// findConflictingManager returns the field manager that applies a conflicting field. It returns nil if the field was only changed
// manually.
func findConflictingManager(live *unstructured.Unstructured, conflict error) *ownedError {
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

// addToInventory adds the applied objects to the Talos inventory, and never removes an entry. Talos does not create objects that are in
// the inventory, so an object that a user deletes stays deleted.
func (w *manifestApplier) addToInventory(ctx context.Context, applied []*unstructured.Unstructured) error {
	if len(applied) == 0 {
		return nil
	}
	data := map[string]string{}
	for _, o := range applied {
		data[inventoryEntry(o)] = ""
	}
	const name = constants.KubernetesBootstrapManifestsInventoryName
	maps := w.kube.CoreV1().ConfigMaps(constants.KubernetesInventoryNamespace)
	patch, err := json.Marshal(map[string]any{"data": data})
	if err != nil {
		return fmt.Errorf("cannot encode the inventory: %w", err)
	}
	_, err = maps.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: talosManager})
	if kerrors.IsNotFound(err) {
		inventory := &corev1.ConfigMap{Name: name, Data: data}
		_, err = maps.Create(ctx, inventory, metav1.CreateOptions{FieldManager: talosManager})
	}
	if err != nil {
		return fmt.Errorf("cannot write the Talos inventory ConfigMap %s/%s: %w", constants.KubernetesInventoryNamespace, name, err)
	}
	return nil
}

// inventoryEntry returns the inventory key of an object. It escapes colons, which are valid in RBAC names but not in ConfigMap keys.
func inventoryEntry(o *unstructured.Unstructured) string {
	kind := o.GroupVersionKind().GroupKind()
	name := o.GetName()
	if kind.Group == "rbac.authorization.k8s.io" {
		name = strings.ReplaceAll(name, ":", "__")
	}
	return strings.Join([]string{o.GetNamespace(), name, kind.Group, kind.Kind}, "_")
}
