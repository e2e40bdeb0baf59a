package webhook

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

// TestApplyReplacesEarlierValue changes one field with server-side apply, as Crossplane does from a claim to its composite. The API server
// turns a granular object into null when it prunes its last field, and it never prunes an empty set. Either would block all later edits.
func TestApplyReplacesEarlierValue(t *testing.T) {
	const image = "{image: registry.example.org/installer:v1.13.9}"
	for name, tc := range map[string]struct {
		path          []string
		before, after string
	}{
		"Resume":          {[]string{"rollout"}, "{paused: audit}", "{}"},
		"Vars":            {[]string{"vars"}, "{site: a}", "{}"},
		"LatestSnapshot":  {[]string{"restoreFrom"}, "{snapshot: nightly}", "{}"},
		"Image":           {[]string{"installer"}, "{extensions: []}", image},
		"FormatOfImport":  {[]string{"secretsRef"}, "{name: pki}", "{name: pki, key: secrets.yaml, talosVersion: v1.13.0}"},
		"PoolImage":       {[]string{"controlPlanes", "installer"}, "{extensions: []}", image},
		"PoolVars":        {[]string{"controlPlanes", "vars"}, "{site: a}", "{}"},
		"Drain":           {[]string{"controlPlanes", "drain"}, "{force: true}", "{}"},
		"Reset":           {[]string{"controlPlanes", "reset"}, "{wipe: [u-data]}", "{}"},
		"Labels":          {[]string{"controlPlanes", "node"}, "{labels: {rack: a}}", "{labels: {}}"},
		"ClassParameters": {[]string{"controlPlanes", "from"}, "{class: small, parameters: {cpus: 2}}", "{class: small, parameters: {}}"},
	} {
		t.Run(name, func(t *testing.T) {
			ns := newNamespace(t)
			o := newTopology(t, topology.KindLegacyTopology, ns, ns, listed("cp-1", "192.0.2.11", false))
			path := append([]string{"spec"}, tc.path...)
			setYAML(t, o, "{name: pki}", "spec", "secretsRef")
			var want any
			for _, text := range []string{tc.before, tc.after, tc.after} { // A nullable object is null until the next apply.
				want = setYAML(t, o, text, path...)
				expectAdmitted(t, apply(t, api, "apiextensions.crossplane.io/claim", o))
			}
			expectField(t, o, want, path)
		})
	}
}

// TestApplyKeepsKeysOfOtherManagers covers the maps in which a lost key would change machines or replace VMs.
func TestApplyKeepsKeysOfOtherManagers(t *testing.T) {
	for _, field := range []string{"vars", "controlPlanes.vars", "controlPlanes.node.labels", "controlPlanes.from.parameters"} {
		ns, path := newNamespace(t), strings.Split("spec."+field, ".")
		o := newTopology(t, topology.KindLegacyTopology, ns, ns, listed("cp-1", "192.0.2.11", false))
		setYAML(t, o, "small", "spec", "controlPlanes", "from", "class")
		setYAML(t, o, "{a: x}", path...)
		expectAdmitted(t, apply(t, api, "apiextensions.crossplane.io/claim", o))
		edited := o.DeepCopy()
		want := setYAML(t, edited, "{a: x, b: x}", path...)
		expectAdmitted(t, api.Patch(t.Context(), edited, client.MergeFrom(o), client.FieldOwner("ichorctl")))
		expectAdmitted(t, apply(t, api, "apiextensions.crossplane.io/claim", o))
		expectField(t, o, want, path)
	}
}

// expectField compares a field of the stored object.
func expectField(t *testing.T, o *unstructured.Unstructured, want any, path []string) {
	t.Helper()
	if err := api.Get(t.Context(), client.ObjectKeyFromObject(o), o); err != nil {
		t.Fatal(err)
	}
	got, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: -want, +got:\n%s", strings.Join(path, "."), diff)
	}
}

// setYAML sets a field and returns its new value.
func setYAML(t *testing.T, o *unstructured.Unstructured, text string, path ...string) (value any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	if err := unstructured.SetNestedField(o.Object, value, path...); err != nil {
		t.Fatal(err)
	}
	return value
}
