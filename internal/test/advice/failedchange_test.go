package advice

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// changesSent counts the configurations and Talos versions that were sent to a running machine.
func (w *world) changesSent(box string) (count int) {
	w.Lock()
	defer w.Unlock()
	for _, write := range w.Writes {
		call, isForBox := strings.CutPrefix(write, box+": ")
		if isForBox && slices.Contains([]string{"TryConfig", "ApplyConfig(3)", "InstallTalos", "UpgradeTalos"}, call) {
			count++
		}
	}
	return count
}

func (w *world) hasReceivedChange(box string) bool { return w.changesSent(box) > 0 }

// expectNoChange runs the controllers for three minutes, and fails if one of the machines has ever received a change.
func (w *world) expectNoChange(boxes ...string) {
	w.t.Helper()
	w.wait(12)
	if i := slices.IndexFunc(boxes, w.hasReceivedChange); i >= 0 {
		w.t.Fatalf("%s received the change:\n%s", boxes[i], w.state())
	}
}

// perMachinePatch needs a reboot, and renders differently on each machine.
var perMachinePatch = v1alpha1.ClusterConfigPatch{
	Inline: "machine: {env: {NODE_IP: '${address}'}}", Substitute: true,
}

// TestFailedChangeStaysStoppedAfterReplacement lets cp-2 of a topology die in the reboot of a change that differs between the machines.
func TestFailedChangeStaysStoppedAfterReplacement(t *testing.T) {
	for name, change := range map[string]func(*topologyv1.TalosTopologySpec){
		"Upgrade": func(s *topologyv1.TalosTopologySpec) { s.Versions.Talos = "v1.13.10" },
		"Patch":   func(s *topologyv1.TalosTopologySpec) { s.ConfigPatches = append(s.ConfigPatches, perMachinePatch) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			composing(3, unchanged, three...)(w)
			w.box("cp-2").Schematic, w.box("cp-2").StuckIn = strings.Repeat("a", 64), rebooting
			w.restart() // The provider reads the image of a machine once per boot.
			w.wait(2)
			change(&w.topology.Spec)
			w.await("cp-2 reboots", func(w *world) bool { return w.box("cp-2").Stage == rebooting })
			w.losePower(w.box("cp-2"))
			w.replaceListed("cp-2")
			w.await("cp-2 is replaced", func(w *world) bool {
				w.acceptUnwipedDisks()
				return gone(cluster+"-cp-2")(w) && healthyVoters(3)(w)
			})
			w.topology.Spec.CertSANs = []string{"unrelated.example.org"}
			if name == "Upgrade" { // A configuration change may be the correction of an upgrade.
				w.topology.Spec.CertSANs = nil
			}
			w.expectNoChange("cp-1", "cp-3", "w-1")
			w.retryRollout()
			w.await("the rollout continues", func(w *world) bool { return w.hasReceivedChange("cp-3") })
		})
	}
}

func (w *world) retryRollout() {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationRetry: "1"})
	})
}

func (w *world) pauseMachine(name string) {
	w.annotate(name, meta.AnnotationKeyReconciliationPaused, "true")
}

// pauseAfterFallback pauses cp-2, which fell back from a Talos upgrade and has other extensions than cp-3.
func pauseAfterFallback(w *world) {
	w.grown(3, three...)
	w.box("cp-2").FallsBack, w.box("cp-2").Schematic = true, strings.Repeat("a", 64)
	w.restart()
	w.talos("v1.13.10")
	w.await("cp-2 has fallen back", func(w *world) bool { return rolledBackOf("cp-2")(w) && w.lease() == nil })
	w.pauseMachine("cp-2")
	w.expectNoChange("cp-1", "cp-3")
	if c := w.cluster().GetCondition(v1alpha1.TypeRolledOut); c.Reason != reasons.Reverted {
		w.t.Errorf("RolledOut has the reason %s, want Reverted", c.Reason)
	}
}

// TestFailedChangeStaysStoppedWhileItsMachineIsOff powers off a worker that fell back, and that has other extensions than the next one.
func TestFailedChangeStaysStoppedWhileItsMachineIsOff(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1", "w-2")
	w.setPolicies("cp-1", xpv2.ManagementActionObserve)
	w.box("w-1").FallsBack, w.box("w-1").Schematic = true, strings.Repeat("a", 64)
	w.restart()
	w.talos("v1.13.10")
	w.await("w-1 has fallen back", func(w *world) bool { return rolledBackOf("w-1")(w) && w.lease() == nil })
	w.losePower(w.box("w-1"))
	w.expectNoChange("w-2")
}

// TestRevertedEditStopsNoLaterChange powers off a worker whose failed change is no longer in the spec.
func TestRevertedEditStopsNoLaterChange(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1", "w-2")
	w.box("w-1").Firewalled = []byte("vm.swappiness")
	w.patchAll("1")
	w.await("the change is reverted", wentBack)
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ConfigPatches, c.Generation = nil, c.Generation+1 })
	w.await("the edit is undone", func(w *world) bool { return applied("w-1")(w) && applied("cp-1")(w) })
	w.losePower(w.box("w-1"))
	w.wait(2)
	w.patchAll("2")
	w.await("w-2 gets the next change", func(w *world) bool { return w.hasReceivedChange("w-2") })
}

// TestStagedChangeRespectsAPause pauses the cluster while a guard keeps cp-2 from booting the version that it has installed.
func TestStagedChangeRespectsAPause(t *testing.T) {
	w := newWorld(t)
	w.grown(3, three...)
	w.talos("v1.13.10")
	w.await("cp-2 has installed the version", func(w *world) bool {
		record, err := w.machine("cp-2").ChangeRecord()
		return err == nil && record.Prepared
	})
	silence(w.box("cp-3"))
	w.await("cp-2 has released the lock", func(w *world) bool { return w.lease() == nil })
	w.pause("repairing cp-3")
	w.reboot("cp-3")
	w.expectUntouched("cp-2")
	w.pause("")
	w.await("cp-2 is upgraded", runsTalos("cp-2"))
}

// TestPatchPrecedesThePullThatNeedsIt adds a registry mirror in the same edit as the versions whose images only that mirror has.
func TestPatchPrecedesThePullThatNeedsIt(t *testing.T) {
	const mirror = "mirror.example.org"
	for name, tc := range map[string]struct {
		talos, kubernetes string
		needMirror        []string
	}{
		"Kubernetes":           {talosVersion, "v1.35.5", []string{"cp-1", "w-1"}},
		"KubernetesOnAWorker":  {talosVersion, "v1.36.1", []string{"w-1"}},
		"Talos":                {"v1.13.10", kubernetesVersion, []string{"cp-1", "w-1"}},
		"TalosAndKubernetes":   {"v1.13.10", "v1.35.5", []string{"cp-1", "w-1"}},
		"BothOnTheFirstWorker": {"v1.13.10", "v1.35.5", []string{"w-1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			composing(1, unchanged, "cp-1")(w)
			for _, name := range tc.needMirror {
				w.box(name).Mirror = []byte(mirror)
			}
			w.OnConfig = func(b *box) {
				if strings.Contains(string(b.Active), "kube-apiserver:"+tc.kubernetes) && tc.kubernetes != kubernetesVersion &&
					!strings.Contains(string(w.box("w-1").Active), mirror) {
					t.Errorf("%s was upgraded before w-1 could pull the images", b.Name)
				}
			}
			s := &w.topology.Spec
			s.Versions, s.Rollout.AcceptDowntime = v1alpha1.ClusterVersions{Talos: tc.talos, Kubernetes: tc.kubernetes}, true
			s.ConfigPatches = []v1alpha1.ClusterConfigPatch{{
				Inline: "machine: {registries: {mirrors: {'*': {endpoints: ['https://" + mirror + "']}}}}"}}
			w.await("w-1 has the mirror", func(w *world) bool { return strings.Contains(string(w.box("w-1").Active), mirror) })
			w.await("the control plane is upgraded", func(w *world) bool {
				return w.box("cp-1").Talos == tc.talos && strings.Contains(string(w.box("cp-1").Active), "kube-apiserver:"+tc.kubernetes)
			})
			w.await("the worker is upgraded", func(w *world) bool {
				return w.box("w-1").Talos == tc.talos && strings.Contains(string(w.box("w-1").Active), "kubelet:"+tc.kubernetes)
			})
		})
	}
}

// TestUpgradeResumesAfterFailedInstallerPull adds a setting that fails with the running Talos version, in the same edit as the upgrade.
func TestUpgradeResumesAfterFailedInstallerPull(t *testing.T) {
	for name, fail := range map[string]func(b *box){
		"Reverted": func(b *box) { b.Firewalled = []byte("vm.swappiness") },
		"Rejected": func(b *box) {
			b.Fault = func(op string) (bool, error) {
				if op == "TryConfig" && b.Talos == talosVersion {
					return false, &talos.Error{Class: talos.Rejected, Op: op, Err: errors.New("unknown keys found")}
				}
				return true, nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.grown(3, three...)
			first := w.box("cp-2")
			first.PullFails = true
			fail(first)
			w.talos("v1.13.10")
			w.patchAll("1")
			w.wait(8)
			first.PullFails = false
			w.await("cp-2 is upgraded", func(*world) bool { return first.Talos == "v1.13.10" })
		})
	}
}

// TestKubernetesUpgradeWaitsForTheInstaller raises both versions while only the installer cannot be pulled.
func TestKubernetesUpgradeWaitsForTheInstaller(t *testing.T) {
	w := newWorld(t)
	w.grown(3, three...)
	w.pause("pulling")
	w.kubernetes("v1.36.1")
	w.wait(4)
	for _, b := range w.Machines {
		b.PullFails = true
	}
	w.talos("v1.13.10")
	w.pause("")
	w.expectNoChange(three...)
}

// TestWithdrawnUpgradeCanBeRequestedAgain requests a version again while the machine reboots to withdraw it.
func TestWithdrawnUpgradeCanBeRequestedAgain(t *testing.T) {
	w := newWorld(t)
	installWithBlockedDrain(w)
	w.talos(talosVersion)
	w.budget, w.box("w-1").StuckIn = 0, rebooting
	w.await("w-1 reboots", func(w *world) bool { return w.box("w-1").Stage == rebooting })
	silence(w.box("w-1"))
	w.wait(2)
	if message := configOf("w-1")(w); strings.Contains(message, "talosctl rollback") {
		t.Errorf("the advice would boot the withdrawn version: %s", message)
	}
	w.talos("v1.13.10")
	w.reboot("w-1")
	w.await("w-1 is upgraded", runsTalos("w-1"))
}

// TestExtensionChangeWaitsForOtherUpgradeTools changes only the image, with each field that can do so.
func TestExtensionChangeWaitsForOtherUpgradeTools(t *testing.T) {
	schematic := strings.Repeat("a", 64)
	for name, installer := range map[string]v1alpha1.Installer{
		"Schematic":  {Schematic: schematic},
		"Image":      {Image: "factory.example.org/metal-installer/" + schematic + ":" + talosVersion},
		"Extensions": {Extensions: &[]string{"i915"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.allowFactory()
			w.grown(1, "cp-1", "w-1")
			w.useFactory()
			node := w.Node("w-1")
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, "cluster.x-k8s.io/machine", "w-1")
			w.must(w.Kube.Tracker().Update(nodes, node, ""))
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = &installer })
			w.expectNoChange("w-1")
			if c := w.machine("w-1").GetCondition(v1alpha1.TypeConfigApplied); c.Reason != reasons.CheckUnmet {
				t.Errorf("ConfigApplied is %s: %s, want CheckUnmet", c.Reason, c.Message)
			}
		})
	}
}

// TestFirewallThatRefusesTheProviderIsReverted lets established connections work, as Talos does.
func TestFirewallThatRefusesTheProviderIsReverted(t *testing.T) {
	w := newWorld(t)
	w.grown(3, three...)
	for _, b := range w.Machines {
		b.Firewalled = []byte("vm.swappiness")
	}
	w.patchAll("1")
	w.await("the change is reverted", wentBackOf("cp-2"))
	w.expectNoChange("cp-1", "cp-3")
}

var failedChangeStories = []story{
	{
		name: "PausedAfterFailure", begin: pauseAfterFallback, told: configOf("cp-3"), ends: runsTalos("cp-3"),
		ways: []follow{
			{words: "Check the ConfigApplied condition of TalosMachine cp-2, and correct the spec", do: func(w *world, _ string) {
				w.talos("v1.13.11")
			}},
			{words: "set the annotation ichor.maesh.dev/retry of that TalosMachine to a new value", do: func(w *world, _ string) {
				w.annotate("cp-2", v1alpha1.AnnotationRetry, "1")
			}},
		},
	},
	{
		name: "PausedDuringChange",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1", "w-2")
			w.patchAll("1")
			w.await("w-1 has received the change", func(w *world) bool { return w.hasReceivedChange("w-1") })
			w.pauseMachine("w-1")
			w.wait(24) // The lock of w-1 expires.
			w.expectNoChange("w-2")
		},
		told: configOf("w-2"), ends: func(w *world) bool { return !strings.Contains(configOf("w-2")(w), "is paused") },
		ways: []follow{{words: "Allow updates to it", do: func(w *world, _ string) {
			w.annotate("w-1", meta.AnnotationKeyReconciliationPaused, "false")
		}}},
	},
}
