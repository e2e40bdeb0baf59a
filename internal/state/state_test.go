package state

import (
	"fmt"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

var start = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

// parse builds a cluster from lines that are separated by semicolons. A line has the name of an object, and its conditions as
// type=reason. Those are False, unless the type ends in a plus sign.
func parse(text string) Cluster {
	c := Cluster{TalosCluster: &v1alpha1.TalosCluster{Name: "prod"}}
	c.SetConditions(xpv2.ReconcileSuccess())
	for line := range strings.SplitSeq(text, ";") {
		words, status := strings.Fields(line), &c.Status.ConditionedStatus
		m := &v1alpha1.TalosMachine{Name: words[0]}
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: c.Name}
		m.Spec.ForProvider.Approved, m.Status.AtProvider.UUID = true, "uuid"
		if strings.HasPrefix(m.Name, "cp-") {
			m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane
		}
		if m.Name != c.Name {
			c.Machines, status = append(c.Machines, m), &m.Status.ConditionedStatus
		}
		for _, word := range words[1:] {
			c.set(m, status, word)
		}
	}
	return c
}

func (c *Cluster) set(m *v1alpha1.TalosMachine, status *xpv2.ConditionedStatus, word string) {
	switch key, value, _ := strings.Cut(word, "="); key {
	case "out":
		m.Spec.ForProvider.OutOfService = true
	case "addon":
		c.Spec.ForProvider.Addons = []v1alpha1.Addon{{Name: value}}
		c.Status.AtProvider.Addons = []v1alpha1.AddonObservation{{Name: value, Since: &metav1.Time{Time: start}}}
	case "node":
		m.Status.AtProvider.Addresses = []string{"192.0.2.1"}
	case "waitsFor":
		m.Status.AtProvider.Config.WaitsFor = value
	case "edited":
		m.Generation = 2
	case "budget":
		m.Status.AtProvider.BlockedDrain = &v1alpha1.BlockedDrain{Blockers: []v1alpha1.DrainBlocker{{Permanent: value == "permanent"}}}
	case "silent":
		c.Status.AtProvider.Etcd.Members = append(c.Status.AtProvider.Etcd.Members, v1alpha1.EtcdMemberObservation{Machine: value})
	case "operated":
		o := &v1alpha1.TalosOperation{Name: "reboot"}
		o.Status.Turns = []v1alpha1.OperationTurn{{Machine: m.Name, Began: metav1.NewTime(start)}}
		c.Operations = append(c.Operations, o)
	default:
		kind, isTrue := strings.CutSuffix(key, "+")
		status.SetConditions(xpv2.Condition{
			Type: xpv2.ConditionType(kind), Status: map[bool]corev1.ConditionStatus{true: "True", false: "False"}[isTrue],
			Reason: xpv2.ConditionReason(value), Message: value, ObservedGeneration: 1, LastTransitionTime: metav1.NewTime(start),
		})
	}
}

func describe(s v1alpha1.Summary) string {
	text := strings.TrimSpace(string(s.State) + " " + s.Activity)
	for _, p := range s.Problems {
		text += ", " + p.Reason
	}
	return text
}

func TestSummarize(t *testing.T) {
	const (
		off       = " Reachable=Unreachable Ready=Unavailable"
		rebooting = off + " ConfigApplied=Rebooting"
		degraded  = "prod EtcdHealthy=Degraded silent=cp-1;"
	)
	for name, tc := range map[string]struct {
		objects string
		// first is the state at once, and later is the state after the duration.
		first string
		after time.Duration
		later string
	}{
		"Idle":           {"w-1 Ready+=Available", "Healthy", time.Hour, "Healthy"},
		"Edited":         {"w-1 Synced+=ReconcileSuccess edited", "Changing Reconciling the latest spec", 0, ""},
		"PowerLoss":      {"w-1" + off + " ConfigApplied=LastKnown", "Degraded, Unreachable", 0, ""},
		"PlannedReboot":  {"w-1" + rebooting, "Changing Updating w-1", rebootLimit, "Degraded, Unreachable"},
		"ReturnsInAPass": {"w-1 waitsFor=ConfigUnknown" + rebooting, "Changing Updating w-1", rebootLimit, "Degraded, Unreachable"},
		"Operation":      {"w-1 operated" + off, "Changing Running operation reboot", rebootLimit, "Degraded Running operation reboot, Unreachable"},
		"VoterReboots":   {degraded + "cp-1" + rebooting, "Changing Updating cp-1", 5 * time.Minute, "Changing Updating cp-1"},
		"OtherVoterFails": {
			degraded + "cp-2" + rebooting, "Changing Updating cp-2, Degraded", unstablePatience, "Degraded Updating cp-2, Degraded",
		},
		"OnlyVoterReboots": {
			"prod Ready=QuorumLost; w-1 Ready=Unavailable; cp-1" + rebooting, "Changing Updating cp-1", 5 * time.Minute, "Changing Updating cp-1",
		},
		"OutOfService":     {degraded + "cp-1 out InService=OutOfService" + off, "Healthy", time.Hour, "Healthy"},
		"NoCNI":            {"w-1 Ready=WaitingForCNI", "Waiting, WaitingForCNI", delayedPatience, "Blocked, WaitingForCNI"},
		"ReadyWithoutNode": {"cp-1 Ready+=Available; w-1 Ready=WaitingForCNI", "Waiting, WaitingForCNI", 0, ""},
		"BrokenCNI":        {"w-1 node Ready+=Available; w-2 Ready=WaitingForCNI", "Waiting, Unavailable", startPatience, "Degraded, Unavailable"},
		"NewAddon":         {"prod addon=cni AddonsReady+=AddonsFinished", "Changing", 0, ""},
		"AddonStarts": {
			"prod addon=cni AddonsReady=AddonInstalling; w-1 Ready=WaitingForCNI", "Changing Installing the add-on cni", delayedPatience,
			"Waiting, AddonInstalling",
		},
		"AddonFails":      {"prod addon=cni AddonsReady=AddonRefused; w-1 Ready=WaitingForCNI", "Blocked, AddonRefused", 0, ""},
		"NotDrainedYet":   {"w-1 out Synced=ReconcileError", "Waiting, ReconcileError", 0, ""},
		"Window":          {"w-1 ConfigApplied=OutsideWindow; w-2 ConfigApplied=WaitingForTurn", "Waiting, OutsideWindow", 99 * time.Hour, "Waiting, OutsideWindow"},
		"Pause":           {"w-1 ConfigApplied=RolloutPaused", "Blocked, RolloutPaused", 0, ""},
		"BudgetRecovers":  {"w-1 ConfigApplied=DrainBlocked budget", "Waiting, DrainBlocked", drainPatience, "Blocked, DrainBlocked"},
		"BudgetTooTight":  {"w-1 ConfigApplied=DrainBlocked budget=permanent", "Blocked, DrainBlocked", 0, ""},
		"RefusedRemoval":  {"cp-1 Removal=QuorumWouldBreak", "Waiting, QuorumWouldBreak", delayedPatience, "Blocked, QuorumWouldBreak"},
		"RemovalAfterAdd": {"cp-1 Removal=BelowDeclaredCount; cp-4 Ready=Booting", "Changing Starting cp-4", 9 * time.Minute, "Changing Starting cp-4"},
		"Prepared": {
			"prod Transitioning+=EvenControlPlaneCount; cp-2 Removal=Prepared", "Changing Removing cp-2", delayedPatience, "Waiting, EvenControlPlaneCount",
		},
		"Deadlock":      {"w-1 ConfigApplied=WaitingForTurn; w-2 ConfigApplied=WaitingForLock", "Changing", queueLimit, "Blocked, Stalled"},
		"StepHangs":     {"w-1 ConfigApplied=Upgrading", "Changing Upgrading w-1", stallLimit, "Blocked, Stalled"},
		"UnknownReason": {"w-1 ConfigApplied=FromANewerRelease", "Blocked, FromANewerRelease", 0, ""},
		"WorstFirst":    {"w-1 ConfigApplied=Reverted; w-2" + off, "Degraded, Unreachable, Reverted", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := parse(tc.objects)
			if c.Status.Summary = c.Summarize(start); describe(c.Status.Summary) != tc.first {
				t.Errorf("got %q, want %q", describe(c.Status.Summary), tc.first)
			}
			if got := describe(c.Summarize(start.Add(tc.after))); tc.after > 0 && got != tc.later {
				t.Errorf("after %s: got %q, want %q", tc.after, got, tc.later)
			}
		})
	}
}

func TestLargeOutageHasASmallStatus(t *testing.T) {
	all := make([]Finding, 5000)
	for i := range all {
		all[i] = Finding{Object: fmt.Sprint("TalosMachine/w-", i), Message: fmt.Sprint("no route to ", i)}.because("Unreachable")
	}
	if got := Summarize(all, v1alpha1.Summary{}, start).Problems; len(got) != maxPerReason || got[maxPerReason-1].Others != 5000-maxPerReason {
		t.Errorf("got %+v", got)
	}
}

func TestForTopology(t *testing.T) {
	for message, want := range map[string]string{
		"Remove spec.forProvider.rollout.paused of the TalosCluster. Then wait": "Remove spec.rollout.paused of the topology. Then wait",
		"Set spec.forProvider.unreachable.policy to RemoveMember":               "Set unreachable.policy to RemoveMember",
	} {
		if got := ForTopology(message); got != want {
			t.Errorf("ForTopology(%q) = %q, want %q", message, got, want)
		}
	}
}

func TestFailedCompositionBlocks(t *testing.T) {
	synced, failed := xpv2.ReconcileSuccess(), xpv2.ReconcileError(fmt.Errorf("no Composition"))
	earlier := xpv2.Condition{Type: topology.TypeSpecObserved, Status: corev1.ConditionTrue, Message: Composed(1)}
	fatal := xpv2.Condition{Type: topology.TypeClaimObserved, Status: corev1.ConditionUnknown, Reason: "FatalError"}
	for kind, all := range map[string][]xpv2.Condition{topology.KindTopology: {failed, earlier}, topology.KindClaim: {synced, fatal}} {
		if got := OfUnsynced(kind, "prod", 2, xpv2.NewConditionedStatus(all...), time.Now()); len(got) != 1 || got[0].Class != reasons.Waiting {
			t.Errorf("%s: got %+v directly after the edit, want one Waiting finding", kind, got)
		}
		got := OfUnsynced(kind, "prod", 2, xpv2.NewConditionedStatus(all...), time.Now().Add(delayedPatience))
		if len(got) != 1 || got[0].Class != reasons.Blocked || got[0].Message == "" {
			t.Errorf("%s: got %+v, want one Blocked finding with a message", kind, got)
		}
	}
}
