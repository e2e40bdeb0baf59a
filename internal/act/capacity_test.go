package act

import (
	"context"
	"fmt"
	"testing"
)

func TestCapacity(t *testing.T) {
	b := NewBackground()
	t.Cleanup(b.Stop)
	// The cases share the Background, so each one also shows that the earlier ones have left its capacity unused.
	for i, tc := range []struct {
		pool                       Pool
		namespaces, clusters, want int
	}{
		{Snapshots, 1, 1, 1}, {Snapshots, 1, 50, 4}, {Snapshots, 50, 1, 11},
		{Pulls, 1, 1, 24}, {Pulls, 50, 1, 8},
		{Steps, 1, 1, 48}, {Steps, 50, 1, 16},
		{Restores, 1, 50, 2}, {Restores, 50, 1, 6}, {Recoveries, 1, 1, 8},
	} {
		started := 0
		for n := range 100 {
			o := Owner{Pool: tc.pool, Namespace: fmt.Sprint(i, "-", n%tc.namespaces), Cluster: fmt.Sprint(n % tc.clusters)}
			if b.Go(o, fmt.Sprint(i, "-", n), Call{With: "test"}, func(ctx context.Context) error { <-ctx.Done(); return nil }) {
				started++
			}
		}
		if started != tc.want {
			t.Errorf("%+v: %d calls started", tc, started)
		}
	}
}

func TestCancelOperationReleasesCapacity(t *testing.T) {
	b, owner := NewBackground(), Owner{Pool: Snapshots, Namespace: "metal", Cluster: "prod", Operation: "nightly"}
	t.Cleanup(b.Stop)
	b.Go(owner, "a", Call{With: "test"}, func(ctx context.Context) error { <-ctx.Done(); return nil })
	b.CancelOperation("metal", "nightly")
	if b.calls.Wait(); b.IsFull(owner) {
		t.Error("the canceled call still uses its capacity")
	}
}
