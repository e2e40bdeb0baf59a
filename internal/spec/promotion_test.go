package spec

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/versions"
)

// edited returns a follower that has recorded its first spec, and has received a second one.
func edited(t *testing.T, first, second func(*v1alpha1.TalosClusterParameters)) *v1alpha1.TalosCluster {
	t.Helper()
	c := &v1alpha1.TalosCluster{}
	p := &c.Spec.ForProvider
	p.Versions, p.Rollout.After = v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"}, &v1alpha1.Predecessor{Cluster: "a"}
	first(p)
	record, err := json.Marshal(RequestedRelease(c))
	if err != nil {
		t.Fatal(err)
	}
	c.SetAnnotations(map[string]string{v1alpha1.AnnotationRelease: string(record)})
	second(p)
	return c
}

func TestPromotedPatches(t *testing.T) {
	patches := func(text string) func(*v1alpha1.TalosClusterParameters) {
		return func(p *v1alpha1.TalosClusterParameters) {
			p.ConfigPatches = nil
			for word := range strings.FieldsSeq(text) {
				patch := v1alpha1.ClusterConfigPatch{Inline: word}
				if name, key, isShared := strings.Cut(word, "/"); isShared {
					patch = v1alpha1.ClusterConfigPatch{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: name, Key: key}}
				}
				p.ConfigPatches = append(p.ConfigPatches, patch)
			}
		}
	}
	for _, c := range []struct{ first, second, want string }{
		{"a s/x b", "a s/x b c", "a s/x b c"}, {"a s/x b", "a b", "a s/x b"}, {"a", "s/x a", "a"}, {"a s/x b", "s2/x b", "s/x b"},
	} {
		var got []string
		for _, p := range PromotedPatches(edited(t, patches(c.first), patches(c.second)), &v1alpha1.TalosMachine{}) {
			if got = append(got, p.Inline); p.ConfigMapKeyRef != nil {
				got[len(got)-1] = SourceOf(*p.ConfigMapKeyRef)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("after an edit from %q to %q, the patches are %q, want %q", c.first, c.second, got, c.want)
		}
	}
}

func TestNewMachineLacksTheWaitingImage(t *testing.T) {
	image := func(name string) *v1alpha1.Installer {
		if name == "" {
			return nil
		}
		return &v1alpha1.Installer{Image: name}
	}
	for _, tc := range []struct{ first, second, ofMachine, want string }{
		{"a.example/i:v1.13.9-b.1", "a.example/i:v1.14.1-b.1", "", "a.example/i:v1.13.9-b.1"},
		{"", "a.example/i:v1.14.1-b.1", "", "ghcr.io/siderolabs/installer:v1.13.9"},
		{"", "", "a.example/i:v1.14.1", "a.example/i:v1.13.9"},
		{"", "", "a.example/i:v1.14.1-b.1", ""},
	} {
		c := edited(t, func(p *v1alpha1.TalosClusterParameters) { p.Installer = image(tc.first) },
			func(p *v1alpha1.TalosClusterParameters) { p.Installer, p.Versions.Talos = image(tc.second), "v1.14.1" })
		m := &v1alpha1.TalosMachine{}
		m.Spec.ForProvider.Installer = image(tc.ofMachine)
		got, stop := installer.Select(InstallerAt(c, m, "", versions.Step(c)), installer.Running{})
		if (stop != nil) != (tc.want == "") || (stop == nil && got != tc.want) {
			t.Errorf("%+v: got %s, %v", tc, got, stop)
		}
	}
}
