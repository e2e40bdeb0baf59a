package advice

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// relabel a machine, which needs no reboot.
func (w *world) relabel(name, value string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Node.Labels = map[string]string{"example.org/rack": value}
	})
}

// patch a machine so that it has to reboot.
func (w *world) patch(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine: {env: {GODEBUG: x}}"}}
	})
}

// encrypt enables the encryption of STATE.
func encrypt(m *v1alpha1.TalosMachine) {
	m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{
		Inline: "{apiVersion: v1alpha1, kind: VolumeConfig, name: STATE, encryption: {provider: luks2, keys: [{slot: 0, tpm: {}}]}}",
	}}
}

// patching is a cluster of which one machine was patched, after something else.
func patching(name string, first func(w *world), machines ...string) func(w *world) {
	return func(w *world) {
		w.grown(1, machines...)
		if first != nil {
			first(w)
		}
		w.patch(name)
	}
}

// changed is a worker that was given its new configuration, after which something happens.
func changed(then func(b *box)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		once(w.box("w-1"), "TryConfig", then)
		w.relabel("w-1", "a")
	}
}

// once runs then after the next call of op on a machine.
func once(b *box, op string, then func(b *box)) {
	b.AfterCall = func(called string) bool {
		if called == op {
			then(b)
		}
		return called == op
	}
}

func applied(name string) func(w *world) bool {
	return func(w *world) bool {
		return w.machine(name) != nil && w.machine(name).GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionTrue
	}
}

// patchAll declares something for all machines that needs no reboot.
func (w *world) patchAll(value string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{
			Inline: "machine: {sysctls: {vm.swappiness: \"" + value + "\"}}"}}
		c.Generation++ // As a real API server counts.
	})
}

// breaking is a cluster whose machines get a change that breaks one of them.
func breaking(name string, how func(b *box), machines ...string) func(w *world) {
	return func(w *world) {
		count := 1
		if machines[1] == "cp-2" {
			count = len(machines)
		}
		w.grown(count, machines...)
		once(w.box(name), "TryConfig", how)
		w.patchAll("1")
	}
}

// wentBackOf checks that a machine reports a revert to its previous configuration.
func wentBackOf(name string) func(w *world) bool {
	return func(w *world) bool {
		return strings.Contains(configOf(name)(w), "reverted to its previous configuration")
	}
}

var wentBack = wentBackOf("w-1")

func silence(b *box) { b.Down = "no route to host" }

// configStories follow what a machine says that does not take its new configuration on.
var configStories = []story{
	{
		name: "ConfigUnread",
		begin: func(w *world) {
			patching("w-1", nil, "cp-1", "w-1")(w)
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			w.box("w-1").Denies = "Config"
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when it can be read", do: func(w *world, _ string) { w.box("w-1").Denies = "" }}},
	},
	{
		name:  "BootedMeanwhile",
		begin: patching("w-1", func(w *world) { once(w.box("w-1"), "Config", func(b *box) { b.Boots++ }) }, "cp-1", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when the configuration has been read again"}},
	},
	{
		name:  "BootUnread",
		begin: patching("w-1", func(w *world) { w.box("w-1").Denies = "BootID" }, "cp-1", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when the boot ID can be read. This requires that w-1 is reachable and that the " +
			"provider has the Talos role os:admin",
			do: func(w *world, _ string) {
				w.box("w-1").Denies = ""
			}}},
	},
	{
		name: "NotBackFromReboot",
		begin: func(w *world) {
			patching("w-1", nil, "cp-1", "w-1")(w)
			w.box("w-1").StuckIn = rebooting
			w.await("w-1 reboots", func(w *world) bool { return w.box("w-1").Stage == rebooting })
			silence(w.box("w-1"))
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Waiting until it is reachable",
				do: func(w *world, _ string) { w.box("w-1").Down, w.box("w-1").StuckIn = "", "" }},
			{words: "check its console", do: func(w *world, _ string) { w.reboot("w-1") }},
		},
	},
	{
		name:  "CutOff",
		begin: changed(silence),
		told:  configOf("w-1"), ends: wentBack,
		ways: []follow{{words: "Resumes automatically when Talos reverts the configuration"}},
	},
	{
		name:  "CutOffForGood",
		begin: changed(func(b *box) { b.StaysBroken = true; silence(b) }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Check its console and power-cycle it", do: func(w *world, _ string) { w.reboot("w-1") }, ends: wentBack},
			{words: "correct the spec. Then reset the machine from another boot medium, and set the annotation ichor.maesh.dev/rejoin to " +
				"the value in the Ready condition",
				do: func(w *world, _ string) {
					w.relabel("w-1", "b")
					w.wipe("w-1")
					w.rejoinAsAsked("w-1")
				}},
			{words: "Or remove the machine", do: func(w *world, _ string) {
				w.remove("w-1")
				w.await("it says how", toldHow)
				w.accept(removalOf("w-1")(w))
			}, ends: gone("w-1")},
		},
	},
	{
		name: "InstallerInPatch",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
				m.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: strings.Repeat("a", 64)}
				m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine: {install: {image: example.org/installer:v1.13.9}}"}}
			})
		},
		told: refusal, ends: func(w *world) bool { return strings.Contains(w.box("w-1").Image, strings.Repeat("b", 64)) },
		ways: []follow{{words: "Remove the image from the patch, and set installer on the machine or its pool", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
				m.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: strings.Repeat("b", 64)}
			})
		}}},
	},
	{
		name: "Unbootable",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.editMachine("w-1", encrypt)
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Restore the previous volume settings in the spec", do: func(w *world, _ string) {
				w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.ConfigPatches = nil })
			}},
			{words: "remove the machine and add it again, which wipes its system volumes", do: func(w *world, _ string) {
				w.remove("w-1")
				w.await("w-1 is removed", gone("w-1"))
				w.declare(w.box("w-1"), encrypt)
			}},
		},
	},
	{
		name: "TryCannotBeReverted",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").HideDiskConfig() // An earlier try with talosctl has hidden the disk.
			w.relabel("w-1", "a")
			w.await("w-1 tries the change", func(w *world) bool { return w.box("w-1").IsTrying() })
			w.relabel("w-1", "b")
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Waiting until Talos reverts the try, which takes a few minutes"}},
	},
	{
		name:  "WentBack",
		begin: changed(func(b *box) { b.Stage, b.StuckIn = booting, booting }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Correct the spec. The change is in status.atProvider.config.diff, and the events of this TalosMachine describe the " +
				"failure",
				do: func(w *world, _ string) { w.relabel("w-1", "b") }},
			{words: "set the annotation ichor.maesh.dev/retry to a new value, such as the current date",
				do: func(w *world, _ string) { w.annotate("w-1", v1alpha1.AnnotationRetry, "2026-03-01") }},
		},
	},
	{
		name:  "Turn",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1", "w-2"); w.patchAll("1") },
		told:  configOf("w-2"), ends: applied("w-2"),
		ways: []follow{{words: "Resumes automatically when that machine is healthy with the desired configuration"}},
	},
	{
		name: "Together",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1", "w-2", "w-3", "w-4")
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Rollout.MaxUnavailable = new(intstr.FromInt32(2))
			})
			w.patchAll("1")
		},
		told: configOf("w-4"), ends: applied("w-4"),
		ways: []follow{{words: "Resumes automatically when one of them finishes"}},
	},
	{
		name:  "StoppedByAnother",
		begin: breaking("w-1", func(b *box) { b.Stage, b.StuckIn = booting, booting }, "cp-1", "w-1", "w-2"),
		told:  configOf("w-2"), ends: applied("w-2"),
		ways: []follow{{words: "Check the ConfigApplied condition of TalosMachine w-1, and correct the spec",
			do: func(w *world, _ string) { w.patchAll("2") }}},
	},
	{
		name:  "StoppedAsTheClusterSays",
		begin: breaking("w-1", func(b *box) { b.Stage, b.StuckIn = booting, booting }, "cp-1", "w-1", "w-2"),
		told:  ofCluster(v1alpha1.TypeRolledOut), ends: applied("w-2"),
		ways: []follow{{words: "See the ConfigApplied condition of that TalosMachine", do: func(w *world, _ string) { w.patchAll("2") }}},
	},
	{
		name:  "AnotherIsSilent",
		begin: breaking("cp-2", func(b *box) { b.StaysBroken = true; silence(b) }, three...),
		told:  configOf("cp-3"), ends: applied("cp-3"),
		ways: []follow{{words: "Check the ConfigApplied condition of TalosMachine cp-2, and bring the machine back online",
			do: func(w *world, _ string) { w.reboot("cp-2") }}},
	},
	{
		name: "Paused",
		begin: patching("w-1", func(w *world) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Paused = "no changes during the fair" })
		}, "cp-1", "w-1"),
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when spec.forProvider.rollout.paused is removed", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Paused = "" })
		}}},
	},
	{
		name: "OutsideWindow",
		begin: patching("w-1", func(w *world) {
			opens := w.clock.Now().UTC().Add(10 * time.Minute)
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Rollout.Windows = []v1alpha1.RolloutWindow{{
					Start: fmt.Sprintf("%d %d * * *", opens.Minute(), opens.Hour()), Duration: "1h",
				}}
			})
		}, "cp-1", "w-1"),
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when a window opens"}},
	},
	{
		name: "CheckUnmet",
		begin: patching("w-1", func(w *world) {
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Rollout.Checks = []v1alpha1.RolloutCheck{{
					APIVersion: "v1", Kind: "ConfigMap", Namespace: "storage", Name: "health", Expression: "object.data.replicas == 'complete'",
				}}
			})
		}, "cp-1", "w-1"),
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "when spec.forProvider.rollout.checks of TalosCluster prod pass: found no ConfigMap storage/health. " +
			"Resumes automatically when the checks pass", do: func(w *world, _ string) {
			w.must(w.objects.Tracker().Add(&unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"namespace": "storage", "name": "health"},
				"data": map[string]any{"replicas": "complete"},
			}}))
		}}},
	},
	{
		name: "ServesNoKubernetes",
		begin: func(w *world) {
			w.grown(3, three...)
			once(w.box("cp-3"), "TryConfig", func(b *box) { b.Pods = []talos.StaticPod{{Name: "kube-apiserver", Version: "2"}} })
			w.relabel("cp-3", "a")
		},
		told: configOf("cp-3"), ends: applied("cp-3"),
		ways: []follow{
			{words: "Waiting until it is available", do: func(w *world, _ string) { w.box("cp-3").Pods = nil }},
			{words: "check the logs of its static pods", do: func(w *world, _ string) { w.box("cp-3").Pods = nil }},
		},
	},
	{
		name: "DefinesNoAPIServer",
		begin: func(w *world) {
			w.grown(3, three...)
			once(w.box("cp-3"), "Reboot", func(b *box) { b.Pods = []talos.StaticPod{} })
			w.patch("cp-3")
		},
		told: configOf("cp-3"), ends: applied("cp-3"),
		ways: []follow{{words: "talosctl logs controller-runtime", do: func(w *world, _ string) {
			once(w.box("cp-3"), "TryConfig", func(b *box) { b.Pods = nil }) // Only the corrected spec brings the pods back.
			w.relabel("cp-3", "b")
		}}},
	},
	{
		name:  "SilentMeanwhile",
		begin: patching("w-1", func(w *world) { once(w.box("w-1"), "Volumes", silence) }, "cp-1", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Bring it back online", do: func(w *world, _ string) { w.box("w-1").Down = "" }}},
	},
	{
		name:  "RebootsAlready",
		begin: patching("w-1", func(w *world) { w.box("w-1").Stage, w.box("w-1").StuckIn = rebooting, rebooting }, "cp-1", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: `w-1 is in stage "rebooting". Waiting until it has booted`,
				do: func(w *world, _ string) { w.box("w-1").StuckIn = "" }},
			{words: "check its console and power-cycle it", do: func(w *world, _ string) { w.reboot("w-1") }},
		},
	},
	{
		name:  "Upgrades",
		begin: patching("w-1", func(w *world) { w.box("w-1").Stage = "upgrading" }, "cp-1", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: `w-1 is in stage "upgrading". Waiting until that stage ends`,
				do: func(w *world, _ string) { w.box("w-1").Stage = rebooting }},
			{words: "check its console", do: func(w *world, _ string) { w.reboot("w-1") }},
		},
	},
	{
		name:  "ChangeParked",
		begin: patching("w-1", nil, "cp-1", "cp-2", "cp-3", "cp-4", "w-1"),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when the number is odd",
			do: func(w *world, _ string) { w.add("cp-5") }}},
	},
	{
		name:  "NotReady",
		begin: changed(func(b *box) { b.Stage, b.StuckIn = booting, booting }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Waiting until it is ready", do: func(w *world, _ string) { w.box("w-1").StuckIn = "" }},
			{words: "check its console", do: func(w *world, _ string) { w.reboot("w-1") }},
			{words: "correct the spec. This machine receives the correction first", do: func(w *world, _ string) {
				w.relabel("w-1", "b")
			}},
		},
	},
	{
		name: "NotReadyBeforeUpgrade",
		begin: func(w *world) {
			changed(func(b *box) { b.Stage, b.StuckIn = booting, booting })(w)
			w.await("the change is tried", func(w *world) bool { return w.box("w-1").IsTrying() })
			w.kubernetes("v1.36.1")
		},
		told: configOf("w-1"), ends: func(w *world) bool { return !w.box("w-1").IsTrying() && ready("w-1")(w) },
		ways: []follow{{words: "If a patch needs a newer one, remove it until the upgrade has started", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = nil })
		}}},
	},
	{
		name: "NodeNotReady",
		begin: func(w *world) {
			changed(func(*box) {})(w)
			w.await("w-1 tries the change", func(w *world) bool { return w.box("w-1").IsTrying() })
			w.nodeReady("w-1", corev1.ConditionFalse)
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Waiting until Node w-1 is Ready", do: func(w *world, _ string) { w.nodeReady("w-1", corev1.ConditionTrue) }},
			{words: "check its kubelet", do: func(w *world, _ string) { w.nodeReady("w-1", corev1.ConditionTrue) }},
		},
	},
	{
		name: "DoesNotVote",
		begin: func(w *world) {
			w.grown(3, three...)
			once(w.box("cp-3"), "TryConfig", func(b *box) { b.Denies = "EtcdStatus" })
			w.relabel("cp-3", "a")
		},
		told: configOf("cp-3"), ends: applied("cp-3"),
		ways: []follow{
			{words: "Waiting until cp-3 is a healthy etcd voter", do: func(w *world, _ string) { w.box("cp-3").Denies = "" }},
			{words: "check its etcd service", do: func(w *world, _ string) { w.box("cp-3").Denies = "" }},
		},
	},
	{
		name:  "Recent",
		begin: changed(func(*box) {}),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically when it has stayed healthy for a short time"}},
	},
	{
		name: "StoppedByIt",
		begin: func(w *world) {
			w.grown(3, three...)
			w.box("cp-2").Etcd = talos.Service{State: "Failed", Says: "unknown flag"}
			w.box("cp-3").Etcd = talos.Service{State: "Failed", Says: "unknown flag"}
			w.patch("cp-1")
		},
		told: configOf("cp-1"), ends: applied("cp-1"),
		ways: []follow{{words: "correct it on each of them: talosctl edit machineconfig", do: func(w *world, _ string) {
			w.box("cp-2").Etcd, w.box("cp-3").Etcd = talos.Service{}, talos.Service{}
		}}},
	},
	{
		name: "LearnerItself",
		begin: func(w *world) {
			w.grown(3, four...)
			w.add("cp-5")
			w.box("cp-5").NeverPromoted = true
			w.await("cp-5 is a learner", func(w *world) bool { return len(w.Members) == 5 && w.box("cp-5").Stage == running })
			w.patch("cp-5")
		},
		told: configOf("cp-5"), ends: applied("cp-5"),
		ways: []follow{
			{words: "Wait until it is promoted to a voter", do: func(w *world, _ string) { w.box("cp-5").NeverPromoted = false }},
			{words: "remove its machine and re-create the TalosMachine",
				do: func(w *world, _ string) { w.box("cp-5").NeverPromoted = false; w.declareAnew("cp-5") }},
		},
	},
	{
		name:  "OnlyControlPlane",
		begin: patching("cp-1", nil, "cp-1"),
		told:  configOf("cp-1"), ends: applied("cp-1"),
		ways: []follow{
			{words: "set spec.forProvider.rollout.acceptDowntime of the TalosCluster to true", do: func(w *world, _ string) {
				w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true })
			}},
			{words: "approve more control planes and wait until they are voters", do: func(w *world, _ string) { w.add("cp-2", "cp-3") }},
		},
	},
}

var toldVersion = regexp.MustCompile(`Set talos: (v[0-9.]+) under versions`)

// versionStories follow what is said of a machine that runs another version than the declared one.
var versionStories = []story{
	{
		name:  "RolledBack",
		begin: upgrading(func(b *box) { b.FallsBack = true }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Check its console or the log of the failed boot: talosctl read /var/log/kernel.log. Correct the cause. Then, to " +
				"retry the same change, set the annotation ichor.maesh.dev/retry to a new value, such as the current date",
				do: func(w *world, _ string) {
					w.box("w-1").FallsBack = false
					w.annotate("w-1", v1alpha1.AnnotationRetry, "2026-03-01")
				}},
			{words: "Or specify a newer version", do: func(w *world, _ string) { w.box("w-1").FallsBack = false; w.talos("v1.13.11") }},
		},
	},
	{
		name: "SnapshotFirst",
		begin: func(w *world) {
			upgrading(func(*box) { w.keepSnapshots(filepath.Join(w.t.TempDir(), "not", "mounted")) })(w)
		},
		told: configOf("cp-1"), ends: applied("cp-1"),
		ways: []follow{
			{words: "Resumes automatically when the snapshot is stored", do: func(w *world, _ string) { w.keepSnapshots(w.t.TempDir()) }},
			{words: "remove spec.snapshots from the ProviderConfig", do: func(w *world, _ string) { w.keepSnapshots("") }},
		},
	},
	{
		name:  "NoImage",
		begin: upgrading(func(b *box) { b.PullFails = true }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Resumes automatically when the pull succeeds", do: func(w *world, _ string) { w.box("w-1").PullFails = false }},
			{words: "Check that the registry has the image and is reachable from the machine",
				do: func(w *world, _ string) { w.box("w-1").PullFails = false }},
		},
	},
	{
		name: "NotBackFromUpgrade",
		begin: func(w *world) {
			upgrading(func(b *box) { b.StuckIn = rebooting })(w)
			w.await("w-1 reboots", func(w *world) bool { return w.box("w-1").Stage == rebooting })
			silence(w.box("w-1"))
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Waiting until it is reachable", do: func(w *world, _ string) { w.box("w-1").Down, w.box("w-1").StuckIn = "", "" }},
			{words: "check its console, choose the previous version in its boot menu, and keep that version with talosctl rollback",
				ends: rolledBackOf("w-1"),
				do:   func(w *world, _ string) { w.box("w-1").Next = ""; w.reboot("w-1") }},
		},
	},
	{
		name:  "SickAfterUpgrade",
		begin: upgrading(func(b *box) { b.StuckIn = booting }),
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "roll it back: talosctl rollback", ends: rolledBackOf("w-1"),
			do: func(w *world, _ string) { w.box("w-1").Next = talosVersion; w.reboot("w-1") }}},
	},
	{
		name: "HeldKubelet",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.kubernetes("v1.36.1")
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Check the ConfigApplied condition of its TalosMachine"}},
	},
	{
		name: "KubernetesImagesNotPulled",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			silence(w.box("w-1"))
			w.kubernetes("v1.36.1")
		},
		told: configOf("cp-1"), ends: applied("w-1"),
		ways: []follow{{words: "yet. Check the ConfigApplied condition of its TalosMachine",
			do: func(w *world, _ string) { w.box("w-1").Down = "" }}},
	},
	{
		name: "MissingKubernetesImages",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").PullFails = true
			w.kubernetes("v1.36.1")
		},
		told: configOf("cp-1"), ends: applied("w-1"),
		ways: []follow{{words: "failed to pull the images. Check the ConfigApplied condition of its TalosMachine",
			do: func(w *world, _ string) { w.box("w-1").PullFails = false }}},
	},
	{
		name: "KubeletWaitsForDigest",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.apiServer("@sha256:" + strings.Repeat("a", 64))
			w.kubernetes("v1.36.1")
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Check the conditions of its TalosMachine. If a patch specifies the API server image by digest, specify " +
			"it by tag instead",
			do: func(w *world, _ string) { w.apiServer(":v1.36.1") }}},
	},
	{
		name: "KubeletWaitsForObserveOnly",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.setPolicies("cp-1", xpv2.ManagementActionObserve)
			w.kubernetes("v1.36.1")
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Allow updates to it", do: func(w *world, _ string) { w.setPolicies("cp-1", xpv2.ManagementActionAll) }}},
	},
	{
		name: "KubeletWaitsForSilent",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3", "w-1")
			silence(w.box("cp-1"))
			w.kubernetes("v1.36.1")
		},
		told: configOf("w-1"), ends: applied("w-1"),
		ways: []follow{
			{words: "Bring it back online", do: func(w *world, _ string) { w.box("cp-1").Down = "" }},
			{words: "or remove it", do: func(w *world, _ string) { w.replace("cp-1", "cp-4") }},
		},
	},
	{
		name: "BlockedKubernetes",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").Kubelet.FeatureGates = []string{"HonorPVReclaimPolicy"}
			w.kubernetes("v1.36.1")
		},
		told: configOf("cp-1"),
		ends: func(w *world) bool { return w.machine("cp-1").Status.AtProvider.Config.APIServer == "v1.36.1" },
		ways: []follow{
			{words: "Resumes automatically when the check passes", do: func(w *world, _ string) { w.box("w-1").Kubelet = talos.Kubelet{} }},
			{words: "set the Kubernetes version back to v1.35.4, remove the setting from the patches, and " +
				"retry the upgrade when all machines run that configuration",
				do: func(w *world, _ string) {
					w.kubernetes(kubernetesVersion)
					w.box("w-1").Kubelet = talos.Kubelet{}
					w.await("all machines run that", func(w *world) bool { return applied("cp-1")(w) && applied("w-1")(w) })
					w.kubernetes("v1.36.1")
				}},
		},
	},
	{
		name:  "Newer",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.box("w-1").Talos = "v1.13.10" },
		told:  configOf("w-1"), ends: applied("w-1"),
		ways: []follow{{words: "Set talos: v1.13.10 under versions in TalosCluster prod",
			do: func(w *world, told string) { w.talos(toldVersion.FindStringSubmatch(told)[1]) }}},
	},
}

// upgrading is a cluster that gets another Talos, which one of its workers does not take well.
func upgrading(how func(b *box)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		how(w.box("w-1"))
		w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true })
		w.talos("v1.13.10")
	}
}

// rolledBackOf is a machine that runs its earlier Talos again, and says so.
func rolledBackOf(name string) func(w *world) bool {
	return func(w *world) bool {
		return strings.Contains(configOf(name)(w), "fell back to its previous version")
	}
}

// talos declares a version of Talos.
func (w *world) talos(version string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions.Talos = version })
}

// kubernetes declares a version of Kubernetes.
// apiServer has a patch name the image of the API server.
func (w *world) apiServer(image string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		p := v1alpha1.ConfigPatch{Inline: "cluster: {apiServer: {image: \"registry.k8s.io/kube-apiserver" + image + "\"}}"}
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{Scope: v1alpha1.PatchScopeControlPlane, ConfigPatch: p}}
		c.Generation++
	})
}

func (w *world) kubernetes(version string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Versions.Kubernetes = version
		c.Spec.ForProvider.Rollout.AcceptDowntime = true // The only control plane is drained for its kubelet.
		c.Generation++                                   // As a real API server counts.
	})
}

// toldHow reports whether the removal of w-1 names an annotation.
func toldHow(w *world) bool { return toldAnnotation.MatchString(removalOf("w-1")(w)) }

func (w *world) nodeReady(name string, is corev1.ConditionStatus) {
	n := w.Node(name).DeepCopy()
	n.Status.Conditions[0].Status, n.Status.Conditions[0].LastTransitionTime = is, metav1.NewTime(w.clock.Now())
	w.must(w.Kube.Tracker().Update(nodes, n, ""))
}
