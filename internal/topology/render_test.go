package topology

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestEmptyInstallerListsAreComposed(t *testing.T) {
	m := &v1alpha1.TalosMachine{}
	m.Spec.ForProvider.Installer = &v1alpha1.Installer{Extensions: &[]string{}, KernelArgs: &[]string{}}
	s, err := structOf(m)
	if err != nil {
		t.Fatal(err)
	}
	got := s.GetFields()["spec"].GetStructValue().GetFields()["forProvider"].GetStructValue().AsMap()["installer"]
	if diff := cmp.Diff(map[string]any{"extensions": []any{}, "kernelArgs": []any{}}, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
