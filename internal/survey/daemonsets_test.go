package survey

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestStartingDaemonSets checks which pods may still turn out to work. The machine has booted two minutes or one hour ago.
func TestStartingDaemonSets(t *testing.T) {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) metav1.Time { return metav1.NewTime(now.Add(-d)) }
	running := func(d time.Duration) corev1.ContainerState {
		return corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: ago(d)}}
	}
	waiting := func(reason string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
	}
	exited := func(started time.Duration) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 255, StartedAt: ago(started)}}
	}
	const recently = 2 * time.Minute
	for name, tc := range map[string]struct {
		container                              corev1.ContainerState
		isReady, isNew, isDeleted, isRebooted  bool
		isNodeDown, usesHost, isRejected, want bool
	}{
		"Settled":          {container: running(time.Minute), isReady: true, isNew: true},
		"JustStarted":      {container: running(24 * time.Second), isReady: true, want: true},
		"NotReadyYet":      {container: running(time.Minute), isNew: true, want: true},
		"NeverReady":       {container: running(10 * time.Minute)},
		"Pulling":          {container: waiting("ContainerCreating"), isNew: true, want: true},
		"WithoutCNI":       {container: waiting("ContainerCreating"), isNew: true, isNodeDown: true},
		"TheCNI":           {container: waiting("PodInitializing"), isNew: true, isNodeDown: true, usesHost: true, want: true},
		"Rejected":         {isNew: true, isRejected: true},
		"Crashing":         {container: waiting("CrashLoopBackOff"), isNew: true},
		"KubeletStarts":    {container: waiting("CreateContainerConfigError"), isRebooted: true, want: true},
		"BeingReplaced":    {container: running(10 * time.Minute), isReady: true, isDeleted: true, want: true},
		"StatusOfLastBoot": {container: running(10 * time.Minute), isReady: true, isRebooted: true, want: true},
		"EndedByTheReboot": {container: exited(10 * time.Minute), isRebooted: true, want: true},
		"FailedInTheBoot":  {container: exited(time.Minute), isRebooted: true},
	} {
		t.Run(name, func(t *testing.T) {
			status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionFalse}
			age := map[bool]metav1.Time{true: ago(recently), false: ago(time.Hour)}
			d, n := &appsv1.DaemonSet{UID: "agent"}, &corev1.Node{}
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status[!tc.isNodeDown]}}
			p := corev1.Pod{CreationTimestamp: age[tc.isNew], OwnerReferences: []metav1.OwnerReference{{UID: d.UID, Controller: new(true)}}}
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: status[tc.isReady]}}
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: tc.container}}
			if p.Spec.HostNetwork = tc.usesHost; tc.isRejected {
				p.Status.Phase = corev1.PodFailed
			}
			if tc.isDeleted {
				p.DeletionTimestamp = new(ago(0))
			}
			got, _ := DaemonSetReader{Settle: 30 * time.Second, Now: now}.stateOf(d, n, []corev1.Pod{p}, age[tc.isRebooted].Time)
			if got.IsStarting != tc.want || got.IsBackedOff != (name == "Crashing") {
				t.Errorf("got %+v, want IsStarting %t", got, tc.want)
			}
			d.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
			if got, _ = (DaemonSetReader{Now: now}).stateOf(d, n, []corev1.Pod{p}, now); got.IsBackedOff {
				t.Error("a pod may be restarted although its deletion would update it")
			}
		})
	}
}
