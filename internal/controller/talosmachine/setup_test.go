package talosmachine

import (
	"context"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestPollInterval: a machine on its way is looked at soon, since a person watches, and those of a large fleet that are up are not
// all asked at once.
func TestPollInterval(t *testing.T) {
	mg, pollInterval := workerAt("192.0.2.9"), newMachineWatches(clock.RealClock{}).pollInterval
	for poll, want := range map[time.Duration]time.Duration{time.Hour: 15 * time.Second, time.Second: time.Second} {
		if got := pollInterval(mg, poll); got != want {
			t.Errorf("one that is not ready is looked at again after %s of %s, want %s", got, poll, want)
		}
	}
	mg.SetConditions(xpv2.Available())
	seen := map[bool]int{}
	for range 1000 {
		got := pollInterval(mg, time.Hour)
		if got < 54*time.Minute || got > 66*time.Minute {
			t.Fatalf("one that is ready is looked at again after %s of an hour", got)
		}
		seen[got < time.Hour]++
	}
	if seen[true] < 300 || seen[false] < 300 {
		t.Errorf("of 1000 looks %d came early and %d late: they come together", seen[true], seen[false])
	}
}

// TestMachinesAreNotPolledAtOnePace holds that the controller asks after each pass when the next one is due.
func TestMachinesAreNotPolledAtOnePace(t *testing.T) {
	b := newBench(t, 3, four[:3], nil)
	b.change("cp-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false })
	if after := b.pass("cp-1").RequeueAfter; after != unreadyPoll {
		t.Errorf("a machine that a person has yet to approve is looked at again after %s, want %s", after, unreadyPoll)
	}
}

// TestReconcileOutlastsSurveys checks that a machine whose calls time out cannot keep the status from being updated.
func TestReconcileOutlastsSurveys(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	var allowed time.Duration
	open := b.conn.knock
	b.conn.knock = func(ctx context.Context, c *v1alpha1.TalosCluster, needsPKI bool) (Clients, error) {
		deadline, _ := ctx.Deadline()
		allowed = time.Until(deadline)
		return open(ctx, c, needsPKI)
	}
	b.pass(four[0])
	if allowed < 2*time.Minute {
		t.Errorf("a reconcile may take %s, which does not cover two surveys of a slow machine", allowed)
	}
}

// TestWhoWaitsIsNotWritten: thousands wait for their turn for an hour, and have nothing new to say.
func TestWhoWaitsIsNotWritten(t *testing.T) {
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
