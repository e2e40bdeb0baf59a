package topology

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestEmptyInstallerListsAreComposed(t *testing.T) {
	in, p := &Input{}, Plan{}
	in.Spec.Installer, p.CanComposeCluster = &v1alpha1.Installer{Extensions: &[]string{}, KernelArgs: &[]string{}}, true
	resources, err := Render(in, p)
	if err != nil {
		t.Fatal(err)
	}
	got, _, _ := unstructured.NestedFieldNoCopy(resources[nameCluster].GetResource().AsMap(), "spec", "forProvider", "installer")
	if diff := cmp.Diff(map[string]any{"extensions": []any{}, "kernelArgs": []any{}}, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

// TestEmptyObjectsAreComposed sets each optional object of a composed resource to an empty value. The provider can tell such a value from
// an absent one: for example, an empty restoreFrom selects the latest snapshot, and an absent one starts an empty etcd.
func TestEmptyObjectsAreComposed(t *testing.T) {
	// These fields are invalid if they are empty, or mean the same as when they are absent.
	mayBeDropped := []string{"clusterSelector", "diskSelector", "network", "snapshots"}
	cluster, machine := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	for o, parameters := range map[any]any{cluster: &cluster.Spec.ForProvider, machine: &machine.Spec.ForProvider} {
		visitOptionalObjects(reflect.ValueOf(parameters).Elem(), []string{"spec", "forProvider"}, func(path []string) {
			s, err := structOf(o)
			if err != nil {
				t.Fatal(err)
			}
			_, found, _ := unstructured.NestedFieldNoCopy(s.AsMap(), path...)
			if !found && !slices.ContainsFunc(path, func(name string) bool { return slices.Contains(mayBeDropped, name) }) {
				t.Errorf("%T: an empty %s is not composed", o, strings.Join(path, "."))
			}
		})
	}
}

// visitOptionalObjects calls visit for each nested pointer to a struct, while it points to a zero value.
func visitOptionalObjects(object reflect.Value, path []string, visit func(path []string)) {
	for field, value := range object.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		nested := append(slices.Clone(path), name)
		switch {
		case name == "":
		case value.Kind() == reflect.Struct:
			visitOptionalObjects(value, nested, visit)
		case value.Kind() == reflect.Pointer && field.Type.Elem().Kind() == reflect.Struct:
			value.Set(reflect.New(field.Type.Elem()))
			visit(nested)
			visitOptionalObjects(value.Elem(), nested, visit)
			value.SetZero()
		}
	}
}
