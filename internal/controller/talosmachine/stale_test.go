package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/talos"
)

// TestCacheLagsBehindUserEdit has a person change their mind between any two passes, in a way that forbids what was asked for, and the
// cache of the process not see it yet. What cannot be taken back must not be sent any more.
func TestCacheLagsBehindUserEdit(t *testing.T) {
	blank := func(t *testing.T) *bench { b, _ := newBlank(t); return b }
	cases := map[string]struct {
		reason string
		begin  func(t *testing.T) *bench
		name   string
		change func(b *bench)
		op     string
	}{
		"Unapproved": {
			reason: "A machine whose approval was taken back gets no configuration.",
			begin:  blank, name: "w-1", op: "ApplyConfig(1)",
			change: func(b *bench) {
				b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false })
			},
		},
		"MachineDeleted": {
			reason: "A machine whose object was deleted gets no configuration.",
			begin:  blank, name: "w-1", op: "ApplyConfig(1)",
			change: func(b *bench) { b.must(b.mgmt.Delete(context.Background(), b.get("w-1"))) },
		},
		"ClusterDeleted": {
			reason: "A machine whose cluster was deleted gets no configuration.",
			begin:  blank, name: "w-1", op: "ApplyConfig(1)",
			change: func(b *bench) { b.must(b.mgmt.Delete(context.Background(), b.cluster())) },
		},
		"CountRaised": {
			reason: "A control plane that is declared to be needed does not leave.",
			begin: func(t *testing.T) *bench {
				b := newBench(t, 1, four[:3], nil)
				b.remove("cp-3")
				return b
			},
			name: "cp-3", op: "LeaveEtcd",
			change: func(b *bench) {
				c := b.cluster()
				c.Spec.ForProvider.ControlPlane.Count = 3
				b.must(b.mgmt.Update(context.Background(), c))
			},
		},
		"CalledOff": {
			reason: "A control plane that is to be left alone after all does not leave.",
			begin: func(t *testing.T) *bench {
				b := newBench(t, 1, four[:3], nil)
				b.remove("cp-3")
				return b
			},
			name: "cp-3", op: "LeaveEtcd",
			change: func(b *bench) {
				b.change("cp-3", func(m *v1alpha1.TalosMachine) {
					m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve, xpv2.ManagementActionUpdate})
				})
			},
		},
		"ControlPlaneJoins": {
			reason: "Nothing is rebooted while the number of control planes is even.",
			begin: func(t *testing.T) *bench {
				b := newConfigured(t, four[:3], nil)
				b.needReboot("cp-2")
				return b
			},
			name: "cp-2", op: "Reboot",
			change: func(b *bench) {
				x := b.Join("cp-4", true)
				b.declare(x, v1alpha1.RoleControlPlane)
				x.Active = b.rendered("cp-4")
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			sent := func(b *bench) bool { return count(b.sent(), tc.op) > 0 }
			for n, done := 0, false; !done; n++ {
				t.Run(fmt.Sprintf("AfterPass%d", n), func(t *testing.T) {
					b := tc.begin(t)
					for range n {
						b.pass(tc.name)
					}
					if done = sent(b) || n > maxPasses; done {
						if n == 0 || n > maxPasses {
							t.Fatalf("%s is sent after %d passes", tc.op, n)
						}
						return
					}
					b.before, b.behind = b.history.Writes(), true
					tc.change(b)
					b.forget()
					b.start()
					for range 4 {
						b.pass(tc.name)
					}
					if sent(b) {
						t.Errorf("\n%s\nsent: %q", tc.reason, slices.Clone(b.sent()))
					}
				})
			}
		})
	}
}

// cluster reads the TalosCluster.
func (b *bench) cluster() *v1alpha1.TalosCluster {
	b.t.Helper()
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	return c
}

// TestCachedStateLagsBehindUserEdit: an edit wakes a worker at once, and the overview that its status is made from is older. Its next poll may be
// half an hour away.
func TestCachedStateLagsBehindUserEdit(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	removable := func() xpv2.ConditionReason { return b.get("w-1").GetCondition(v1alpha1.TypeRemovable).Reason }
	justBefore := func() {
		_, err := b.survey.Cache().Cluster(t.Context(), cluster, 0)
		b.must(err)
	}
	b.passUntil("w-1", func() bool { return removable() == reasons.NotAllowed })

	justBefore()
	b.annotate("w-1", v1alpha1.AnnotationAllowDelete, "true")
	if next := b.pass("w-1").RequeueAfter; removable() != reasons.Removable || next <= requeue.Interval {
		t.Errorf("after the delete was allowed Removable says %s, and the next pass is in %s", removable(), next)
	}

	justBefore()
	c := b.cluster()
	c.Spec.ForProvider.Rollout.Paused, c.Generation = "audit", c.Generation+1
	b.must(b.mgmt.Update(t.Context(), c))
	if next := b.pass("w-1").RequeueAfter; next > requeue.Interval {
		t.Errorf("after a pause Removable says %s for %s", removable(), next)
	}
	if next := b.pass("w-1").RequeueAfter; removable() != reasons.RolloutPaused || next <= requeue.Interval {
		t.Errorf("a pass later Removable says %s, and the next pass is in %s", removable(), next)
	}
}

// TestCachedStateLagsBehindAdoption: a worker that runs already is declared a moment after the overview was made. If it is not noted at once as
// a member, it counts as new once it is wiped, and is installed again without anybody being asked.
func TestCachedStateLagsBehindAdoption(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	x := b.Join("w-1", false)
	_, err := b.survey.Cache().Cluster(t.Context(), cluster, 0)
	b.must(err)
	b.declare(x, v1alpha1.RoleWorker)
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.SetAnnotations(nil) })
	x.Active = b.rendered("w-1")
	x.Persistent = x.Active

	next := b.pass("w-1").RequeueAfter
	if joined := b.get("w-1").GetAnnotations()[v1alpha1.AnnotationJoined]; joined != x.UUID || next > requeue.Interval {
		t.Errorf("after the first pass it has joined as %q, and the next pass is in %s", joined, next)
	}
	next = b.pass("w-1").RequeueAfter
	m := b.get("w-1")
	if why := m.GetCondition(v1alpha1.TypeRemovable).Reason; why != reasons.NotAllowed || m.Status.AtProvider.NodeName != "w-1" {
		t.Errorf("a pass later Removable says %q, and its Node is %q", why, m.Status.AtProvider.NodeName)
	}
	if next <= requeue.Interval {
		t.Errorf("it does not come to rest: the next pass is in %s", next)
	}
}

// TestCachedStateLagsBehindUUIDPin: the pass that adopts a worker pins its UUID, which wakes the next one at once.
func TestCachedStateLagsBehindUUIDPin(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	pinned := b.get("w-1").GetAnnotations()
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.SetAnnotations(nil) })
	_, err := b.survey.Cache().Cluster(t.Context(), cluster, 0)
	b.must(err)
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.SetAnnotations(pinned) })
	next, m := b.pass("w-1").RequeueAfter, b.get("w-1")
	if c := m.GetCondition(v1alpha1.TypeRemovable); c.Reason != reasons.NotAllowed {
		t.Errorf("Removable says %s: %s", c.Reason, c.Message)
	}
	if next > requeue.Interval {
		t.Errorf("its Node cannot be found without the UUID, and is looked for again in %s", next)
	}
}

// TestWorkerWithUnreadableNodeIsNotIdle: a worker whose Node cannot be read looks again with the next poll, and rests once it could.
func TestWorkerWithUnreadableNodeIsNotIdle(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	m, w := b.get("w-1"), b.conn.watches.Machines
	go func() { _ = w.Start(t.Context()) }()
	b.soon("the machine is watched", func() bool {
		w.Ensure(m, 0, func(context.Context, string, func(talos.StateDigest), func(error)) {})
		return w.Has(m.GetUID())
	})
	longest := func() (d time.Duration) {
		for range 10 { // Its poll at rest may be just ahead.
			b.pass("w-1")
			d = max(d, w.PollInterval(b.get("w-1"), time.Minute))
		}
		return d
	}
	b.KubeErr = errors.New("connection refused")
	if d := longest(); d > 2*time.Minute {
		t.Errorf("without its Node it is looked at again after %s", d)
	}
	b.KubeErr = nil
	if d := longest(); d <= 2*time.Minute {
		t.Errorf("with its Node it is looked at again after %s", d)
	}
}

var cluster = types.NamespacedName{Namespace: namespace, Name: clusterName}

// TestCachedStateUsesWatchedNodes: an overview that lists the Nodes again costs as much as all of them, each minute.
func TestCachedStateUsesWatchedNodes(t *testing.T) {
	b := newBench(t, 3, four[:3], nil)
	w := b.conn.watches.Nodes
	go func() { _ = w.Start(t.Context()) }()
	b.soon("the Nodes are known", func() bool { w.Ensure(cluster, b.Kube); return w.Of(cluster) != nil })
	b.survey.Cache().UseNodes(w.Of)
	b.Kube.ClearActions()
	if _, err := b.survey.Cache().Cluster(t.Context(), cluster, 0); err != nil {
		t.Fatal(err)
	}
	looks := 0
	for _, a := range b.Kube.Actions() {
		if l, ok := a.(clienttesting.ListActionImpl); ok && l.Matches("list", "nodes") {
			if looks++; l.ListOptions.Limit != 1 {
				t.Errorf("all Nodes were listed, though they are watched: %+v", l)
			}
		}
	}
	if looks == 0 {
		t.Error("nobody asked whether the API answers")
	}
}
