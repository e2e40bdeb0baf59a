package installation

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/release"
)

func withSpec(t *testing.T, spec string) *unstructured.Unstructured {
	t.Helper()
	u := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte("{apiVersion: a/v1, kind: A, metadata: {name: a}, spec: "+spec+"}"), u); err != nil {
		t.Fatal(err)
	}
	return u
}

func TestMerge(t *testing.T) {
	for name, c := range map[string]struct{ previous, edited, next, want string }{
		"Unedited":     {"{a: 1, b: 1}", "{a: 1, b: 1}", "{a: 2, c: {}}", "{a: 2, c: {}}"},
		"Changed":      {"{a: 1, b: 1}", "{a: 3, b: 1}", "{a: 2, b: 2}", "{a: 3, b: 2}"},
		"Removed":      {"{a: {b: 1, c: 1}, d: {e: 1}}", "{a: {c: 1}}", "{a: {b: 1, c: 2}, d: {e: 1}}", "{a: {c: 2}}"},
		"Added":        {"{a: 1}", "{a: 1, b: {c: 'true'}, d: {}}", "{a: 2}", "{a: 2, b: {c: 'true'}, d: {}}"},
		"Package":      {"{package: 'a:v1'}", "{package: 'a:v2'}", "{package: 'a:v3'}", "{package: 'a:v3'}"},
		"NoRecord":     {"", "{a: 3}", "{a: 2, b: 2}", "{a: 3}"},
		"EmptiedList":  {"{l: [{name: a}]}", "{l: []}", "{l: [{name: a}]}", "{l: []}"},
		"UnnamedItems": {"{l: [{key: a}]}", "{l: [{key: a}, {key: b}]}", "{l: [{key: a}]}", "{l: [{key: a}, {key: b}]}"},
		"NamedItems": {
			"{l: [{name: a, args: [p], limit: 1}]}", "{l: [{name: a, args: [p, q], limit: 1}, {name: b}]}",
			"{l: [{name: a, args: [p], limit: 2}]}", "{l: [{name: a, args: [p, q], limit: 2}, {name: b}]}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			live := withSpec(t, c.edited)
			if c.previous != "" {
				installed, err := merge(withSpec(t, c.previous), withSpec(t, c.previous))
				if err != nil {
					t.Fatal(err)
				}
				live.SetAnnotations(installed.GetAnnotations())
			}
			got, err := merge(withSpec(t, c.next), live)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(withSpec(t, c.want).Object["spec"], got.Object["spec"]); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestMergeKeepsManifests(t *testing.T) {
	stages, err := Options{Packages: release.Placeholders}.stages(DefaultNamespace)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range stages {
		for _, o := range s.objects {
			got, err := merge(o, o)
			if err != nil {
				t.Fatal(err)
			}
			got.SetAnnotations(nil)
			if diff := cmp.Diff(o.Object, got.Object); diff != "" {
				t.Errorf("%s %s: -want +got:\n%s", o.GetKind(), o.GetName(), diff)
			}
		}
	}
}
