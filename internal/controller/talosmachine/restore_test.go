package talosmachine

import (
	"context"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// restore loses the management cluster, and has its machines back as a backup gives them: with their annotations and finalizers,
// another UID, no status, and nobody who deletes them. The Lease of the lock is still the one of before.
func (b *bench) restore() {
	b.t.Helper()
	ctx, list := context.Background(), &v1alpha1.TalosMachineList{}
	b.must(b.mgmt.List(ctx, list))
	b.life = "restored-"
	for i := range list.Items {
		m := &list.Items[i]
		saved := &v1alpha1.TalosMachine{Spec: *m.Spec.DeepCopy(),
			Namespace:   m.GetNamespace(),
			Name:        m.GetName(),
			UID:         types.UID(b.life + m.GetName()),
			Annotations: m.GetAnnotations(),
			Finalizers:  m.GetFinalizers()}
		m.SetFinalizers(nil)
		b.must(b.mgmt.Update(ctx, m))
		if b.get(m.GetName()) != nil { // One that was being deleted went with its finalizer.
			b.must(b.mgmt.Delete(ctx, m))
		}
		b.must(b.mgmt.Create(ctx, saved))
	}
	b.start()
}

// TestRemovalIsResumedAfterARestore checks that an irreversible removal is completed from its record.
func TestRemovalIsResumedAfterARestore(t *testing.T) {
	for victim, stages := range map[string]map[string]func(b *bench) bool{
		"cp-4": {
			"Left":  func(b *bench) bool { return count(b.sent(), "LeaveEtcd") > 0 },
			"Reset": func(b *bench) bool { return count(b.sent(), "Reset") > 0 },
		},
		"w-1": {
			"Reset": func(b *bench) bool { return count(b.sent(), "Reset") > 0 },
		},
	} {
		for name, is := range stages {
			t.Run(victim+name, func(t *testing.T) {
				b := newBench(t, 3, four, nil)
				if victim == "w-1" {
					b = newBench(t, 3, four[:3], []string{"w-1"})
				}
				b.remove(victim)
				b.passUntil(victim, func() bool { return is(b) })
				b.restore()
				b.pass(victim)
				b.wantReason(victim, "Ready", corev1.ConditionFalse, reasons.RemovalResumed)
				b.passUntil(victim, func() bool { return b.isRemoved(victim) && b.lockHolder() == nil })
				b.removed(victim)
				b.must(b.mgmt.Delete(context.Background(), b.get(victim)))
				b.pass(victim)
				if b.get(victim) != nil {
					t.Errorf("the object of a machine that was removed does not go: %+v", b.get(victim).Status.Conditions)
				}
			})
		}
	}
}

// TestRemovalIsCanceledAfterRestore checks that a removal is undone before its point of no return, because no deletion requests it.
func TestRemovalIsCanceledAfterRestore(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	b.annotate("w-1", v1alpha1.AnnotationHoldPrefix+"me", "thinking")
	b.remove("w-1")
	b.passUntil("w-1", func() bool { return b.node("w-1").Spec.Unschedulable })
	b.restore()
	b.passUntil("w-1", func() bool {
		return b.get("w-1").GetAnnotations()[v1alpha1.AnnotationRemovalRecord] == "" && !b.node("w-1").Spec.Unschedulable
	})
	b.pass("w-1")
	b.wantReason("w-1", "Ready", corev1.ConditionTrue, "Available")
}

// TestRebootIsFinishedAfterARestore: a Node that was cordoned for a reboot is not left so.
func TestRebootIsFinishedAfterARestore(t *testing.T) {
	for name, is := range map[string]func(b *bench) bool{
		"Cordoned": func(b *bench) bool { return slices.Contains(b.cordoned(), "cp-2") },
		"Rebooted": func(b *bench) bool { return count(b.sent(), "Reboot") > 0 },
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:3], nil)
			b.needReboot("cp-2")
			b.passUntil("cp-2", func() bool { return is(b) })
			b.restore()
			b.inSync("cp-2")
			if n := count(b.sent(), "Reboot"); n != 1 {
				t.Errorf("the machine was rebooted %d times", n)
			}
		})
	}
}
