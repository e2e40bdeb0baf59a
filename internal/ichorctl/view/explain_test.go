package view

import (
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func condition(t xpv2.ConditionType, s corev1.ConditionStatus, reason xpv2.ConditionReason, message string) xpv2.Condition {
	return xpv2.Condition{Type: t, Status: s, Reason: reason, Message: message}
}

// waits is a machine whose change waits.
func waits(name string, reason xpv2.ConditionReason, message string) v1alpha1.TalosMachine {
	m := v1alpha1.TalosMachine{Name: name}
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{
		ClusterRef: &v1alpha1.ClusterReference{Name: "prod"}, Approved: true, Role: v1alpha1.RoleControlPlane,
	}
	m.SetConditions(condition(v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reason, message))
	return m
}

func blockedBy(blockers ...v1alpha1.DrainBlocker) v1alpha1.TalosMachine {
	m := waits("cp-3", reasons.DrainBlocked, "The wording of this message does not matter")
	m.Status.AtProvider.BlockedDrain = &v1alpha1.BlockedDrain{Node: "cp-3", Blockers: blockers}
	return m
}

func cluster(holder string, conditions ...xpv2.Condition) v1alpha1.TalosCluster {
	c := v1alpha1.TalosCluster{Name: "prod"}
	c.Status.State = v1alpha1.StateChanging
	c.SetConditions(condition(xpv2.TypeReady, corev1.ConditionTrue, "", ""), condition(v1alpha1.TypeEtcdHealthy, corev1.ConditionTrue, "", ""))
	c.SetConditions(conditions...)
	if holder != "" {
		c.Status.AtProvider.Disruption = &v1alpha1.DisruptionObservation{Holder: holder, For: "removal"}
	}
	return c
}

func operation(name string, conditions ...xpv2.Condition) v1alpha1.TalosOperation {
	o := v1alpha1.TalosOperation{Name: name}
	o.Spec.ClusterRef.Name = "prod"
	o.Status.SetConditions(conditions...)
	return o
}

func TestExplain(t *testing.T) {
	paused := cluster("")
	paused.Spec.ForProvider.Rollout.Paused = "no changes before Monday"
	transitioning := cluster("", condition(v1alpha1.TypeTransitioning, corev1.ConditionTrue, reasons.EvenControlPlaneCount, "4 are approved"))
	joins := waits("cp-4", reasons.NeedsReboot, "It joins")
	works := waits("cp-1", reasons.InSync, "")
	works.SetConditions(
		condition(v1alpha1.TypeConfigApplied, corev1.ConditionTrue, reasons.InSync, ""), condition(xpv2.TypeReady, corev1.ConditionTrue, "", ""),
	)
	goes := *works.DeepCopy()
	goes.DeletionTimestamp = &metav1.Time{}
	blank := waits("w-1", reasons.NotApplied, "")
	blank.Spec.ForProvider.Approved = false

	dead, blocked := *works.DeepCopy(), *works.DeepCopy()
	dead.Name, dead.Status.AtProvider.Etcd = "cp-2", &v1alpha1.MachineEtcdObservation{Healthy: "unknown", State: "unknown"}
	dead.SetConditions(condition(xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, "It is unreachable"))
	blocked.Name, blocked.Status.AtProvider.Etcd = "cp-4", &v1alpha1.MachineEtcdObservation{State: v1alpha1.EtcdAbsent, Blocked: true}
	blocked.SetConditions(condition(xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "It has not joined etcd"))

	for name, tc := range map[string]struct {
		reason  string
		objects Objects
		of      string
		// want is a line for each link: dots for its level, the object, its reason, and how its message begins.
		want string
	}{
		"at rest": {
			reason: "What works waits for nothing, and nobody looks further.",
			of:     "TalosMachine/cp-1", objects: Objects{Machines: []v1alpha1.TalosMachine{works}},
			want: "TalosMachine/cp-1  No work is pending",
		},
		"blocked join": {
			reason: "The chain leads through the machine that cannot join to the voter that prevents it.",
			of:     "TalosCluster/prod", objects: Objects{Clusters: []v1alpha1.TalosCluster{transitioning}, Machines: []v1alpha1.TalosMachine{dead, blocked}},
			want: `TalosCluster/prod EvenControlPlaneCount 4 are approved
.TalosMachine/cp-4 Booting It has not joined etcd
..TalosMachine/cp-2 Unavailable It is unreachable`,
		},
		"just deleted": {
			reason: "A machine whose removal has not begun yet is not at rest.",
			of:     "TalosMachine/cp-1", objects: Objects{Machines: []v1alpha1.TalosMachine{goes}},
			want: "TalosMachine/cp-1 NotReconciled",
		},
		"not approved": {
			reason: "A person is what an unapproved machine waits for, whatever else it says.",
			of:     "TalosMachine/w-1", objects: Objects{Machines: []v1alpha1.TalosMachine{blank}},
			want: "TalosMachine/w-1 AwaitingApproval The machine is not configured",
		},
		"the lock, a removal, two pods": {
			reason: "The whole chain down to the budget is what somebody can act on.",
			of:     "TalosOperation/reboot",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{cluster("TalosMachine/cp-3")},
				Machines: []v1alpha1.TalosMachine{blockedBy(
					v1alpha1.DrainBlocker{Namespace: "shop", Pod: "web-0", Budget: "web", Message: "allows 0 disruptions now"},
					v1alpha1.DrainBlocker{Message: "pod a/b is in a namespace that is being deleted"},
				)},
				Operations: []v1alpha1.TalosOperation{operation("reboot", condition(v1alpha1.TypePaused, corev1.ConditionTrue, reasons.LockHeld, "The lock is held"))},
			},
			want: `TalosOperation/reboot LockHeld The lock is held
.TalosMachine/cp-3 DrainBlocked The drain of Node "cp-3" is blocked
..Pod/shop/web-0
...PodDisruptionBudget/shop/web  This budget protects the pod
..  pod a/b is in a namespace`,
		},
		"a cycle": {
			reason: "What is said at different times may go round in a circle. The chain ends there, and says so.",
			of:     "TalosMachine/cp-1",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{cluster("TalosMachine/cp-2")},
				Machines: []v1alpha1.TalosMachine{
					waits("cp-1", reasons.WaitingForLock, "The lock is held"), waits("cp-2", reasons.WaitingForLock, "The lock is held"),
				},
			},
			want: `TalosMachine/cp-1 WaitingForLock The lock is held
.TalosMachine/cp-2 WaitingForLock The lock is held
..TalosMachine/cp-2  This object is already listed above`,
		},
		"a holder that is gone": {
			reason: "The lock may be held for what is deleted, or for what this person may not see.",
			of:     "TalosMachine/cp-1",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{cluster("TalosOperation/old")},
				Machines: []v1alpha1.TalosMachine{waits("cp-1", reasons.WaitingForLock, "The lock is held")},
			},
			want: `TalosMachine/cp-1 WaitingForLock The lock is held
.TalosOperation/old  The object no longer exists`,
		},
		"a stranger": {
			reason: "Others may take the Lease, too.",
			of:     "TalosMachine/cp-1",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{cluster("Job/backup")},
				Machines: []v1alpha1.TalosMachine{waits("cp-1", reasons.WaitingForLock, "The lock is held")},
			},
			want: `TalosMachine/cp-1 WaitingForLock The lock is held
.Job/backup  The provider does not manage this object`,
		},
		"its cluster is not to be seen": {
			reason: "Whoever may only see machines is told what the machine says.",
			of:     "TalosMachine/cp-1", objects: Objects{Machines: []v1alpha1.TalosMachine{waits("cp-1", reasons.WaitingForLock, "The lock is held")}},
			want: `TalosMachine/cp-1 WaitingForLock The lock is held`,
		},
		"the turn of another": {
			reason: "A machine names the one that goes first at the beginning of its message.",
			of:     "TalosMachine/cp-2",
			objects: Objects{Machines: []v1alpha1.TalosMachine{
				waits("cp-1", reasons.Reverted, "It did not start"), waits("cp-2", reasons.WaitingForTurn, "cp-1 did not work with v1.14.0"),
			}},
			want: `TalosMachine/cp-2 WaitingForTurn cp-1 did not work
.TalosMachine/cp-1 Reverted It did not start`,
		},
		"a pause": {
			reason: "The cluster says why it is paused, whatever else goes on in it.",
			of:     "TalosMachine/cp-1",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{paused},
				Machines: []v1alpha1.TalosMachine{waits("cp-1", reasons.RolloutPaused, "Paused")},
			},
			want: `TalosMachine/cp-1 RolloutPaused Paused
.TalosCluster/prod RolloutPaused Disruptions are paused: no changes before Monday. To resume them, run: ichorctl resume prod`,
		},
		"an even number": {
			reason: "The control plane that comes or goes is what makes the number even.",
			of:     "TalosOperation/reboot",
			objects: Objects{
				Clusters: []v1alpha1.TalosCluster{transitioning}, Machines: []v1alpha1.TalosMachine{works, joins},
				Operations: []v1alpha1.TalosOperation{
					operation("reboot", condition(v1alpha1.TypePaused, corev1.ConditionTrue, reasons.ClusterTransitioning, "Parked")),
				},
			},
			want: `TalosOperation/reboot ClusterTransitioning Parked
.TalosCluster/prod EvenControlPlaneCount 4 are approved
..TalosMachine/cp-4 NeedsReboot It joins`,
		},
		"another operation": {
			reason: "One operation goes on at a time.",
			of:     "TalosOperation/b",
			objects: Objects{Operations: []v1alpha1.TalosOperation{
				operation("a", condition(v1alpha1.TypePaused, corev1.ConditionTrue, reasons.PausedByUser, "Resume it")),
				operation("b", condition(v1alpha1.TypePlanned, corev1.ConditionFalse, reasons.OperationUnfinished, "TalosOperation a (Reboot) is not finished")),
			}},
			want: `TalosOperation/b OperationUnfinished TalosOperation a
.TalosOperation/a PausedByUser Resume it`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			wants := strings.Split(tc.want, "\n")
			for i, l := range Explain(tc.objects, "", tc.of, time.Time{}) {
				line := strings.TrimRight(strings.Repeat(".", l.Level)+l.Object+" "+l.Reason+" "+l.Message, " ")
				if i < len(wants) && strings.HasPrefix(line, wants[i]) {
					line = wants[i]
				}
				got = append(got, line)
			}
			if diff := cmp.Diff(wants, got); diff != "" {
				t.Errorf("%s\n(-want +got):\n%s", tc.reason, diff)
			}
		})
	}
}

func TestBlockedOperationNamesCancelCommand(t *testing.T) {
	const message = "cp-1 has no previous version. Set spec.cancel of this operation to true"
	const want = message + ". To set spec.cancel, run: ichorctl operation cancel undo"
	o, c := operation("undo", condition(v1alpha1.TypePlanned, corev1.ConditionFalse, "NoPreviousVersion", message)), cluster("")
	if got := Summarize(&o, time.Time{}).Message; got != want {
		t.Errorf("Summarize(...).Message = %q, want %q", got, want)
	}
	objects := Objects{Clusters: []v1alpha1.TalosCluster{c}, Operations: []v1alpha1.TalosOperation{o}}
	kit.PublishStates(objects.Clusters, nil, objects.Operations)
	if got := NewFleet(objects, kit.FakeClock().Now()).Clusters[0].Problems; len(got) != 1 || got[0].Message != want {
		t.Errorf("the problems are %v, want the message %q", got, want)
	}
}
