package view

import (
	"fmt"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

var testNow = time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)

func TestRemovalProgressUsesUserFacingSteps(t *testing.T) {
	cases := map[string]struct {
		reason string
		role   v1alpha1.MachineRole
		at     *v1alpha1.RemovalObservation
		says   string
		want   string
	}{
		"Step": {reason: "Most often it is a step itself.", at: &v1alpha1.RemovalObservation{Step: "Cordon"}, says: "Cordon", want: "Cordon"},
		"Wait": {
			reason: "A wait belongs to a step.",
			at:     &v1alpha1.RemovalObservation{Step: "WaitingForVolumes"},
			says:   "WaitingForVolumes",
			want:   "Drain",
		},
		"Turn": {
			reason: "Before its turn it is at none.",
			at:     &v1alpha1.RemovalObservation{Step: "WaitingForLock"},
			says:   "WaitingForLock",
			want:   "",
		},
		"Capacity": {reason: "Only the etcd leave waits for capacity.", says: "WaitingForCapacity", want: "LeaveEtcd"},
		"NoTurn":   {reason: "Only the condition was written yet.", says: "DrainBlocked", want: "Drain"},
		"Forward": {
			reason: "Past the point of no return it is not at the beginning.",
			at:     &v1alpha1.RemovalObservation{Step: "MachineUnreachable", Irreversible: true},
			says:   "MachineUnreachable",
			want:   "Reset",
		},
		"Worker": {
			reason: "A worker has no vote to give up.",
			role:   v1alpha1.RoleWorker,
			at:     &v1alpha1.RemovalObservation{Step: "LeaveEtcd"},
			says:   "LeaveEtcd",
			want:   "",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m := &v1alpha1.TalosMachine{DeletionTimestamp: &metav1.Time{Time: testNow}}
			m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane
			if tc.role != "" {
				m.Spec.ForProvider.Role = tc.role
			}
			m.Status.AtProvider.Removal = tc.at
			m.SetConditions(xpv2.Condition{Type: v1alpha1.TypeRemoval, Status: corev1.ConditionFalse, Reason: xpv2.ConditionReason(tc.says)})
			if got := removalOf(m); got == nil || got.Step != tc.want {
				t.Errorf("%s\nremovalOf(...) = %+v, want step %q", tc.reason, got, tc.want)
			}
		})
	}
}

func TestEventsAreFilteredByClusterAndSorted(t *testing.T) {
	event := func(object string, at time.Time) corev1.Event {
		return corev1.Event{
			Namespace:      "metal",
			InvolvedObject: corev1.ObjectReference{Kind: v1alpha1.TalosMachineKind, Name: object}, Reason: "MachineReboot",
			LastTimestamp: metav1.NewTime(at),
		}
	}
	series := event("cp-1", time.Time{}) // As newer clients write it.
	series.EventTime = metav1.NewMicroTime(testNow.Add(-time.Hour))
	series.Series = &corev1.EventSeries{Count: 3, LastObservedTime: metav1.NewMicroTime(testNow)}
	elsewhere := event("cp-1", testNow)
	elsewhere.Namespace = "other"
	machine := v1alpha1.TalosMachine{Namespace: "metal", Name: "cp-1"}
	machine.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: "prod"}
	o := Objects{
		Clusters: []v1alpha1.TalosCluster{{Namespace: "metal", Name: "prod"}},
		Machines: []v1alpha1.TalosMachine{machine},
		Events:   []corev1.Event{event("cp-1", testNow.Add(-time.Minute)), event("cp-9", testNow), elsewhere, series},
	}
	var got []string
	for _, e := range NewFleet(o, testNow).Clusters[0].Events {
		got = append(got, fmt.Sprintf("%s %s %d", e.At.Format(time.TimeOnly), e.Object, e.Count))
	}
	if diff := cmp.Diff([]string{"05:06:07 TalosMachine/cp-1 3", "05:05:07 TalosMachine/cp-1 1"}, got); diff != "" {
		t.Errorf("events: -want, +got:\n%s", diff)
	}
}
