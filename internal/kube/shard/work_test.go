package shard

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestReleaseCluster has a cluster move to another replica while a pass runs over one of its machines, and then a call for the other in the
// background. It is given back once both have ended, and nothing begins meanwhile.
func TestReleaseCluster(t *testing.T) {
	const mine, drain = "shard.alpha.sharding.timebertt.dev/ichor", "drain.alpha.sharding.timebertt.dev/ichor"
	east := &v1alpha1.TalosCluster{ObjectMeta: named("east", map[string]string{mine: "ichor-a", "site": "east"})}
	one, two, other := machine("east-1", "east", nil), machine("east-2", "east", nil), machine("west-1", "west", nil)
	kube := management(t, east, one, two, other, operation("weekly", "east"))
	s, err := Join("ichor", "ichor-a")
	if err != nil {
		t.Fatal(err)
	}
	calling := ""
	var left []string
	s.OnRelease(func(o client.Object) bool {
		left = append(left, o.GetName())
		return o.GetName() != calling
	})

	passes, running, end := 0, make(chan struct{}), make(chan struct{})
	pass := func(o client.Object) reconcile.Result {
		t.Helper()
		got, err := s.Wrap(kube, o, reconcile.Func(func(context.Context, reconcile.Request) (reconcile.Result, error) {
			if passes++; o == one {
				close(running)
				<-end
			}
			return reconcile.Result{}, nil
		})).Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)})
		if err != nil {
			t.Error(err)
		}
		return got
	}
	ended := make(chan struct{})
	go func() { defer close(ended); pass(one) }()
	<-running

	east.Labels[drain] = "true"
	if err := kube.Update(t.Context(), east); err != nil {
		t.Fatal(err)
	}
	holds := func(why string, has bool) {
		t.Helper()
		again := pass(east)
		if err := kube.Get(t.Context(), client.ObjectKeyFromObject(east), east); err != nil {
			t.Fatal(err)
		}
		want, wait := map[string]string{"site": "east"}, time.Duration(0)
		if has {
			want, wait = map[string]string{"site": "east", mine: "ichor-a", drain: "true"}, time.Second
		}
		if diff := cmp.Diff(want, east.Labels); diff != "" || again.RequeueAfter != wait {
			t.Errorf("%s, it is looked at again after %s and has labels -want +got:\n%s", why, again.RequeueAfter, diff)
		}
	}
	holds("while a pass runs", true)
	close(end)
	<-ended
	calling = "east-2"
	holds("while a call runs", true)
	if again := pass(two); again.RequeueAfter != time.Minute {
		t.Errorf("a machine for which a call runs is looked at again after %s", again.RequeueAfter)
	}
	calling, left = "", nil
	holds("when both have ended", false)
	if passes != 1 {
		t.Errorf("%d passes were begun, want the one before", passes)
	}
	slices.Sort(left)
	if diff := cmp.Diff([]string{"east", "east-1", "east-2", "weekly"}, left); diff != "" {
		t.Errorf("what was let go: -want +got:\n%s", diff)
	}
}
