package topology

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestEmptyInstallerListsAreComposed(t *testing.T) {
	lists := map[string]any{"extensions": []any{}, "kernelArgs": []any{}}
	for name, tc := range map[string]struct {
		status v1alpha1.TalosMachineObservation
		want   any
	}{
		"NewMachine":      {want: lists},
		"CurrentProvider": {status: v1alpha1.TalosMachineObservation{TalosVersion: "v1.13.9", Image: &v1alpha1.ImageObservation{}}, want: lists},
		"EarlierProvider": {status: v1alpha1.TalosMachineObservation{TalosVersion: "v1.13.9"}},
	} {
		m := &v1alpha1.TalosMachine{}
		m.Status.AtProvider = tc.status
		in := &Input{Machines: map[string]*Machine{"cp-1": {Object: m}}}
		in.Spec.Installer = &v1alpha1.Installer{Extensions: &[]string{}, KernelArgs: &[]string{}}
		p := Plan{}
		p.CanComposeCluster = true
		resources, err := Render(in, p)
		if err != nil {
			t.Fatal(err)
		}
		got, _, _ := unstructured.NestedFieldNoCopy(resources[nameCluster].GetResource().AsMap(), "spec", "forProvider", "installer")
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", name, diff)
		}
	}
}
