package roster

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

// fill sets every field that is reachable from v to a value that is not zero.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		if t, ok := v.Addr().Interface().(*metav1.Time); ok {
			*t = metav1.Unix(1, 0)
			return
		}
		for _, field := range v.Fields() {
			fill(field)
		}
	case reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), value)
	case reflect.String:
		v.SetString("value")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.SetInt(1)
	}
}

// unset returns the paths of the fields that are zero.
func unset(v reflect.Value, path string) []string {
	switch {
	case v.IsZero():
		return []string{path}
	case v.Kind() == reflect.Pointer:
		return unset(v.Elem(), path)
	case v.Kind() != reflect.Struct, v.Type() == reflect.TypeFor[metav1.Time]():
		return nil
	}
	var paths []string
	for i := range v.NumField() {
		paths = append(paths, unset(v.Field(i), path+"."+v.Type().Field(i).Name)...)
	}
	return paths
}

// TestEveryFieldCanBeSet fails if a field of a TalosCluster or a TalosMachine cannot be set through a topology.
func TestEveryFieldCanBeSet(t *testing.T) {
	spec := topology.TalosTopologySpec{}
	fill(reflect.ValueOf(&spec).Elem())
	got := unset(reflect.ValueOf(Cluster(spec)), "cluster")
	for _, m := range List(spec) {
		got = append(got, unset(reflect.ValueOf(m.Parameters), string(m.Role))...)
	}
	// The composition function refers each machine to the cluster that it composes.
	want := []string{
		"controlplane.ClusterRef", "controlplane.ClusterSelector", "controlplane.WorkerUpdates", "worker.ClusterRef", "worker.ClusterSelector",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("fields that a topology cannot set: -want, +got:\n%s", diff)
	}
}
