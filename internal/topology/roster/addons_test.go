package roster

import (
	"strings"
	"testing"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// addons parses entries of the form name=source.
func addons(text string) (all []v1alpha1.Addon) {
	for entry := range strings.FieldsSeq(text) {
		name, source, _ := strings.Cut(entry, "=")
		all = append(all, v1alpha1.Addon{Name: name, ConfigMapRef: &v1alpha1.AddonSource{Name: source}})
	}
	return all
}

func TestAddons(t *testing.T) {
	const absent = "absent"
	for name, tc := range map[string]struct {
		class, own, existing string
		isRunning            bool
		want                 string
	}{
		"ClassFirst":      {class: "cni=a flux=b", own: "app=c", existing: absent, want: "cni=a flux=b app=c"},
		"Override":        {class: "cni=a flux=b", own: "app=c cni=d", existing: absent, want: "cni=d flux=b app=c"},
		"LateClass":       {class: "cni=a", own: "app=c", existing: "app=c", want: "cni=a app=c"},
		"NewClassEntry":   {class: "cni=a flux=b", existing: "flux=b", isRunning: true, want: "flux=b"},
		"CorrectedEntry":  {class: "cni=right", existing: "cni=wrong app=c", isRunning: true, want: "cni=right"},
		"ClassIsUnusable": {class: absent, own: "app=d", existing: "cni=a app=c", isRunning: true, want: "cni=a app=d"},
	} {
		t.Run(name, func(t *testing.T) {
			s := topology.TalosTopologySpec{Addons: addons(tc.own), ControlPlanes: topology.ControlPlanes{From: &topology.Source{Class: "a"}}}
			class, existing := &v1alpha1.TalosMachineClass{}, &v1alpha1.TalosCluster{}
			if class.Spec.Addons, existing.Spec.ForProvider.Addons = addons(tc.class), addons(tc.existing); tc.isRunning {
				existing.Status.AtProvider.Versions.Kubernetes = []string{"v1.35.4"} // An imported cluster has no BootstrappedBy.
			}
			if tc.class == absent {
				class = nil
			}
			if tc.existing == absent {
				existing = nil
			}
			var got []string
			for _, a := range Addons(s, class, existing) {
				got = append(got, a.Name+"="+a.ConfigMapRef.Name)
			}
			if strings.Join(got, " ") != tc.want {
				t.Errorf("got %v, want %s", got, tc.want)
			}
		})
	}
}
