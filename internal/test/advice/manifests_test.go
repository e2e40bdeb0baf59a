package advice

import (
	"encoding/json"
	"errors"
	"maps"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

var configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")

// before are versions that a cluster had when its manifests were up to date.
const before = "v1.34.1 v1.12.11"

// corefile is the one object that control planes carry here.
func corefile(with map[string]any) map[string]any {
	o := map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": "coredns", "namespace": "kube-system"},
		"data": map[string]any{"Corefile": ".:53 {}"},
	}
	maps.Copy(o, with)
	return o
}

// carrying is a cluster that has got other versions, where control planes carry one object and there is another one under its name.
func carrying(carried, is map[string]any) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1")
		w.Manifests = []talos.Manifest{{Name: "11-core-dns", Objects: []map[string]any{carried}}}
		w.objects.PrependReactor("patch", "*", w.applies)
		if is != nil {
			w.must(w.objects.Tracker().Add(&unstructured.Unstructured{Object: is}))
		}
		w.await("the versions are written down", carriedNow)
		w.editCluster(func(c *v1alpha1.TalosCluster) {
			meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationManifests: before})
		})
	}
}

// carriedNow reports whether the manifests of a cluster are those of the versions that it runs.
func carriedNow(w *world) bool {
	is := w.cluster().GetAnnotations()[v1alpha1.AnnotationManifests]
	return is != "" && is != before
}

// applies judges an object as an API server does, with a webhook while there is a ConfigMap of that name.
func (w *world) applies(a clienttesting.Action) (bool, runtime.Object, error) {
	patch, _ := a.(clienttesting.PatchAction)
	o := &unstructured.Unstructured{}
	if err := json.Unmarshal(patch.GetPatch(), &o.Object); err != nil || patch.GetPatchType() != types.ApplyPatchType {
		return false, nil, err
	}
	wrong := func(at *field.Path, text string) (bool, runtime.Object, error) {
		return true, nil, kerrors.NewInvalid(corev1.SchemeGroupVersion.WithKind("ConfigMap").GroupKind(), o.GetName(),
			field.ErrorList{field.Forbidden(at, text)})
	}
	if live, err := w.objects.Tracker().Get(configMaps, o.GetNamespace(), o.GetName()); err == nil {
		if is, _ := live.(*unstructured.Unstructured); is.Object["immutable"] == true {
			return wrong(field.NewPath("data"), "field is immutable when `immutable` is set")
		}
	}
	if _, err := w.objects.Tracker().Get(configMaps, "kube-system", "webhook"); err == nil {
		denied := errors.New(`admission webhook "policy.example.org" denied the request`)
		return true, nil, kerrors.NewForbidden(configMaps.GroupResource(), o.GetName(), denied)
	}
	data, _, _ := unstructured.NestedMap(o.Object, "data")
	for key := range data {
		if strings.Contains(key, "/") {
			return wrong(field.NewPath("data").Key(key), "a valid config key has no /")
		}
	}
	if _, err := w.objects.Tracker().Get(configMaps, "kube-system", "pods-run"); err == nil && o.GetKind() == "Deployment" {
		o.Object["status"] = map[string]any{
			"replicas": int64(1), "updatedReplicas": int64(1), "readyReplicas": int64(1), "availableReplicas": int64(1),
			"conditions": []any{map[string]any{"type": "Available", "status": "True"}},
		}
	}
	return true, o, nil
}

// podsRun has the pods of a Deployment be up to date.
func podsRun(w *world, _ string) {
	w.must(w.objects.Tracker().Add(&unstructured.Unstructured{Object: corefile(map[string]any{
		"metadata": map[string]any{"name": "pods-run", "namespace": "kube-system"},
	})}))
}

func (w *world) deleteConfigMap(name string) {
	w.must(w.objects.Tracker().Delete(configMaps, "kube-system", name))
}

// manifestStories follow what is said of objects that control planes carry and that cannot be applied.
var manifestStories = []story{
	{
		name: "SomebodyElsesManifest",
		begin: carrying(corefile(nil), corefile(map[string]any{"metadata": map[string]any{
			"name": "coredns", "namespace": "kube-system", "annotations": map[string]any{"config.k8s.io/owning-inventory": "theirs"},
		}})),
		told: ofCluster(v1alpha1.TypeManifestsApplied), ends: carriedNow,
		ways: []follow{
			{words: "choose one owner: remove it from the other manager", do: func(w *world, _ string) { w.deleteConfigMap("coredns") }},
			{words: "or from the control plane configuration", do: func(w *world, _ string) { w.Manifests = nil }},
		},
	},
	{
		name:  "ImmutableManifest",
		begin: carrying(corefile(nil), corefile(map[string]any{"immutable": true})),
		told:  ofCluster(v1alpha1.TypeManifestsApplied), ends: carriedNow,
		ways: []follow{{words: "delete it so that the provider re-creates it: kubectl delete configmap coredns -n kube-system",
			do: func(w *world, _ string) { w.deleteConfigMap("coredns") }}},
	},
	{
		name:  "WebhookRefusesManifest",
		begin: carrying(corefile(nil), corefile(map[string]any{"metadata": map[string]any{"name": "webhook", "namespace": "kube-system"}})),
		told:  ofCluster(v1alpha1.TypeManifestsApplied), ends: carriedNow,
		ways: []follow{{words: "configure the rejecting webhook to allow it", do: func(w *world, _ string) { w.deleteConfigMap("webhook") }}},
	},
	{
		name:  "ManifestOfNoKind",
		begin: carrying(map[string]any{"apiVersion": "example.org/v1", "kind": "Thing", "metadata": map[string]any{"name": "a"}}, nil),
		told:  ofCluster(v1alpha1.TypeManifestsApplied), ends: carriedNow,
		ways: []follow{{words: "its CustomResourceDefinition must exist first", do: func(w *world, _ string) {
			w.Kube.Resources = append(w.Kube.Resources, &metav1.APIResourceList{
				GroupVersion: "example.org/v1", APIResources: []metav1.APIResource{{Name: "things", Kind: "Thing"}},
			})
		}}},
	},
	{
		name: "PodsOfManifest",
		begin: func(w *world) {
			w.Kube.Resources = append(w.Kube.Resources, &metav1.APIResourceList{
				GroupVersion: "apps/v1", APIResources: []metav1.APIResource{{Name: "deployments", Kind: "Deployment", Namespaced: true}},
			})
			carrying(map[string]any{
				"apiVersion": "apps/v1", "kind": "Deployment", "metadata": map[string]any{"name": "coredns", "namespace": "kube-system"},
			}, nil)(w)
		},
		told: ofCluster(v1alpha1.TypeManifestsApplied),
		ends: carriedNow,
		ways: []follow{
			{words: "Resumes automatically when those pods are ready", do: podsRun},
			{words: "see kubectl describe for those pods", do: podsRun},
		},
	},
	{
		name:  "InvalidManifest",
		begin: carrying(corefile(map[string]any{"data": map[string]any{"a/b": ""}}), nil),
		told:  ofCluster(v1alpha1.TypeManifestsApplied), ends: carriedNow,
		ways: []follow{{words: "correct it in the control plane configuration", do: func(w *world, _ string) {
			w.Manifests[0].Objects[0] = corefile(nil)
		}}},
	},
}
