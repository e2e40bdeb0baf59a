package talosmachine

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestSnapshotPrecedesIrreversibleReboot: what a reboot may end for good is in a snapshot before it. One is asked for, and nothing reaches the machine until it is
// kept. Others may have the lock meanwhile.
func TestSnapshotPrecedesIrreversibleReboot(t *testing.T) {
	for name, planes := range map[string][]string{"AnotherEtcd": four[:3], "TheOnlyMember": four[:1]} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, planes, nil)
			b.saves = true
			c := b.cluster()
			c.Spec.ForProvider.Rollout.AcceptDowntime = len(planes) == 1
			b.must(b.mgmt.Update(t.Context(), c))
			wanted := "v1.14.1"
			if len(planes) == 1 {
				wanted = newer
			}
			b.declareVersions(wanted, "v1.35.4")
			for range 4 {
				b.pass("cp-1")
			}
			b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.WaitingForSnapshot)
			l := &v1alpha1.TalosOperationList{}
			b.must(b.mgmt.List(t.Context(), l))
			if len(l.Items) != 1 || l.Items[0].Spec.Kind != v1alpha1.OperationSnapshot || len(b.sent()) > 0 || b.lockHolder() != nil {
				t.Fatalf("operations: %+v; lock: %v; sent: %q", l.Items, b.lockHolder(), b.sent())
			}
			c = b.cluster()
			b.must(c.SetLastSnapshot(v1alpha1.SnapshotObservation{Name: "s", TakenAt: metav1.NewTime(b.clock.Now())}))
			b.must(b.mgmt.Update(t.Context(), c))
			b.passUntil("cp-1", func() bool { return b.Machine("cp-1").Talos == wanted })
		})
	}
}
