package act

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// What a control plane carries, as YAML.
const (
	proxy = `{apiVersion: v1, kind: ServiceAccount, metadata: {name: kube-proxy, namespace: kube-system}}`
	dns   = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  replicas: 2
  selector: {matchLabels: {k8s-app: kube-dns}}
  template:
    metadata: {labels: {k8s-app: kube-dns}}
    spec: {containers: [{name: coredns, image: "registry.k8s.io/coredns/coredns:v1.14.2"}]}
`
	corefile = `{apiVersion: v1, kind: ConfigMap, metadata: {name: coredns, namespace: kube-system}, data: {Corefile: ".:53 {}"}}`
	role     = `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: "system:coredns", namespace: by-mistake}}`
	joining  = `{apiVersion: v1, kind: Secret, metadata: {name: bootstrap-token, namespace: kube-system}, stringData: {token: hunter2}}`
	nowhere  = `{apiVersion: example.org/v1, kind: Thing, metadata: {name: thing}}`
)

func carried(name string, objects ...string) []talos.Manifest {
	m := talos.Manifest{Name: name}
	for _, text := range objects {
		tree := map[string]any{}
		if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
			panic(err) // The text is above.
		}
		m.Objects = append(m.Objects, tree)
	}
	return []talos.Manifest{m}
}

// manifestsDiffer names the objects that are not in the cluster as a control plane carries them, such as "Deployment kube-system/coredns".
// It changes nothing: the API server is asked what it would make of each.
func manifestsDiffer(ctx context.Context, carried []talos.Manifest, k kubernetes.Interface, objects dynamic.Interface) ([]string, error) {
	wanted, err := parseManifests(carried)
	if err != nil {
		return nil, err
	}
	w := newManifestApplier(k, objects, nil)
	var differ []string
	for _, o := range wanted {
		same, err := w.same(ctx, o)
		if err != nil {
			return nil, fmt.Errorf("cannot compare %s with what Talos carries: %w", manifest.Name(o), redactSecretError(o, err))
		}
		if !same {
			differ = append(differ, manifest.Name(o))
		}
	}
	return differ, nil
}

// same reports whether to apply an object would change nothing that counts.
func (w *manifestApplier) same(ctx context.Context, o *unstructured.Unstructured) (bool, error) {
	at, err := w.objects.For(o)
	if errors.Is(err, manifest.ErrNoKind) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	live, err := at.Get(ctx, o.GetName(), metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	want := o.DeepCopy()
	keepScale(want, live)
	then, err := at.Apply(ctx, o.GetName(), want, metav1.ApplyOptions{
		FieldManager: talosManager, Force: true, DryRun: []string{metav1.DryRunAll},
	})
	if err != nil {
		return false, err
	}
	return equality.Semantic.DeepEqual(content(live), content(then)), nil
}

// content is an object without what the API server writes into it. Nor does it count whether an object is in Talos's inventory yet.
func content(o *unstructured.Unstructured) map[string]any {
	o = o.DeepCopy()
	o.SetManagedFields(nil)
	o.SetResourceVersion("")
	o.SetGeneration(0)
	annotations := o.GetAnnotations()
	delete(annotations, inventoryKey)
	if len(annotations) == 0 {
		annotations = nil // None and an empty list of them are the same.
	}
	o.SetAnnotations(annotations)
	delete(o.Object, "status")
	return o.Object
}

// A realAPI is a real API server, on which one thing after another is tried.
type realAPI struct {
	kube    kubernetes.Interface
	objects dynamic.Interface
	// rolling is what the last sync still waited for.
	rolling *RollingOutError
	// kept lists the edits that a sync has kept.
	kept []string
}

// sync applies manifests. Nobody runs pods here, so that this is no error.
func (r *realAPI) sync(t *testing.T, m []talos.Manifest) error {
	t.Helper()
	machine := newMachine(t, &ledger{}, nil)
	machine.cluster.Manifests = m
	applier := newManifestApplier(r.kube, r.objects, func(what string) { r.kept = append(r.kept, what) })
	err := newTestActor(t).syncManifests(t.Context(), &fakeLock{ledger: &ledger{}}, grant("step"), target, machine, applier)
	r.rolling = nil
	if errors.As(err, &r.rolling) {
		return nil
	}
	return err
}

// follow has pods of CoreDNS run what was applied, and the API server refuse nothing of it.
func (r *realAPI) follow(t *testing.T, all []talos.Manifest) {
	if err := r.sync(t, all); err != nil || r.rolling == nil || r.rolling.Object != "Deployment kube-system/coredns" {
		t.Fatalf("%v; before any pod runs it waits for %+v", err, r.rolling)
	}
	n := *r.coredns(t).Spec.Replicas
	r.change(t, "kube-controller-manager", fmt.Sprintf(`{"status":{"observedGeneration":%d,"replicas":%d,"updatedReplicas":%[2]d,`+
		`"readyReplicas":%[2]d,"availableReplicas":%[2]d,"conditions":[{"type":"Available","status":"True"},`+
		`{"type":"Progressing","status":"True","reason":"NewReplicaSetAvailable"}]}}`, r.coredns(t).GetGeneration(), n), "status")
	if err := r.sync(t, all); err != nil || r.rolling != nil {
		t.Errorf("%v; when all pods run it still waits for %+v", err, r.rolling)
	}
}

func (r *realAPI) differ(t *testing.T, m []talos.Manifest) []string {
	t.Helper()
	got, err := manifestsDiffer(t.Context(), m, r.kube, r.objects)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func (r *realAPI) coredns(t *testing.T) *appsv1.Deployment {
	t.Helper()
	d, err := r.kube.AppsV1().Deployments("kube-system").Get(t.Context(), "coredns", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// change CoreDNS as somebody would.
func (r *realAPI) change(t *testing.T, by, patch string, subresource ...string) {
	t.Helper()
	_, err := r.kube.AppsV1().Deployments("kube-system").Patch(
		t.Context(), "coredns", types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: by}, subresource...)
	if err != nil {
		t.Fatal(err)
	}
}

// TestManifests goes through the life of manifests on one real API server, since it alone knows what server-side apply does.
func TestManifests(t *testing.T) {
	config := kit.Management(t.Context(), t, labkube.Options{}).RESTConfig()
	config.QPS = -1
	r := &realAPI{kube: kubernetes.NewForConfigOrDie(config), objects: dynamic.NewForConfigOrDie(config)}
	kit.Eventually(t, "the API server has made its namespaces", func() error {
		_, err := r.kube.CoreV1().Namespaces().Get(t.Context(), "kube-system", metav1.GetOptions{})
		return err
	})
	all := carried("all", dns, corefile, role, joining, proxy)

	t.Run("ReplaceWhatTalosCreated", func(t *testing.T) { r.replaceOld(t, all) })
	t.Run("TakeBackWhatWasChangedByHand", func(t *testing.T) {
		r.change(t, "kubectl-edit", `{"spec":{"template":{"spec":{"containers":[{"name":"coredns","image":"mine"}]}}}}`)
		if diff := cmp.Diff([]string{"Deployment kube-system/coredns"}, r.differ(t, all)); diff != "" {
			t.Errorf("differ: -want, +got:\n%s", diff)
		}
		if err := r.sync(t, all); err != nil {
			t.Fatal(err)
		}
		if got := r.differ(t, all); len(got) > 0 {
			t.Errorf("still differ: %q", got)
		}
	})
	t.Run("LeaveTheNumberToWhoScales", func(t *testing.T) {
		r.change(t, "autoscaler", `{"spec":{"replicas":5}}`, "scale")
		if got := r.differ(t, all); len(got) > 0 {
			t.Errorf("differ: %q", got)
		}
		if err := r.sync(t, all); err != nil {
			t.Fatal(err)
		}
		if n := *r.coredns(t).Spec.Replicas; n != 5 {
			t.Errorf("%d replicas, want those of the autoscaler", n)
		}
	})
	t.Run("KeepEditedCorefile", r.keepCorefile)
	t.Run("WaitForPods", func(t *testing.T) { r.follow(t, all) })
	t.Run("Refusals", r.refusals)
}

// replaceOld begins with a Deployment as Talos 1.12 created it, with a container that is in no manifest any more.
func (r *realAPI) replaceOld(t *testing.T, all []talos.Manifest) {
	old := &appsv1.Deployment{}
	if err := yaml.Unmarshal([]byte(dns), old); err != nil {
		t.Fatal(err)
	}
	old.Spec.Template.Spec.Containers = append(old.Spec.Template.Spec.Containers, corev1.Container{Name: "gone", Image: "gone"})
	old.Spec.Template.Spec.Containers[0].Image = "registry.k8s.io/coredns/coredns:v1.12.0"
	if _, err := r.kube.AppsV1().Deployments("kube-system").Create(t.Context(), old, metav1.CreateOptions{FieldManager: "talos"}); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"ConfigMap kube-system/coredns", "ClusterRole system:coredns", "Secret kube-system/bootstrap-token",
		"ServiceAccount kube-system/kube-proxy", "Deployment kube-system/coredns",
	}
	if diff := cmp.Diff(want, r.differ(t, all)); diff != "" {
		t.Errorf("differ: -want, +got:\n%s", diff)
	}
	inventory := func() map[string]string {
		m, _ := r.kube.CoreV1().ConfigMaps("kube-system").Get(t.Context(), "talos-bootstrap-manifests-inventory", metav1.GetOptions{})
		return m.Data
	}
	if got := inventory(); got != nil {
		t.Errorf("to compare wrote an inventory: %v", got)
	}
	if err := r.sync(t, all); err != nil {
		t.Fatal(err)
	}
	if got := r.differ(t, all); len(got) > 0 {
		t.Errorf("still differ: %q", got)
	}
	containers := r.coredns(t).Spec.Template.Spec.Containers
	if len(containers) != 1 || containers[0].Image != "registry.k8s.io/coredns/coredns:v1.14.2" {
		t.Errorf("containers: %v", containers)
	}
	// The form is that of Talos, which would create again what it does not find there.
	if diff := cmp.Diff(map[string]string{
		"_system__coredns_rbac.authorization.k8s.io_ClusterRole": "", "kube-system_bootstrap-token__Secret": "",
		"kube-system_coredns__ConfigMap": "", "kube-system_coredns_apps_Deployment": "", "kube-system_kube-proxy__ServiceAccount": "",
	}, inventory()); diff != "" {
		t.Errorf("inventory: -want, +got:\n%s", diff)
	}
	if err := r.sync(t, carried("less", corefile)); err != nil {
		t.Fatal(err)
	}
	if r.coredns(t); len(inventory()) != 5 {
		t.Errorf("what another control plane carries was taken out of the inventory: %v", inventory())
	}
}

// keepCorefile updates the Corefile while only Talos has written it, and keeps it after an edit.
func (r *realAPI) keepCorefile(t *testing.T) {
	maps := r.kube.CoreV1().ConfigMaps("kube-system")
	for _, tc := range []struct{ editor, want string }{{"talos", "new {}"}, {"talosctl", "new {}"}, {"kubectl-edit", "edited"}} {
		patch := []byte(`{"data":{"Corefile":"edited"}}`)
		_, err := maps.Patch(t.Context(), "coredns", types.MergePatchType, patch, metav1.PatchOptions{FieldManager: tc.editor})
		if err := errors.Join(err, r.sync(t, carried("newer", strings.Replace(corefile, ".:53", "new", 1)))); err != nil {
			t.Fatal(err)
		}
		if m, _ := maps.Get(t.Context(), "coredns", metav1.GetOptions{}); m.Data["Corefile"] != tc.want {
			t.Errorf("after a change by %s, the Corefile is %q, want %q", tc.editor, m.Data["Corefile"], tc.want)
		}
	}
	if want := []string{"Corefile in ConfigMap kube-system/coredns"}; !slices.Equal(r.kept, want) {
		t.Errorf("reported %q, want %q", r.kept, want)
	}
}

// refusals are those of single objects. Each says what is wrong with which, and what to do, and the rest is applied all the same.
func (r *realAPI) refusals(t *testing.T) {
	cases := map[string]struct {
		reason   string
		before   string // applied by Argo CD
		manifest string
		want     []string
	}{
		"Applied": {
			reason:   "Two programs that apply one field would take turns.",
			before:   strings.Replace(corefile, "coredns", "applied, labels: {of: argo}", 1),
			manifest: strings.Replace(corefile, "coredns", "applied, labels: {of: talos}", 1),
			want: []string{
				"ConfigMap kube-system/applied", `"argocd-controller" also applies the field .metadata.labels.of`,
				"remove it from the other manager, or from the control plane configuration",
			},
		},
		"Inventory": {
			reason: "An object of another inventory would be deleted with that.",
			before: `{apiVersion: v1, kind: ConfigMap, metadata: {name: taken, namespace: kube-system,
				annotations: {config.k8s.io/owning-inventory: theirs}}}`,
			manifest: strings.ReplaceAll(corefile, "coredns", "taken"),
			want:     []string{"ConfigMap kube-system/taken", `is owned by the inventory "theirs"`},
		},
		"Immutable": {
			reason:   "What cannot be changed can be made anew.",
			manifest: strings.ReplaceAll(dns, "kube-dns", "other"),
			want:     []string{"Deployment kube-system/coredns", "immutable", "kubectl delete deployment coredns -n kube-system"},
		},
		"NoKind": {
			reason:   "A kind may be defined later.",
			manifest: nowhere,
			want:     []string{"Thing thing", "does not serve this kind", "must exist first"},
		},
		"Secret": {
			reason:   "What is in a Secret is not quoted.",
			manifest: strings.Replace(joining, "stringData: {token: hunter2}", "data: {token: hunter2}", 1),
			want:     []string{"Secret kube-system/bootstrap-token", "the API server returned"},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if tc.before != "" {
				w := newManifestApplier(r.kube, r.objects, nil)
				o, err := parseManifests(carried("before", tc.before))
				if err != nil {
					t.Fatal(err)
				}
				at, err := w.objects.For(o[0])
				if err != nil {
					t.Fatal(err)
				}
				if _, err := at.Apply(t.Context(), o[0].GetName(), o[0], metav1.ApplyOptions{FieldManager: "argocd-controller"}); err != nil {
					t.Fatal(err)
				}
			}
			after := "after-" + strings.ToLower(name)
			err := r.sync(t, carried("m", tc.manifest, strings.ReplaceAll(proxy, "kube-proxy", after)))
			if err == nil || strings.Contains(err.Error(), "hunter2") ||
				slices.ContainsFunc(tc.want, func(part string) bool { return !strings.Contains(err.Error(), part) }) {
				t.Errorf("\n%s\nerror: got %v, want one that says %q", tc.reason, err, tc.want)
			}
			if _, err := r.kube.CoreV1().ServiceAccounts("kube-system").Get(t.Context(), after, metav1.GetOptions{}); err != nil {
				t.Errorf("\n%s\nthe next object was not applied: %v", tc.reason, err)
			}
		})
	}
}

// Without a control plane that says what it carries nothing is known of what a cluster should have.
func TestManifestsWithoutSource(t *testing.T) {
	m := newMachine(t, &ledger{}, nil)
	m.state.Denies = "Manifests"
	applier := newManifestApplier(fake.NewClientset(), nil, nil)
	err := newTestActor(t).syncManifests(t.Context(), &fakeLock{ledger: &ledger{}}, grant("step"), target, m, applier)
	if talos.ClassOf(err) != talos.Denied {
		t.Errorf("got %v, want the machine's error", err)
	}
	if _, err := manifestsDiffer(t.Context(), carried("broken", `{kind: List}`), fake.NewClientset(), nil); err == nil {
		t.Error("what is no object was taken for one")
	}
}

func TestWithoutUserManifests(t *testing.T) {
	m := newMachine(t, &ledger{}, nil)
	m.cluster.Manifests = []talos.Manifest{{Name: "10-kube-proxy"}, {Name: "99-cilium", FromUser: true}}
	got, err := withoutUserManifests{m}.Manifests(t.Context())
	if err != nil || len(got) != 1 || got[0].Name != "10-kube-proxy" {
		t.Errorf("Manifests() = %v, %v; want only 10-kube-proxy", got, err)
	}
}
