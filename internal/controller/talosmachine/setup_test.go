package talosmachine

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/watch"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
)

// TestPollIntervalIsPerMachine holds that the controller asks after each pass when the next one is due.
func TestPollIntervalIsPerMachine(t *testing.T) {
	b := newBench(t, 3, four[:3], nil)
	b.change("cp-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false })
	if after := b.pass("cp-1").RequeueAfter; after != watch.UnreadyPoll {
		t.Errorf("a machine that a person has yet to approve is looked at again after %s, want %s", after, watch.UnreadyPoll)
	}
}

// TestReconcileOutlastsSurveys checks that a machine whose calls time out cannot keep the status from being updated.
func TestReconcileOutlastsSurveys(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	var allowed time.Duration
	open := b.conn.openCluster
	b.conn.openCluster = func(ctx context.Context, c *v1alpha1.TalosCluster, needsPKI bool) (wiring.Clients, error) {
		deadline, _ := ctx.Deadline()
		allowed = time.Until(deadline)
		return open(ctx, c, needsPKI)
	}
	b.pass(four[0])
	if allowed < 2*time.Minute {
		t.Errorf("a reconcile may take %s, which does not cover two surveys of a slow machine", allowed)
	}
}

// TestWaitingMachineCausesNoWrites: thousands wait for their turn for an hour, and have nothing new to say.
func TestWaitingMachineCausesNoWrites(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1", "w-2"})
	b.needReboot("w-1")
	b.needReboot("w-2")
	b.pass("w-1")
	for range 3 {
		b.pass("w-2")
	}
	b.wantReason("w-2", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.WaitingForTurn)
	m := b.get("w-2")
	for i := range m.Status.Conditions {
		m.Status.Conditions[i].LastTransitionTime = metav1.Unix(1000, 0)
	}
	b.must(b.mgmt.Status().Update(t.Context(), m))
	b.pass("w-2")
	if since := b.condition("w-2", v1alpha1.TypeConfigApplied).LastTransitionTime; since.Unix() != 1000 {
		t.Errorf("it waits for the same, and says that it does since %s", since)
	}
}
