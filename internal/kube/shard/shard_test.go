package shard

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

const label = "shard.example.org/name"

func named(name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "metal", Name: name, Labels: labels}
}

func machine(name, cluster string, labels map[string]string) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{ObjectMeta: named(name, labels)}
	m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: cluster}
	return m
}

func operation(name, cluster string) *v1alpha1.TalosOperation {
	op := &v1alpha1.TalosOperation{ObjectMeta: named(name, nil)}
	op.Spec.ClusterRef.Name = cluster
	return op
}

// management has some objects.
func management(t *testing.T, all ...client.Object) client.Client {
	t.Helper()
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	for _, o := range all {
		if err := kube.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	return kube
}

// seen are the names of the objects that a shard lets through.
func seen(t *testing.T, s Shard, kube client.Client, all []client.Object) []string {
	t.Helper()
	var found []string
	for _, o := range all {
		r := s.Wrap(kube, o, reconcile.Func(func(_ context.Context, r reconcile.Request) (reconcile.Result, error) {
			found = append(found, r.Name)
			return reconcile.Result{}, nil
		}))
		if _, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)}); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// TestWrap: each object is worked on by one replica, and all of a cluster by the same. Whoever has no cluster is somebody's, too.
func TestWrap(t *testing.T) {
	all := []client.Object{
		&v1alpha1.TalosCluster{ObjectMeta: named("east", map[string]string{label: "a"})},
		&v1alpha1.TalosCluster{ObjectMeta: named("west", nil)},
		machine("east-1", "east", nil), machine("west-1", "west", map[string]string{label: "a"}),
		machine("left-1", "gone", map[string]string{label: "a"}), machine("left-2", "gone", nil), operation("weekly", "east"),
	}
	kube := management(t, all...)
	by := func(selector string) []string {
		s, err := Parse(selector)
		if err != nil {
			t.Fatal(err)
		}
		return seen(t, s, kube, all)
	}
	a, rest := by(label+"=a"), by("!"+label)
	if diff := cmp.Diff([]string{"east", "east-1", "left-1", "weekly"}, a); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff([]string{"west", "west-1", "left-2"}, rest); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for selector, want := range map[string]int{label + "=a": 2, "!" + label: 2, "": 4} {
		s, err := Parse(selector)
		if err != nil {
			t.Fatal(err)
		}
		l := &v1alpha1.TalosMachineList{}
		if err := errors.Join(kube.List(t.Context(), l), s.Filter(t.Context(), kube, l)); err != nil || len(l.Items) != want {
			t.Errorf("%q leaves %d machines, want %d; %v", selector, len(l.Items), want, err)
		}
	}
	if whole := by(""); len(whole) != len(all) || len(slices.Concat(a, rest)) != len(all) {
		t.Errorf("one replica sees %q of %d objects, two see %q and %q", whole, len(all), a, rest)
	}
}

// TestRing: a replica works on the clusters that have its name, and the first one that is there on what has no cluster. Nobody works on a
// cluster that nobody has been given, or that is to move.
func TestRing(t *testing.T) {
	of := func(replica string, more ...string) map[string]string {
		labels := map[string]string{"shard.alpha.sharding.timebertt.dev/ichor": replica}
		for _, l := range more {
			labels[l] = "true"
		}
		return labels
	}
	all := []client.Object{
		&v1alpha1.TalosCluster{ObjectMeta: named("east", of("ichor-b"))}, machine("east-1", "east", nil), operation("weekly", "east"),
		&v1alpha1.TalosCluster{ObjectMeta: named("west", of("ichor-c"))}, machine("west-1", "west", of("ichor-b")),
		&v1alpha1.TalosCluster{ObjectMeta: named("new", nil)}, machine("new-1", "new", nil),
		&v1alpha1.TalosCluster{ObjectMeta: named("moves", of("ichor-b", "drain.alpha.sharding.timebertt.dev/another"))},
		machine("left-1", "gone", nil), &v1alpha1.TalosInventory{ObjectMeta: named("racks", nil)},
	}
	kube := management(t, all...)
	for name, holder := range map[string]string{"ichor-a": "shardlease-controller", "ichor-b": "ichor-b", "ichor-c": "ichor-c"} {
		l := &coordinationv1.Lease{ObjectMeta: named(name, map[string]string{"alpha.sharding.timebertt.dev/controllerring": "ichor"})}
		l.Spec.HolderIdentity = &holder
		if err := kube.Create(t.Context(), l); err != nil {
			t.Fatal(err)
		}
	}
	got := map[string][]string{}
	for _, replica := range []string{"ichor-b", "ichor-c"} {
		s, err := Join("ichor", replica)
		if err != nil {
			t.Fatal(err)
		}
		got[replica] = seen(t, s, kube, all)
	}
	want := map[string][]string{"ichor-b": {"east", "east-1", "weekly", "moves", "left-1", "racks"}, "ichor-c": {"west", "west-1"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if _, err := Join("not a ring", "ichor-b"); err == nil {
		t.Error("a ring is joined whose name no label can have")
	}
}

// TestLeaseNameSuffix: replicas with the same Lease would work one at a time.
func TestLeaseNameSuffix(t *testing.T) {
	a, _ := Parse(label + "=a")
	b, _ := Parse(label + "=b")
	all := []string{Shard{}.Suffix(), a.Suffix(), b.Suffix()}
	if all[0] != "" || len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
		t.Errorf("Lease suffixes without a selector and with two selectors: %q", all)
	}
	if _, err := Parse("=a"); err == nil {
		t.Error("a selector without a label is taken")
	}
}
