package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// lists are the kinds of lists that an API server with everything has.
var lists = map[schema.GroupVersionResource]string{
	v1alpha1.SchemeGroupVersion.WithResource("talosclusters"):          "TalosClusterList",
	v1alpha1.SchemeGroupVersion.WithResource("talosmachines"):          "TalosMachineList",
	v1alpha1.SchemeGroupVersion.WithResource("talosoperations"):        "TalosOperationList",
	v1alpha1.SchemeGroupVersion.WithResource("talosinventories"):       "TalosInventoryList",
	v1alpha1.SchemeGroupVersion.WithResource("providerconfigs"):        "ProviderConfigList",
	v1alpha1.SchemeGroupVersion.WithResource("clusterproviderconfigs"): "ClusterProviderConfigList",
	topology.SchemeGroupVersion.WithResource("talostopologies"):        "TalosTopologyList",
	topology.SchemeGroupVersion.WithResource("talostopologyclaims"):    "TalosTopologyClaimList",
	topology.SchemeGroupVersion.WithResource("xtalostopologies"):       "XTalosTopologyList",
	{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}:  "LeaseList",
	corev1.SchemeGroupVersion.WithResource("events"):                   "EventList",
	corev1.SchemeGroupVersion.WithResource("pods"):                     "PodList",
	corev1.SchemeGroupVersion.WithResource("secrets"):                  "SecretList",
}

func scheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	if err := errors.Join(v1alpha1.AddToScheme(s), corev1.AddToScheme(s), coordinationv1.AddToScheme(s)); err != nil {
		t.Fatal(err)
	}
	return s
}

// secretsOf a real bundle: each key, token and secret, and of keys each line too.
func secretsOf(t *testing.T, data []byte) (whole []string, pieces []string) {
	t.Helper()
	tree := map[string]map[string]any{}
	if err := yaml.Unmarshal(data, &tree); err != nil {
		t.Fatal(err)
	}
	var visit func(field string, v any)
	visit = func(field string, v any) {
		if m, ok := v.(map[string]any); ok {
			for k, below := range m {
				visit(k, below)
			}
			return
		}
		text, _ := v.(string)
		if field == "crt" || field == "id" {
			return // These are no secrets.
		}
		whole = append(whole, text)
		pieces = append(pieces, text)
		if pem, err := base64.StdEncoding.DecodeString(text); err == nil && strings.Contains(string(pem), "-----") {
			whole = append(whole, string(pem))
			for line := range strings.SplitSeq(strings.TrimSpace(string(pem)), "\n") {
				if !strings.HasPrefix(line, "-----") {
					pieces = append(pieces, line)
				}
			}
		}
	}
	for _, part := range tree {
		visit("", part)
	}
	if len(pieces) < 15 {
		t.Fatalf("the bundle has only %d secrets", len(pieces))
	}
	return whole, pieces
}

// unpacked is what is in an archive, by name.
func unpacked(t *testing.T, b *Bundle) map[string]string {
	t.Helper()
	var archive bytes.Buffer
	if err := b.Write(&archive, time.Unix(0, 0)); err != nil {
		t.Fatal(err)
	}
	zipped, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(zipped); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(h.Name, "ichor-support/")] = string(text)
	}
}

// TestBundleContainsNoSecrets puts the keys of a cluster wherever one could be, and a password that looks like nothing.
func TestBundleContainsNoSecrets(t *testing.T) {
	sample, err := pki.Sample()
	if err != nil {
		t.Fatal(err)
	}
	data, err := sample.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	whole, pieces := secretsOf(t, data)
	const password = "correct horse"
	pieces = append(pieces, password)

	everything := strings.Join(whole, "\nnext: ")
	patch := string(data) + "\nmachine:\n  registries:\n    config:\n      example.org:\n        auth:\n          password: " + password + "\n"
	operation := `[{"op": "add", "path": "/machine/token", "value": ` + strconv.Quote(whole[0]) + `}]`
	c := &v1alpha1.TalosCluster{Namespace: "metal", Name: "prod", UID: "c", Annotations: map[string]string{
		corev1.LastAppliedConfigAnnotation: strconv.Quote(patch), "example.org/note": everything, "example.org/password": "short",
	}}
	for _, p := range []string{patch, operation, everything, "{" + password} {
		c.Spec.ForProvider.ConfigPatches = append(c.Spec.ForProvider.ConfigPatches,
			v1alpha1.ClusterConfigPatch{Inline: p})
	}
	pod := &corev1.Pod{
		Namespace: "crossplane-system",
		Name:      "provider-ichor-1",
		Labels:    map[string]string{providerLabel: "provider-ichor"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{
			Name: "package-runtime", Env: []corev1.EnvVar{{Name: "PROXY_PASSWORD", Value: "short"}}, Args: []string{"--token=short"},
		}}},
	}
	event := &corev1.Event{
		Namespace:      "metal",
		Name:           "e",
		InvolvedObject: corev1.ObjectReference{Kind: "TalosCluster", Name: "prod", UID: "c"},
		Reason:         "CannotObserve",
		Message:        "it says " + strconv.Quote(everything) + " and " + password,
	}
	secret := &corev1.Secret{
		Namespace: "metal", Name: "prod-talos-pki",
		Data: map[string][]byte{"secrets.yaml": data},
	}

	source := Source{
		Objects:   dynamicfake.NewSimpleDynamicClientWithCustomListKinds(scheme(t), lists, c, pod, event, secret),
		Namespace: "metal",
	}
	source.Logs = func(context.Context, string, string, string, bool) ([]byte, error) {
		return []byte(everything + "\n" + strconv.Quote(everything) + "\nit is " + password + "\n" + string(data)), nil
	}
	b := Collect(t.Context(), source)
	b.Add("view.json", strconv.Quote(everything))
	b.missing = append(b.missing, everything)
	files := unpacked(t, b)
	for name, text := range files {
		for _, s := range append(pieces, "short") {
			if strings.Contains(text, s) {
				t.Errorf("%s holds the secret %q", name, s)
			}
		}
	}
	want := []string{
		"events.txt",
		"logs/crossplane-system/provider-ichor-1/package-runtime.log",
		"logs/crossplane-system/provider-ichor-1/package-runtime.previous.log",
		"missing.txt",
		"objects/crossplane-system/pods/provider-ichor-1.yaml",
		"objects/metal/talosclusters/prod.yaml",
		"view.json",
	}
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(files))); diff != "" {
		t.Errorf("files: -want, +got:\n%s", diff)
	}
	if text := files["objects/metal/talosclusters/prod.yaml"]; !strings.Contains(text, "password:") ||
		!strings.Contains(text, "path: /machine/token") ||
		strings.Contains(text, corev1.LastAppliedConfigAnnotation) {
		t.Errorf("it does not show what is patched, or twice:\n%s", text)
	}
	if text := files["events.txt"]; !strings.Contains(text, "CannotObserve TalosCluster/prod x1: it says") {
		t.Errorf("events: %s", text)
	}
}

// TestCollect wants what belongs to one cluster, and to be told what may not be read.
func TestCollect(t *testing.T) {
	at := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "metal", Name: name} }
	machine := func(name, cluster string) *v1alpha1.TalosMachine {
		m := &v1alpha1.TalosMachine{ObjectMeta: at(name)}
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: cluster}
		return m
	}
	lock, other := &coordinationv1.Lease{ObjectMeta: at("prod-lock")}, &coordinationv1.Lease{ObjectMeta: at("somebody-else")}
	lock.Labels = map[string]string{v1alpha1.LabelCluster: "prod"}
	stranger := &corev1.Pod{
		Namespace: "crossplane-system", Name: "provider-aws", Labels: map[string]string{providerLabel: "aws"},
	}
	kube := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(scheme(t), lists, &v1alpha1.TalosCluster{ObjectMeta: at("prod")},
		&v1alpha1.TalosCluster{ObjectMeta: at("test")}, machine("cp-1", "prod"), machine("cp-2", "test"), lock, other, stranger,
		&v1alpha1.ClusterProviderConfig{Name: "default"})
	kube.PrependReactor("list", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		switch r := a.GetResource(); r.Resource {
		case "secrets":
			t.Error("it asks for Secrets")
		case "events":
			return true, nil, kerrors.NewForbidden(r.GroupResource(), "", nil)
		case "talostopologies":
			return true, nil, kerrors.NewNotFound(r.GroupResource(), "")
		}
		return false, nil, nil
	})
	files := unpacked(t, Collect(t.Context(), Source{Objects: kube, Namespace: "metal", Cluster: "prod"}))
	want := []string{
		"events.txt", "missing.txt", "objects/clusterproviderconfigs/default.yaml", "objects/metal/leases/prod-lock.yaml",
		"objects/metal/talosclusters/prod.yaml", "objects/metal/talosmachines/cp-1.yaml",
	}
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(files))); diff != "" {
		t.Errorf("files: -want, +got:\n%s", diff)
	}
	if diff := cmp.Diff(
		"events in namespace metal: permission denied\nlogs: no provider pod was found\n", files["missing.txt"],
	); diff != "" {
		t.Errorf("missing: -want, +got:\n%s", diff)
	}
}

// TestCollectClasses checks that the bundle has only the classes that a topology uses, without the strings of their templates.
func TestCollectClasses(t *testing.T) {
	kube := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(scheme(t), lists)
	add := func(resource schema.GroupVersionResource, namespace, name, spec string) {
		u := &unstructured.Unstructured{}
		if err := u.UnmarshalJSON([]byte(`{"apiVersion": "v1", "kind": "Any", "spec": ` + spec + `}`)); err != nil {
			t.Fatal(err)
		}
		u.SetName(name)
		u.SetNamespace(namespace)
		if err := kube.Tracker().Create(resource, u, namespace); err != nil {
			t.Fatal(err)
		}
	}
	add(topology.SchemeGroupVersion.WithResource("talostopologies"), "metal", "prod",
		`{"controlPlanes": {"from": {"class": "small"}}, "pools": [{"from": {"class": "gone"}}]}`)
	for _, name := range []string{"small", "unused"} {
		add(v1alpha1.SchemeGroupVersion.WithResource("talosmachineclasses"), "", name,
			`{"vm": {"address": "object.ip", "template": {"kind": "Server", "spec": {"userData": ["correct horse"]}}}}`)
	}
	files := unpacked(t, Collect(t.Context(), Source{Objects: kube, Namespace: "metal"}))
	text := files["objects/talosmachineclasses/small.yaml"]
	if !strings.Contains(text, "kind: Server") || !strings.Contains(text, "object.ip") || strings.Contains(text, "correct horse") {
		t.Errorf("the class is:\n%s", text)
	}
	if files["objects/talosmachineclasses/unused.yaml"] != "" || !strings.Contains(files["missing.txt"], "talosmachineclasses/gone") {
		t.Errorf("the files are %v", files)
	}
}
