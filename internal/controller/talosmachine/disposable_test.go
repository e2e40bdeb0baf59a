package talosmachine

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// makeDisposable applies the settings of a machine class with destroysDisk to every machine. The machines stay down after a reset.
func (b *bench) makeDisposable() {
	for _, x := range b.Machines {
		x.MaintenanceAddress = "198.51.100.1" // The TalosMachine does not specify this address.
		b.change(x.Name, func(m *v1alpha1.TalosMachine) {
			m.Spec.ForProvider.Reset.Disposable = true
			m.Spec.ForProvider.Unreachable.Policy = v1alpha1.UnreachableRemoveMember
		})
	}
}

func (b *bench) setNodeReady(name string, status corev1.ConditionStatus) {
	b.t.Helper()
	n := b.node(name)
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}
	_, err := b.Kube.CoreV1().Nodes().UpdateStatus(context.Background(), n, metav1.UpdateOptions{})
	b.must(err)
}

// losses are the ways in which a VM can be lost.
var losses = map[string]func(*fakecluster.Machine){
	"PoweredOff":   func(x *fakecluster.Machine) { x.Unreachable = true },
	"Recreated":    func(x *fakecluster.Machine) { x.LoseDisk(); x.UUID, x.MaintenanceAddress = otherUUID, "" },
	"AddressTaken": func(x *fakecluster.Machine) { x.UUID, x.Nodename = otherUUID, "other" },
}

func TestDisposableRemovalSurvivesCrashes(t *testing.T) {
	for _, victim := range []string{"cp-4", "w-1"} {
		t.Run(victim, func(t *testing.T) {
			sweep{
				victim: victim,
				begin: func(t *testing.T) *bench {
					b := newBench(t, 3, four[:3+strings.Count(victim, "cp")], []string{"w-1"})
					b.makeDisposable()
					b.remove(victim)
					return b
				},
				finish: func(b *bench) { b.walk(victim) },
				check:  func(b *bench) { b.removed(victim) },
			}.run(t)
		})
	}
}

func TestDisposableTeardownSurvivesCrashes(t *testing.T) {
	sweep{
		victim: "cp-1",
		begin: func(t *testing.T) *bench {
			b := newBench(t, 1, four[:2], []string{"w-1"})
			b.makeDisposable()
			b.tearDown()
			return b
		},
		finish: (*bench).walkDown,
	}.run(t)
}

func TestLostDisposableWorkerIsRemoved(t *testing.T) {
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			b.makeDisposable()
			b.pass("w-1")
			lose(b.Machine("w-1"))
			b.setNodeReady("w-1", corev1.ConditionUnknown)
			b.pass("w-1")
			if b.get("w-1").Status.AtProvider.NodeNotReadySince == nil {
				t.Error("nodeNotReadySince is not set")
			}
			b.wantReason("w-1", v1alpha1.TypeRemovable, corev1.ConditionFalse, reasons.NotAllowed)
			if text := b.condition("w-1", v1alpha1.TypeRemovable).Message; strings.Contains(text, "managementPolicies") {
				t.Errorf("Removable suggests orphaning: %s", text)
			}
			b.annotate("w-1", v1alpha1.AnnotationAllowDelete, "true")
			b.pass("w-1")
			b.wantReason("w-1", v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.Removable)
			b.remove("w-1")
			b.walk("w-1")
			if b.node("w-1") != nil || slices.ContainsFunc(b.sent(), func(s string) bool { return strings.HasPrefix(s, "w-1:") }) {
				t.Errorf("want the Node deleted and no call to the address; sent %q", b.sent())
			}
		})
	}
}

func TestUnpinnedDisposableWorkerIsRemoved(t *testing.T) {
	b := newBench(t, 1, four[:1], []string{"w-1"})
	b.makeDisposable()
	b.Machine("w-1").Unreachable = true
	b.change("w-1", func(m *v1alpha1.TalosMachine) {
		m.Annotations = map[string]string{"crossplane.io/external-create-pending": "2026-01-01T00:00:00Z"}
	})
	b.remove("w-1")
	b.pass("w-1")
	b.wantReason("w-1", v1alpha1.TypeRemoval, corev1.ConditionFalse, reasons.NodeUnknown)
	b.must(b.Kube.CoreV1().Nodes().Delete(context.Background(), "w-1", metav1.DeleteOptions{}))
	b.walk("w-1")
}

func TestDisposableMachineIsKeptWithoutClients(t *testing.T) {
	for _, teardown := range []bool{false, true} {
		b := newBench(t, 1, four[:1], []string{"w-1"})
		b.makeDisposable()
		if b.remove("w-1"); teardown {
			b.tearDown()
		}
		b.OpenError = errors.New("the PKI Secret does not exist")
		for range 5 {
			b.pass("w-1")
		}
		if b.get("w-1") == nil || b.isRemoved("w-1") {
			t.Errorf("teardown=%t: the machine was released although it was never queried", teardown)
		}
	}
}

func TestNodeNotReadySince(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	since := func() time.Time {
		b.pass("w-1")
		if at := b.get("w-1").Status.AtProvider.NodeNotReadySince; at != nil {
			return at.Time
		}
		return time.Time{}
	}
	want := func(state string, want time.Time) {
		t.Helper()
		if got := since(); !got.Equal(want) {
			t.Errorf("%s: nodeNotReadySince is %v, want %v", state, got, want)
		}
	}
	want("Ready", time.Time{})
	b.Machine("w-1").Unreachable = true
	want("unreachable with a Ready Node", time.Time{})
	b.setNodeReady("w-1", corev1.ConditionUnknown)
	first := b.clock.Now()
	want("NotReady", first)
	before := b.get("w-1").Status.DeepCopy()
	want("still NotReady", first)
	if after := b.get("w-1"); !reflect.DeepEqual(*before, after.Status) {
		t.Errorf("the status changed: %+v", after.Status)
	}
	b.setNodeReady("w-1", corev1.ConditionTrue)
	want("Ready again", time.Time{})
	b.must(b.Kube.CoreV1().Nodes().Delete(context.Background(), "w-1", metav1.DeleteOptions{}))
	want("missing", b.clock.Now())
	b.OpenError = errors.New("the PKI Secret does not exist")
	want("unknown", time.Time{})
}

func TestNewUnreachableMachineIsPolledBriefly(t *testing.T) {
	b, x := newBlank(t)
	x.Unreachable = true
	b.clock.SetTime(b.get(x.Name).GetCreationTimestamp().Time)
	for _, tc := range []struct{ elapsed, want time.Duration }{{0, recentWait}, {3 * time.Minute, 5 * time.Second}, {7 * time.Minute, 0}} {
		b.clock.Step(tc.elapsed)
		if got := b.pass(x.Name).RequeueAfter; got != tc.want {
			t.Errorf("after another %s: requeued after %s, want %s (zero is the backoff)", tc.elapsed, got, tc.want)
		}
	}
}
