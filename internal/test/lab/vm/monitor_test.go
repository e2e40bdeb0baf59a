package vm

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

func TestMonitorDetectsEarlyDeletion(t *testing.T) {
	off := lab.Machine{Name: "cp-1", Address: "127.10.0.11"}
	running, reset := off, off
	running.PoweredOn, running.Stage = true, probe.StageRunning
	reset.PoweredOn, reset.Stage = true, probe.StageMaintenance
	pods := func(owner string) []corev1.Pod {
		return []corev1.Pod{{
			Name: "web", OwnerReferences: []metav1.OwnerReference{{Kind: owner, Controller: new(true)}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning},
		}}
	}
	others := []string{"https://127.10.0.12:2380", "https://127.10.0.111:2380"}
	for name, tc := range map[string]struct {
		ending ending
		want   string
	}{
		"Removed":            {ending{machine: reset, peers: map[string][]string{"cp-2": others}, pods: pods("DaemonSet"), needsDrain: true}, ""},
		"NeverStarted":       {ending{}, ""},
		"TalosMachineExists": {ending{hasTalosMachine: true}, "its TalosMachine exists"},
		"OneMemberListsIt": {
			ending{machine: off, peers: map[string][]string{"cp-2": others, "cp-3": {"https://127.10.0.11:2380"}}},
			"etcd on cp-3 lists its member",
		},
		"PodRuns":           {ending{machine: running, pods: pods("ReplicaSet")}, "its pod web is running"},
		"DaemonSetPodRuns":  {ending{machine: running, pods: pods("DaemonSet")}, "its pod web is running"},
		"PodsUnknown":       {ending{machine: running, podsErr: errors.New("refused")}, "cannot list its pods"},
		"ResetWithoutDrain": {ending{machine: reset, pods: pods("ReplicaSet"), needsDrain: true}, "without a drain"},
		"DeadWorker":        {ending{machine: off, pods: pods("ReplicaSet")}, ""},
		"Teardown":          {ending{machine: reset, podsErr: errors.New("refused")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := tc.ending.check()
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("check() = %v, want %q", err, tc.want)
			}
		})
	}
}

func TestMonitorDetectsTooManyVMs(t *testing.T) {
	m := &Monitor{}
	m.SetLimit(3)
	if m.CheckCount(3); m.Err() != nil {
		t.Errorf("3 of 3 VMs: %v", m.Err())
	}
	if m.CheckCount(4); m.Err() == nil {
		t.Error("4 of 3 VMs is not a violation")
	}
}
