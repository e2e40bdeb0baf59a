package addon

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// An Installer installs add-ons in one cluster. It keeps no state: each object has an annotation with the digest of its manifest, and a
// ConfigMap lists the finished add-ons.
//
// The ssa package of Flux cannot replace it. That package forces conflicts, so it would overwrite an installation by another tool.
type Installer struct {
	kube    kubernetes.Interface
	objects *manifest.Client
}

// NewInstaller returns an Installer for the cluster of the clients.
func NewInstaller(kube kubernetes.Interface, objects dynamic.Interface) *Installer {
	return &Installer{kube: kube, objects: manifest.NewClient(kube.Discovery(), objects)}
}

func fieldManager(addon string) string { return "ichor-addon-" + addon }

// A target is an object of an add-on, and what the cluster has of it.
type target struct {
	Object

	// addon is the name of the add-on, and name that of the object in messages.
	addon, name string
	// digest identifies the manifest.
	digest         string
	isConfidential bool
	// at is nil while the cluster does not serve the kind.
	at dynamic.ResourceInterface
	// live is nil if the object does not exist.
	live *observation
	// wait is nil if the object is ready.
	wait *wait
}

// An observation is what an add-on has done to an object.
type observation struct {
	// digest is that of the manifest that was applied, or empty.
	digest string
	// manager is the index of the add-on in the managed fields, or -1.
	manager int
}

// annotation has one key for each add-on, because several may share an object such as a Namespace.
func (t *target) annotation() string { return v1alpha1.AnnotationAddonPrefix + t.addon }

func (t *target) isApplied() bool { return t.live != nil && t.live.digest == t.digest }

// Advance applies the objects of an unfinished add-on that are missing or have changed, and returns their number. If all objects are
// ready, it finishes the add-on. Otherwise it returns a *Problem, or an error of the API server.
func (i *Installer) Advance(ctx context.Context, name string, m *Manifests) (applied int, err error) {
	targets, err := i.survey(ctx, name, m)
	if err != nil {
		return 0, err
	}
	if err := checkNotInstalled(targets); err != nil {
		return 0, err
	}
	var delay error
	for _, t := range targets {
		if t.isApplied() {
			continue
		}
		err := i.apply(ctx, t)
		switch p, ok := errors.AsType[*Problem](err); {
		case ok && p.Reason == reasons.AddonInstalling: // A later object may provide what is missing.
			delay = cmp.Or(delay, err)
		case err != nil:
			return applied, err
		default:
			applied++
		}
	}
	if err := cmp.Or(i.checkReady(ctx, targets), delay); err != nil {
		return applied, err
	}
	for _, t := range targets {
		if err := t.release(ctx); err != nil {
			return applied, fmt.Errorf("cannot release the fields of %s: %s", t.name, t.describe(err))
		}
	}
	return applied, i.record(ctx, name)
}

// survey reads each object from the cluster.
func (i *Installer) survey(ctx context.Context, name string, m *Manifests) ([]*target, error) {
	targets := make([]*target, len(m.Objects))
	for n, o := range m.Objects {
		digest := sha256.Sum256(o.data)
		t := &target{Object: o, addon: name, digest: hex.EncodeToString(digest[:8]), isConfidential: m.IsConfidential || o.Kind == "Secret"}
		targets[n] = t
		if _, err := i.resolve(t); errors.Is(err, manifest.ErrNoKind) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("cannot discover the kinds of the cluster: %w", err)
		}
		if live, err := t.at.Get(ctx, o.Name, metav1.GetOptions{}); err == nil {
			t.observe(live)
		} else if !kerrors.IsNotFound(err) {
			return nil, fmt.Errorf("cannot read %s: %s", t.name, t.describe(err))
		}
	}
	return targets, nil
}

// resolve sets the client and the name of a target, and returns its manifest.
func (i *Installer) resolve(t *target) (u *unstructured.Unstructured, err error) {
	u = t.Decode()
	t.at, err = i.objects.For(u)
	t.name = manifest.Name(u)
	return u, err
}

func (t *target) observe(live *unstructured.Unstructured) {
	isOwn := func(f metav1.ManagedFieldsEntry) bool { return f.Manager == fieldManager(t.addon) }
	t.live = &observation{digest: live.GetAnnotations()[t.annotation()], manager: slices.IndexFunc(live.GetManagedFields(), isOwn)}
	t.wait = waitFor(live)
}

// checkNotInstalled keeps an add-on from changing software that the cluster has from elsewhere, as after an import.
func checkNotInstalled(targets []*target) error {
	for _, t := range targets {
		if manifest.StageOf(t.Kind) == manifest.Workloads && t.Kind != "Job" && t.live != nil && t.live.digest == "" {
			return &Problem{
				Reason: reasons.AddonRefused, Cause: t.name + " already exists, and this add-on has not created it",
				Next: "To keep the existing installation, remove the entry from addons. To replace it, uninstall it first",
			}
		}
	}
	return nil
}

// apply never forces a conflict, because the other manager may be a GitOps controller that has taken over.
func (i *Installer) apply(ctx context.Context, t *target) error {
	u, err := i.resolve(t)
	if err != nil {
		return t.explain(err)
	}
	meta.AddAnnotations(u, map[string]string{t.annotation(): t.digest})
	if t.Kind == "Job" { // A Job that deletes itself would look as if it had never run.
		unstructured.RemoveNestedField(u.Object, "spec", "ttlSecondsAfterFinished")
	}
	live, err := t.at.Apply(ctx, t.Name, u, metav1.ApplyOptions{FieldManager: fieldManager(t.addon)})
	if err != nil {
		return t.explain(err)
	}
	t.observe(live)
	return nil
}

// release gives up the ownership of all fields but the annotation, without removing them. Otherwise the next Helm upgrade would fail with
// a conflict, and a field that is deleted in Git would stay. One field must remain: for an object without managers, the API server
// assigns all fields to the manager before-first-apply.
func (t *target) release(ctx context.Context) error {
	if t.live.manager < 0 {
		return nil
	}
	type object = map[string]any
	entry := fmt.Sprint("/metadata/managedFields/", t.live.manager)
	patch, err := json.Marshal([]object{
		{"op": "test", "path": entry + "/manager", "value": fieldManager(t.addon)},
		{"op": "replace", "path": entry + "/fieldsV1", "value": object{
			"f:metadata": object{"f:annotations": object{"f:" + t.annotation(): object{}}},
		}},
	})
	if err != nil {
		return err
	}
	_, err = t.at.Patch(ctx, t.Name, types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: fieldManager(t.addon)})
	return err
}
