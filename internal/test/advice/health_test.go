package advice

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// These patches take a value. Only the first needs a reboot.
	rebootPatch, livePatch = "machine: {env: {MODE: %s}}", "machine: {nodeAnnotations: {mode: %s}}"
	uninitialized          = "node.cloudprovider.kubernetes.io/uninitialized"
)

func (w *world) rollOut(format, value string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Rollout.AcceptDowntime = true
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{Inline: fmt.Sprintf(format, value)}}
	})
}

// failAfterReboot returns a topology whose worker is rebooted, and whose agent then fails until w.repair is called.
func failAfterReboot(w *world) {
	composing(1, unchanged, "cp-1")(w)
	boots := w.box("w-1").Boots
	w.runAgent(func(b *box) bool { return b.Name == "w-1" && b.Boots > boots })
	w.repair = func() { boots = 99 }
	operationOn(v1alpha1.OperationReboot)(w, poolWorker)
}

func ignoreAgent(w *world, _ string) {
	w.topology.Spec.Rollout.IgnoreDaemonSets = []string{"default/*"}
}

// breakAPIServers leaves only cp-1 with a working API server.
func breakAPIServers(w *world) {
	w.grown(3, "cp-1", "cp-2", "cp-3")
	for _, name := range []string{"cp-2", "cp-3"} {
		w.box(name).Pods = []talos.StaticPod{}
	}
}

func (w *world) taint(node string, keys ...string) {
	n := w.Node(node)
	n.Spec.Taints = nil
	for _, key := range keys {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Value: "true", Effect: corev1.TaintEffectNoSchedule})
	}
	w.must(w.Kube.Tracker().Update(nodes, n, ""))
}

var healthStories = []story{
	{
		name: "DaemonSetFails", begin: failAfterReboot, told: saidBy("workflow"), ends: succeeded("workflow"),
		ways: []follow{
			{words: "has the unready pod agent-" + poolWorker + ". Resumes automatically when it is ready again", do: repairAPI},
			{words: "add it to spec.forProvider.rollout.ignoreDaemonSets of the TalosCluster", do: ignoreAgent},
			{words: "DaemonSet default/agent was ready", do: func(w *world, _ string) {
				w.must(w.Kube.Tracker().Delete(daemonSets, "default", "agent"))
			}},
		},
	},
	{
		name: "DaemonSetStarts",
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			a := w.runAgent(func(*box) bool { return false })
			a.recreate("w-1", 1000)
			w.repair = func() { a.recreate("w-1", 0) }
			operationOn(v1alpha1.OperationReboot)(w, poolWorker)
		},
		told: saidBy("workflow"), ends: succeeded("workflow"),
		ways: []follow{{words: "Resumes automatically when it has started or failed", do: repairAPI}},
	},
	{
		name: "ClassBreaksDaemonSet",
		begin: func(w *world) {
			w.onVMs(1, 0)
			w.runAgent(func(b *box) bool { return b.Hostname() == cluster+"-more-2" })
			w.resizeClass("broken")
			w.wait(20)
			if w.vm(firstVM) == nil || w.machine(cluster+"-"+firstVM).IsLeaving() {
				w.t.Errorf("%s was removed", firstVM)
			}
		},
		told: readyOf(cluster + "-more-2"), ends: func(w *world) bool { return hasRunningVMs(w) && len(w.vms) == 1 },
		ways: []follow{
			{words: "Correct the class", do: func(w *world, _ string) { w.resizeClass("small") }},
			{words: "add the DaemonSet to spec.rollout.ignoreDaemonSets of the topology", do: ignoreAgent},
		},
	},
	{
		name: "OnlyAPIServer", begin: func(w *world) { breakAPIServers(w); operationOn(v1alpha1.OperationReboot)(w, "cp-1") },
		told: saidBy("workflow"), ends: succeeded("workflow"),
		ways: []follow{{
			words: "Resumes automatically when another API server is ready. Check the logs of its static pods",
			do:    func(w *world, _ string) { w.box("cp-2").Pods = nil },
		}},
	},
	{
		name: "NodeIsNotInitialized", begin: func(w *world) { composing(1, unchanged, "cp-1")(w); w.taint(poolWorker, uninitialized) },
		told: readyOf(poolWorker), ends: ready(poolWorker),
		ways: []follow{{
			words: "Resumes automatically when the cloud controller manager has initialized it",
			do:    func(w *world, _ string) { w.taint(poolWorker) },
		}},
	},
}

// TestDaemonSetNeedsUncordon has an agent that cannot start on a cordoned Node, like one with a Longhorn volume.
func TestDaemonSetNeedsUncordon(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1", "w-2")
	boots := w.box("w-1").Boots
	a := w.runAgent(func(b *box) bool { return b.Name == "w-1" && b.Boots > boots && w.isCordoned(b.Name) })
	w.operate("workflow", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"w-1", "w-2"} })
	if w.wait(20); !w.isCordoned("w-1") {
		t.Error("the Node was uncordoned before its agent had time to start")
	}
	w.wait(20)
	if w.await("both are rebooted", succeeded("workflow")); len(a.violations) > 0 {
		t.Errorf("disrupted too early: %q", a.violations)
	}
}

// TestStartingDaemonSetIsGuarded updates a DaemonSet together with a change that breaks it.
func TestStartingDaemonSetIsGuarded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.runAgent(func(*box) bool { return false }).recreate("cp-1", 3)
	w.rollOut(rebootPatch, breaksAgent)
	w.wait(40)
	if !bytes.Contains(w.box("cp-1").Active, []byte(breaksAgent)) || bytes.Contains(w.box("w-1").Active, []byte(breaksAgent)) {
		t.Error("the change has not stopped at the first machine")
	}
}

// TestCorrectionRestartsCrashingPod has a pod whose backoff ends only after the try of the correction.
func TestCorrectionRestartsCrashingPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	a := w.runAgent(func(*box) bool { return false })
	a.backoff = 1000
	w.rollOut(livePatch, breaksAgent)
	w.await("the agent crashes", func(*world) bool { return !a.state[w.box("cp-1")].runs })
	w.wait(4)
	w.rollOut(livePatch, "corrected")
	w.await("the correction reaches the last machine", func(w *world) bool { return bytes.Contains(w.box("w-1").Active, []byte("corrected")) })
}

// TestRepairOvertakesOnlyAPIServer has a patch that repairs the other API servers, while the only working one is first in the order.
func TestRepairOvertakesOnlyAPIServer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	breakAPIServers(w)
	w.Leader = w.box("cp-3").Member
	w.OnConfig = func(b *box) {
		if b.Name == "cp-1" && w.box("cp-2").Pods != nil {
			t.Error("cp-1 was changed while it ran the only API server")
		}
		b.Pods = nil
	}
	w.rollOut(livePatch, "repaired")
	w.await("all are changed", func(w *world) bool {
		return bytes.Contains(w.box("cp-1").Active, []byte("repaired")) && applied("cp-1")(w) && applied("cp-3")(w)
	})
}

// disruptAgent rolls out a random change or reboots all workers. It returns the violations of I23, and the reboots of the last machine.
func disruptAgent(t *testing.T, seed uint64, breakRule func(*world)) (violations []string, boots int) {
	t.Helper()
	w, random := newWorld(t), rand.New(rand.NewPCG(seed, 23))
	w.grown(1, "cp-1", "w-1", "w-2")
	wasBroken := []string{"", "cp-1", "w-1"}[seed%3]
	a := w.runAgent(func(b *box) bool { return b.Name == wasBroken })
	a.startDelay = 4 + random.IntN(5)
	breakRule(w)
	switch kind := seed / 3 % 4; kind {
	case 0:
		w.operate("all", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"w-1", "w-2"} })
	case 1:
		w.rollOut(rebootPatch, "harmless")
	default:
		w.rollOut([]string{rebootPatch, livePatch}[kind-2], breaksAgent)
	}
	before := w.box("w-2").Boots
	for range 60 {
		if w.turn(); len(a.violations) > 0 || w.box("w-2").Boots > before {
			break
		}
	}
	return a.violations, w.box("w-2").Boots - before
}

// TestDaemonSetsRecoverFirst checks I23, and that the check detects a provider that overlooks DaemonSets or trusts an old status.
func TestDaemonSetsRecoverFirst(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("Seed", seed), func(t *testing.T) {
			t.Parallel()
			violations, boots := disruptAgent(t, seed, func(*world) {})
			if isHarmless := seed < 6; len(violations) > 0 || isHarmless != (boots > 0) {
				t.Errorf("disrupted too early: %q; the last machine has rebooted %d times", violations, boots)
			}
		})
	}
	for name, breakRule := range map[string]func(w *world){
		"IgnoresDaemonSets": func(w *world) {
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Rollout.IgnoreDaemonSets = []string{"default/agent"}
			})
		},
		"TrustsStatusOfEarlierBoot": func(w *world) {
			w.Kube.PrependReactor("list", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				l := &corev1.PodList{Items: w.selectPods(a)}
				for _, p := range l.Items {
					if strings.HasPrefix(p.Name, "agent-") && p.Status.ContainerStatuses[0].State.Running != nil {
						p.Status.ContainerStatuses[0].State.Running.StartedAt.Time = w.clock.Now().AddDate(1, 0, 0)
					}
				}
				return a.GetNamespace() == "", l, nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if violations, _ := disruptAgent(t, 0, breakRule); len(violations) == 0 {
				t.Error("the broken rule was not detected")
			}
		})
	}
}
