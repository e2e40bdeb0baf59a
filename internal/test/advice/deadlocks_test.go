package advice

import (
	"bytes"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// TestDeadWorkerPassesBlockedDrain covers a drain that may be waiting for a pod on the dead worker.
func TestDeadWorkerPassesBlockedDrain(t *testing.T) {
	for _, drained := range []string{"w-1", "cp-1"} {
		t.Run(drained, func(t *testing.T) {
			t.Parallel()
			w, dead := newWorld(t), cluster+"-w-2"
			composing(1, func(s *topologyv1.TalosTopologySpec) {
				s.Pools[0].Machines = append(s.Pools[0].Machines, w.listed("w-2"))
			}, "cp-1")(w)
			if w.await("w-2 has joined", ready(dead)); drained == "cp-1" {
				w.listControlPlane("cp-2")
			}
			w.blockDrain(cluster + "-" + drained)
			w.removals(drained)
			w.await("the drain is blocked", removalIs(cluster+"-"+drained, reasons.DrainBlocked))
			w.losePower(w.box("w-2"))
			w.topology.Spec.Pools[0].Machines[1].Unreachable = removeMember
			w.removals(drained, "w-2")
			w.await("w-2 has left the cluster", removalIs(dead, reasons.DiskNotWiped))
			w.deletePod("bare")
			w.await("the drained machine is removed", gone(cluster+"-"+drained))
		})
	}
}

// withExpiredEtcd adds a control plane whose etcd service has stopped trying to join.
func withExpiredEtcd(w *world, name string) {
	w.listControlPlane(name)
	w.box(name).StuckIn = booting
	w.await(name+" has its configuration", func(w *world) bool { return w.box(name).Stage == booting })
	w.wait(2)
	w.box(name).StuckIn, w.box(name).Etcd = "", talos.Service{State: "Failed", Says: "context deadline exceeded"}
}

func TestExpiredEtcdIsRestarted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(3, unchanged, three...)(w)
	withExpiredEtcd(w, "cp-4")
	w.removals("cp-1")
	boots := w.box("cp-4").Boots + 1
	w.await("cp-4 reboots", func(w *world) bool { return w.box("cp-4").Boots == boots })
	w.box("cp-4").Etcd.State = "Failed"
	if w.wait(8); w.box("cp-4").Boots > boots {
		t.Fatal("cp-4 was rebooted again right after an early failure")
	}
	w.clock.Step(30 * time.Minute)
	w.await("cp-1 is replaced", func(w *world) bool { return gone(cluster+"-cp-1")(w) && healthyVoters(3)(w) })
}

func TestAbandonedLearnerIsRemoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(3, unchanged, three...)(w)
	w.listControlPlane("cp-4")
	w.box("cp-4").StuckIn = booting
	w.await("cp-4 has its configuration", func(w *world) bool { return w.box("cp-4").Stage == booting })
	learner := w.AddLearner("", w.box("cp-4").Address)
	w.box("cp-4").StuckIn = ""
	w.removals("cp-1")
	w.wait(32)
	if _, isListed := w.Members[learner]; !isListed {
		t.Fatal("the learner was removed while it could still start")
	}
	w.await("cp-1 is replaced", func(w *world) bool { return gone(cluster+"-cp-1")(w) && healthyVoters(3)(w) })
}

func TestNewHostnameReplacesTheNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(s *topologyv1.TalosTopologySpec) { s.Pools[0].Machines[0].Hostname = "renamed" }, "cp-1")(w)
	w.await("only the new Node remains", func(w *world) bool {
		return w.Node(poolWorker) == nil && w.Node("renamed") != nil && applied(poolWorker)(w)
	})
	if b := w.box("w-1"); b.IsTrying() || !bytes.Contains(b.Persistent, []byte("renamed")) {
		t.Error("the hostname is not permanent")
	}
}

func TestRevertedHostnameLeavesNoNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, unchanged, "cp-1")(w)
	w.box("w-1").HardwareAddresses = []string{"02:00:00:00:00:01"}
	w.topology.Spec.Pools[0].Machines[0].Hostname = "renamed"
	w.await("the new Node is registered", func(w *world) bool { return w.Node("renamed") != nil })
	w.nodeReady("renamed", corev1.ConditionFalse)
	w.await("only the old Node remains", func(w *world) bool {
		return w.Node("renamed") == nil && !w.isCordoned(poolWorker) && strings.Contains(configOf(poolWorker)(w), "reverted")
	})
}

// TestCorrectionWithAReboot drains a control plane for several reconciles while the removal of another one waits for the correction.
func TestCorrectionWithAReboot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	withHolder(w, three...)
	broken := w.box("cp-2")
	broken.Pods = []talos.StaticPod{{Name: "kube-apiserver", Version: "2"}}
	w.removals("cp-1")
	w.await("the removal waits", removalIs(cluster+"-cp-1", reasons.WaitingForAPIServer))
	w.blockDrain(cluster + "-cp-2")
	m := &w.topology.Spec.ControlPlanes.Machines[1]
	m.ConfigPatches = append(m.ConfigPatches, v1alpha1.ConfigPatch{Inline: "machine: {env: {A: b}}"})
	w.await("cp-2 is cordoned", func(w *world) bool { return w.isCordoned(cluster + "-cp-2") })
	for range 8 {
		if w.turn(); !w.isCordoned(cluster + "-cp-2") {
			t.Fatalf("the drain was undone:\n%s", w.state())
		}
	}
	boots := broken.Boots
	w.deletePod("bare")
	w.await("cp-2 reboots", func(*world) bool { return broken.Boots > boots })
	broken.Pods = nil
	w.await("cp-1 is removed", gone(cluster+"-cp-1"))
}
