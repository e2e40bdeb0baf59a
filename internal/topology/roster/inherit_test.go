package roster

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestExtensionsAndVariablesAddUp(t *testing.T) {
	with := func(extensions ...string) *v1alpha1.Installer { return &v1alpha1.Installer{Extensions: &extensions} }
	pool, own := topology.Pool{Name: "pool"}, topology.Machine{Name: "own"}
	pool.Installer, pool.Vars = with("pool", "both"), map[string]string{"a": "pool", "b": "pool"}
	own.Installer, own.Vars = with("machine", "both"), map[string]string{"b": "machine"}
	pool.Machines = []topology.Machine{own, {Name: "plain"}}
	s := topology.TalosTopologySpec{Installer: with("cluster"), Pools: []topology.Pool{pool}}

	var got []any
	for _, m := range List(s) {
		got = append(got, Cluster(s).Installer.Merge(m.Parameters.Installer), m.Parameters.Vars)
	}
	want := []any{
		with("both", "cluster", "machine", "pool"), map[string]string{"a": "pool", "b": "machine"},
		with("both", "cluster", "pool"), map[string]string{"a": "pool", "b": "pool"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
