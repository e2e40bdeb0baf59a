package installation

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/internal/release"
)

func TestOnlyUpgradesWaitForEachPackage(t *testing.T) {
	o := Options{Packages: release.Placeholders}
	stages, err := o.stages(DefaultNamespace)
	if err != nil {
		t.Fatal(err)
	}
	in := func(version string) *unstructured.Unstructured {
		return withSpec(t, "{package: 'example.org/a/b:"+version+"'}")
	}
	together := [][]string{{release.Provider, release.Function, release.Configuration}, {"settings"}}
	for name, tc := range map[string]struct {
		installed []*unstructured.Unstructured
		want      [][]string
	}{
		"First":       {want: together},
		"Interrupted": {installed: []*unstructured.Unstructured{in(o.Packages.Version)}, want: together},
		"InterruptedUpgrade": {
			installed: []*unstructured.Unstructured{in("v0.0.1"), in(o.Packages.Version)},
			want:      [][]string{{release.Provider}, {release.Function}, {release.Configuration}, {"settings"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got [][]string
			for _, group := range o.inGroups(stages, tc.installed) {
				var names []string
				for _, s := range group {
					names = append(names, s.name)
				}
				got = append(got, names)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("groups: -want, +got:\n%s", diff)
			}
		})
	}
}
