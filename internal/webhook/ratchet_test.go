package webhook

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestExamplesAreAdmitted has every document that we tell people to write, without a warning.
func TestExamplesAreAdmitted(t *testing.T) {
	ns := newNamespace(t)
	there := newMachine(ns, "there", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.ClusterRef.Name = "demo" })
	create(t, newCluster(ns, "demo", 3), there)
	seen := 0
	for _, dir := range []string{"cluster", "topology"} {
		files, err := filepath.Glob(filepath.Join("..", "..", "examples", dir, "*.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for document := range strings.SplitSeq(string(text), "\n---\n") {
				o := &unstructured.Unstructured{}
				if err := yaml.Unmarshal([]byte(document), &o.Object); err != nil {
					t.Fatal(err)
				}
				if o.GetNamespace() != "" {
					o.SetNamespace(ns)
				}
				if o.GetKind() == v1alpha1.TalosClusterKind {
					o.SetName("other") // The machines have one to be judged with.
				}
				seen++
				if err := api.Create(t.Context(), o, client.DryRunAll); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
	}
	if seen < 15 {
		t.Errorf("saw %d documents: where are the others?", seen)
	}
}

// whileDown does something while no webhook is asked.
func whileDown(t *testing.T, do func()) {
	t.Helper()
	if err := hook.stop(); err != nil {
		t.Fatal(err)
	}
	do()
	if err := hook.start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestOnlyChangedFieldsAreValidated has objects that were admitted while the provider was down. They can be changed elsewhere and mended, and
// nothing new that is wrong comes in.
func TestOnlyChangedFieldsAreValidated(t *testing.T) {
	ns := newNamespace(t)
	c := newCluster(ns, "prod", 3, func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions.Talos = "v1.15.0" })
	m := newMachine(ns, "m", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{"a b": "c"} })
	waits := newMachine(ns, "waits", unresolved, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Node.Labels = map[string]string{"a b": "c"}
	})
	leaves := newMachine(ns, "leaves", leftAlone, kept)
	whileDown(t, func() { create(t, c, m, waits, leaves) })

	c.Spec.ForProvider.CertSANs = []string{"api.example.org"}
	expectAdmitted(t, api.Update(t.Context(), c))
	c.Spec.ForProvider.Versions.Talos = "v1.99.0"
	expectRefusal(t, api.Update(t.Context(), c), `spec.forProvider.versions.talos "v1.99.0"`)
	c.Spec.ForProvider.Versions.Talos = "v1.13.9"
	expectAdmitted(t, api.Update(t.Context(), c))

	m.Spec.ForProvider.Hostname = "other"
	expectAdmitted(t, api.Update(t.Context(), m))
	m.Spec.ForProvider.Node.Labels = map[string]string{"c d": "e"}
	expectRefusal(t, api.Update(t.Context(), m), `spec.forProvider.node.labels["c d"] "e"`)

	// The provider writes the cluster that a selector has found, whatever else is wrong.
	waits.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: "prod"}
	expectAdmitted(t, api.Update(t.Context(), waits))

	expectAdmitted(t, api.Delete(t.Context(), leaves))
	expectGone(t, leaves)
	leaves.Spec.ForProvider.Node.Labels = map[string]string{"a b": "c"}
	expectAdmitted(t, api.Update(t.Context(), leaves))
	leaves.SetFinalizers(nil)
	expectAdmitted(t, api.Update(t.Context(), leaves))
}

// TestInvalidClusterDoesNotRejectMachine: whoever declares a machine cannot mend its cluster.
func TestInvalidClusterDoesNotRejectMachine(t *testing.T) {
	ns := newNamespace(t)
	whileDown(t, func() {
		create(t, newCluster(ns, "prod", 3, func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions.Talos = "v1.15.0" }))
	})
	create(t, newMachine(ns, "good"))
	bad := newMachine(ns, "bad", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{"a b": "c"} })
	expectRefusal(t, api.Create(t.Context(), bad), `node.labels["a b"]`)
}

// TestObjectsOlderThanARule has a cluster and a machine from before there was any rule in the CRDs. What is wrong with them stays, and
// everything else can change: above all their finalizers.
func TestObjectsOlderThanARule(t *testing.T) {
	ns := newNamespace(t)
	c := newCluster(ns, "prod", 3, func(c *v1alpha1.TalosCluster) {
		p := &c.Spec.ForProvider
		p.Endpoint, p.CertSANs = "https://192.0.2.999:0/api", []string{"a b"}
		p.Network = &v1alpha1.ClusterNetwork{PodCIDRs: []string{"10.0.0.0/8", "10.96.0.0/12"}, DNSDomain: "A", CNI: "calico"}
		p.Installer = &v1alpha1.Installer{Image: "x"}
	})
	m := newMachine(ns, "m", func(m *v1alpha1.TalosMachine) {
		p := &m.Spec.ForProvider
		p.UUID, p.Hostname, p.Reset.Wipe = "00000000-0000-0000-0000-000000000000", "A", []string{"DATA"}
		p.Install = v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{}}
		p.Unreachable.Policy = "Never"
	})
	restore := withoutRules(t, "talosclusters.ichor.maesh.dev", "talosmachines.ichor.maesh.dev")
	whileDown(t, func() {
		eventually(t, func(ctx context.Context) error { return api.Create(ctx, c) })
		eventually(t, func(ctx context.Context) error { return api.Create(ctx, m) })
	})
	restore()
	for _, o := range []client.Object{c, m} {
		o.SetFinalizers([]string{finalizer})
		expectAdmitted(t, api.Update(t.Context(), o))
		o.SetFinalizers(nil)
		expectAdmitted(t, api.Update(t.Context(), o))
	}
	c.Spec.ForProvider.ControlPlane.Count = 5
	expectAdmitted(t, api.Update(t.Context(), c))
	m.Spec.ForProvider.Drain.Force = true
	expectAdmitted(t, api.Update(t.Context(), m))
	m.Spec.ForProvider.Hostname = "B"
	expectRefusal(t, api.Update(t.Context(), m), "spec.forProvider.hostname")
}

func eventually(t *testing.T, do func(context.Context) error) {
	t.Helper()
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), pollInterval, patience, true, func(ctx context.Context) (bool, error) {
		last = do(ctx)
		return last == nil, nil
	})
	if err != nil {
		t.Fatal(last)
	}
}

// withoutRules takes every rule out of CRDs, and returns what puts them back and waits until they hold.
func withoutRules(t *testing.T, names ...string) (restore func()) {
	t.Helper()
	var before []*unstructured.Unstructured
	for _, name := range names {
		crd := &unstructured.Unstructured{}
		crd.SetGroupVersionKind(schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"})
		if err := api.Get(t.Context(), client.ObjectKey{Name: name}, crd); err != nil {
			t.Fatal(err)
		}
		before = append(before, crd.DeepCopy())
		strip(crd.Object["spec"])
		if err := api.Update(t.Context(), crd); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		for _, crd := range before {
			eventually(t, func(ctx context.Context) error {
				now := crd.DeepCopy()
				if err := api.Get(ctx, client.ObjectKeyFromObject(crd), now); err != nil {
					return err
				}
				now.Object["spec"] = crd.Object["spec"]
				return api.Update(ctx, now)
			})
		}
		bad := newMachine(metav1.NamespaceDefault, "canary-of-rules", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Hostname = "A" })
		worse := newCluster(metav1.NamespaceDefault, "canary-of-rules", 2)
		for _, o := range []client.Object{bad, worse} {
			err := wait.PollUntilContextTimeout(t.Context(), pollInterval, patience, true, func(ctx context.Context) (bool, error) {
				err := api.Create(ctx, o.DeepCopyObject().(client.Object), client.DryRunAll)
				return err != nil && strings.Contains(err.Error(), "is invalid"), nil
			})
			if err != nil {
				t.Fatal("the rules do not hold again")
			}
		}
	}
}

// strip takes what refuses values out of a schema.
func strip(v any) {
	switch v := v.(type) {
	case map[string]any:
		for key, inner := range v {
			if slices.Contains([]string{"x-kubernetes-validations", "pattern", "enum"}, key) {
				delete(v, key)
				continue
			}
			strip(inner)
		}
	case []any:
		for _, inner := range v {
			strip(inner)
		}
	}
}
