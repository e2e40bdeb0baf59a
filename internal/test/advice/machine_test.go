package advice

import (
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

func readyOf(name string) func(w *world) string { return condition(name, xpv2.TypeReady) }

func reachableOf(name string) func(w *world) string { return condition(name, v1alpha1.TypeReachable) }

func configOf(name string) func(w *world) string { return condition(name, v1alpha1.TypeConfigApplied) }

// declared is a cluster to which somebody adds w-2, of which something is the matter.
func declared(matter func(w *world, b *box, m *v1alpha1.TalosMachine)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		b := w.AddUnconfigured("w-2")
		w.declare(b, func(m *v1alpha1.TalosMachine) { matter(w, b, m) })
	}
}

// bootNewerMedium boots a machine from a medium with the Talos version of the cluster. The machine must not have been configured.
func bootNewerMedium(name string) func(w *world, told string) {
	return func(w *world, _ string) {
		if w.box(name).Persistent != nil {
			w.t.Errorf("%s received a configuration that its medium rejects", name)
		}
		w.box(name).Talos = talosVersion
	}
}

// machineStories follow what a machine says that does not come up, or does not answer as itself.
var machineStories = []story{
	{
		name:  "Unapproved",
		begin: declared(func(_ *world, _ *box, m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false }),
		told:  readyOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "The machine is not configured before spec.forProvider.approved is true", do: func(w *world, _ string) {
			w.editMachine("w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = true })
		}}},
	},
	{
		name: "NotTheDeclaredOne",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.orphan("w-1")
			w.await("the object of w-1 is gone", gone("w-1"))
			w.declare(w.box("w-1"), func(m *v1alpha1.TalosMachine) { m.SetName("w-2") })
		},
		told: readyOf("w-2"), ends: ready("w-2"),
		ways: []follow{
			{words: "Correct the spec", do: func(w *world, _ string) { w.hostname("w-2", "w-1") }},
			{words: "pin the machine with spec.forProvider.uuid", do: func(w *world, _ string) {
				w.editMachine("w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = w.box("w-1").UUID })
			}},
			{words: "reset it. If the Ready condition then requires the annotation ichor.maesh.dev/rejoin, set it", do: func(w *world, _ string) {
				w.wipe("w-1")
				w.rejoinAsAsked("w-2")
			}},
		},
	},
	{
		name: "ForeignCluster",
		begin: declared(func(w *world, _ *box, m *v1alpha1.TalosMachine) {
			foreign := w.AddUnconfigured("foreign")
			foreign.HandshakeError, m.Spec.ForProvider.Address = talos.WrongCluster, foreign.Address
		}),
		told: reachableOf("w-2"), ends: ready("w-2"),
		ways: []follow{
			{words: "Correct spec.forProvider.address", do: func(w *world, _ string) { w.correctAddress("w-2") }},
			{words: "to let the machine join this cluster, reset it",
				do: func(w *world, _ string) { w.wipe("foreign"); w.box("foreign").HandshakeError = 0 }},
		},
	},
	{
		name: "Fingerprint",
		begin: declared(func(_ *world, b *box, m *v1alpha1.TalosMachine) {
			b.Fingerprint, m.Spec.ForProvider.MaintenanceFingerprint = "of-this-boot", "of-the-last-one"
		}),
		told: reachableOf("w-2"),
		ends: ready("w-2"),
		ways: []follow{
			{
				words: `set spec.forProvider.maintenanceFingerprint to the value in the last "server certificate issued" line`,
				do: func(w *world, _ string) {
					w.editMachine("w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceFingerprint = w.box("w-2").Fingerprint })
				},
			},
		},
	},
	{
		name: "MediumTooOldForKubernetes",
		begin: func(w *world) {
			w.declareCluster(1)
			w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Versions.Kubernetes = "v1.36.1" })
			w.add("cp-1")
			w.box("cp-1").Talos = "v1.12.11"
		},
		told: configOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{{words: "1.30 to 1.35. Boot it from a Talos v1.13.9 medium", do: bootNewerMedium("cp-1")}},
	},
	{
		name: "MediumTooOldForDocument",
		begin: declared(func(_ *world, b *box, m *v1alpha1.TalosMachine) {
			b.Talos = "v1.12.11"
			m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "apiVersion: v1alpha1\nkind: EnvironmentConfig\nvariables: {A: b}\n"}}
		}),
		told: configOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "Boot it from a Talos v1.13.9 medium", do: bootNewerMedium("w-2")}},
	},
	{
		name:  "MediumUnknown",
		begin: declared(func(_ *world, b *box, _ *v1alpha1.TalosMachine) { b.Denies = "Version" }),
		told:  syncedOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "its Talos version is unknown", do: func(w *world, _ string) { w.box("w-2").Denies = "" }}},
	},
	{
		name:  "MediumImageUnknown",
		begin: declared(func(_ *world, b *box, _ *v1alpha1.TalosMachine) { b.Imageless = true }),
		told:  syncedOf("w-2"), ends: ready("w-2"),
		ways: []follow{{
			words: "Resumes automatically when the machine reports its image", do: func(w *world, _ string) { w.box("w-2").Imageless = false },
		}},
	},
	{
		name:  "ClockSkew",
		begin: declared(func(_ *world, b *box, _ *v1alpha1.TalosMachine) { b.HandshakeError = talos.ClockSkew }),
		told:  reachableOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "Set the incorrect clock to the current time", do: func(w *world, _ string) { w.box("w-2").HandshakeError = 0 }}},
	},
	{
		name:  "LastKnown",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.box("w-1").Down = "no route to host" },
		told:  configOf("w-1"), ends: func(w *world) bool { return configOf("w-1")(w) == "The machine runs the desired configuration" },
		ways: []follow{{words: "see the Reachable condition", do: func(w *world, _ string) {
			if reachableOf("w-1")(w) == "" {
				w.t.Error("there is nothing to see")
			}
			w.box("w-1").Down = ""
		}}},
	},
	{
		name:  "AnotherMachine",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.move("w-1") },
		told:  reachableOf("w-1"), ends: ready("w-1"),
		ways: []follow{
			{words: "Correct spec.forProvider.address", do: func(w *world, _ string) { w.correctAddress("w-1") }},
			{words: "delete this TalosMachine and create a new one for the other machine", do: func(w *world, _ string) {
				w.box("w-1").Down = "it was scrapped"
				w.remove("w-1")
				w.await("w-1 says why it does not go", func(w *world) bool { return toldAnnotation.MatchString(removalOf("w-1")(w)) })
				w.accept(removalOf("w-1")(w))
				w.await("w-1 is gone", gone("w-1"))
				w.declare(w.box("other"))
			}, ends: ready("other")},
		},
	},
	{
		name:  "Twice",
		begin: identityStories[0].begin,
		told:  reachableOf("w-2"), ends: ready("w-1"),
		ways: []follow{
			{words: "Correct the TalosMachine that is wrong", do: func(w *world, _ string) { w.correctAddress("w-2") }},
			{words: "remove Delete from its spec.managementPolicies and delete it",
				do: func(w *world, _ string) { w.orphan("w-2") }},
		},
	},
	{
		name: "Namesake",
		begin: func(w *world) {
			declared(func(*world, *box, *v1alpha1.TalosMachine) {})(w)
			m := w.machine("w-2")
			m.Spec.ForProvider.Hostname = "w-1"
			w.must(w.Update(w.t.Context(), m)) // Admission does not compare the machines of a large cluster.
		},
		told: readyOf("w-2"), ends: ready("w-2"),
		ways: []follow{
			{words: "Set a different spec.forProvider.hostname", do: func(w *world, _ string) { w.hostname("w-2", "w-3") }},
			{words: "remove one of the machines first", do: func(w *world, _ string) { w.remove("w-1") }},
		},
	},
	{
		name: "WaitedTooLong",
		begin: func(w *world) {
			w.declareCluster(3)
			w.add("cp-1")
			w.await("cp-1 has its configuration", func(w *world) bool { return w.box("cp-1").Stage == booting })
			w.box("cp-1").Etcd = talos.Service{State: "Failed", Says: "context deadline exceeded"}
		},
		told: readyOf("cp-1"), ends: ready(three...),
		ways: []follow{{words: "Resumes automatically with a reboot when all control planes are approved", do: func(w *world, _ string) {
			w.add("cp-2", "cp-3")
		}}},
	},
	{
		name: "EtcdFailed",
		begin: func(w *world) {
			w.grown(3, three...)
			w.box("cp-3").Etcd = talos.Service{State: "Failed", Says: "no space left on device"}
		},
		told: readyOf("cp-3"), ends: ready("cp-3"),
		ways: []follow{{words: "See talosctl service etcd and talosctl dmesg, correct the cause, and reboot the machine",
			do: func(w *world, _ string) {
				w.reboot("cp-3")
			}}},
	},
	{
		name:  "OldData",
		begin: func(w *world) { w.grown(3, four...); w.etcdRemoveMember(w.memberOf("cp-4")) },
		told:  readyOf("cp-4"), ends: ready("cp-4"),
		ways: []follow{
			{
				words: `Delete this TalosMachine with the annotation ichor.maesh.dev/allow-delete: "true", which resets the machine, and ` +
					"create it again",
				do: func(w *world, told string) {
					w.annotateAsTold(w.machine("cp-4"), told)
					w.declareAnew("cp-4")
				},
			},
			{words: "reset the machine manually (talosctl reset --graceful=false --reboot --system-labels-to-wipe=STATE,EPHEMERAL), and " +
				"set the annotation ichor.maesh.dev/rejoin to the value that the Ready condition then shows", do: func(w *world, _ string) {
				w.wipe("cp-4")
				w.rejoinAsAsked("cp-4")
			}},
		},
	},
	{
		name: "DeclaredTwice",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.declare(w.box("w-1"), func(m *v1alpha1.TalosMachine) { m.SetName("w-2") })
		},
		told: refusal, ends: ready("w-2"),
		ways: []follow{
			{words: "Correct the wrong value", do: func(w *world, _ string) {
				b := w.AddUnconfigured("w-2")
				w.declare(b)
			}},
			{words: "remove the other TalosMachine first", do: func(w *world, _ string) {
				w.remove("w-1")
				w.await("w-1 is gone", gone("w-1"))
				w.declare(w.box("w-1"), func(m *v1alpha1.TalosMachine) { m.SetName("w-2") })
			}},
		},
	},
}

func (w *world) annotateCluster(key, value string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { meta.AddAnnotations(c, map[string]string{key: value}) })
}

// young is a cluster that is declared, with so many control planes, before it is looked at for the first time.
func young(count int, then func(w *world), names ...string) func(w *world) {
	return func(w *world) {
		w.declareCluster(count)
		w.add(names...)
		then(w)
	}
}

// bootstrapStories follow what a cluster says that is not begun yet.
var bootstrapStories = slices.Concat(installStories, []story{
	{
		name:  "TooFew",
		begin: young(3, func(*world) {}, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready(three...),
		ways: []follow{{words: "Approve the remaining control planes so that etcd can be bootstrapped",
			do: func(w *world, _ string) { w.add("cp-2", "cp-3") }}},
	},
	{
		name:  "Silent",
		begin: young(3, func(w *world) { w.box("cp-3").Down = "no route to host" }, three...),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{
			{words: "Bring it back online", do: func(w *world, _ string) { w.box("cp-3").Down = "" }},
			{words: "If it was never configured, remove Delete from spec.managementPolicies of its TalosMachine and delete it",
				do: func(w *world, _ string) {
					w.orphan("cp-3")
					w.add("cp-4")
				}},
		},
	},
	{
		name:  "NotConfigured",
		begin: young(1, func(w *world) { w.box("cp-1").Denies = "ApplyConfig" }, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{{words: "Waiting until one of these machines is configured and ready for Bootstrap",
			do: func(w *world, _ string) { w.box("cp-1").Denies = "" }}},
	},
	{
		name:  "Begins",
		begin: young(1, func(*world) {}, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{{words: "waiting until its etcd is up"}},
	},
	{
		name:  "BeginFails",
		begin: young(1, func(w *world) { w.box("cp-1").EtcdStartState = "Failed" }, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{{words: "Check talosctl service etcd and talosctl dmesg, correct the cause, and reboot the machine",
			do: func(w *world, _ string) {
				w.reboot("cp-1")
			}}},
	},
	{
		name:  "Prepares",
		begin: young(1, func(w *world) { w.box("cp-1").EtcdStartState = "Preparing" }, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{{words: "check talosctl service etcd and talosctl dmesg, and reboot the machine",
			do: func(w *world, _ string) { w.reboot("cp-1") }}},
	},
	{
		name: "MayHaveData",
		begin: young(3, func(w *world) {
			w.await("cp-2 waits for Bootstrap", func(w *world) bool { return strings.Contains(readyOf("cp-2")(w), "to be bootstrapped") })
			w.box("cp-2").StuckIn, w.box("cp-2").Etcd = booting, talos.Service{State: "Waiting"}
			w.add("cp-3")
		}, "cp-1", "cp-2"),
		told: ofCluster(xpv2.TypeReady), ends: ready(three...),
		ways: []follow{{words: "If the problem persists, reboot the machine", do: func(w *world, _ string) { w.reboot("cp-2") }}},
	},
	{
		name: "BegunElsewhere",
		begin: young(3, func(w *world) {
			w.annotateCluster(v1alpha1.AnnotationBootstrapped, w.AddUnconfigured("cp-3").UUID)
		}, "cp-1", "cp-2"),
		told: ofCluster(xpv2.TypeReady), ends: ready(three...),
		ways: []follow{
			{words: "remove the annotation ichor.maesh.dev/bootstrapped-by from the TalosCluster. The provider then bootstraps etcd again",
				do: func(w *world, _ string) {
					w.editCluster(func(c *v1alpha1.TalosCluster) { meta.RemoveAnnotations(c, v1alpha1.AnnotationBootstrapped) })
					w.declare(w.box("cp-3")) // Three are declared, and one is missing: the next text says so.
				}},
		},
	},
	{
		name: "BegunAndForgotten",
		begin: func(w *world) {
			young(3, func(w *world) { w.box("cp-2").StuckIn, w.box("cp-3").StuckIn = booting, booting }, three...)(w)
			w.await("etcd is begun", func(w *world) bool { return len(w.Members) > 0 })
			w.lost(w.machine("cp-1"))
			w.box("cp-1").Down = "no route to host"
		},
		told: ofCluster(xpv2.TypeReady), ends: ready(three...),
		ways: []follow{{words: "Re-create the TalosMachine for that machine", do: func(w *world, _ string) {
			w.box("cp-1").Down, w.box("cp-2").StuckIn, w.box("cp-3").StuckIn = "", "", ""
			w.declare(w.box("cp-1"))
		}}},
	},
	{
		name: "BootUnknown",
		begin: young(1, func(w *world) {
			w.box("cp-1").EtcdStartState = "Preparing"
			w.await("Bootstrap was answered", func(w *world) bool { return w.cluster().GetAnnotations()[v1alpha1.AnnotationBootstrapBoot] != "" })
			w.box("cp-1").Denies = "BootID"
		}, "cp-1"),
		told: ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{
			{words: "Resumes automatically when etcd is running or the boot ID can be read",
				do: func(w *world, _ string) { w.reboot("cp-1"); w.box("cp-1").Denies = "" }},
		},
	},
})

// evenStories follow what is said of an even number of control planes.
var evenStories = []story{
	{
		name:  "Four",
		begin: func(w *world) { w.grown(3, four...) },
		told:  ofCluster(v1alpha1.TypeTransitioning), ends: odd,
		ways: []follow{
			{words: "Remove a control plane to scale down", do: func(w *world, _ string) { w.remove("cp-4") }},
			{words: "approve another one to scale up", do: func(w *world, _ string) { w.add("cp-5") }},
		},
	},
	{
		name:  "Two",
		begin: func(w *world) { w.grown(1, "cp-1", "cp-2") },
		told:  ofCluster(v1alpha1.TypeTransitioning), ends: odd,
		ways: []follow{
			{words: "Remove a control plane to scale down", do: func(w *world, _ string) { w.remove("cp-2") }},
			{words: "approve another one to scale up", do: func(w *world, _ string) { w.add("cp-3") }},
		},
	},
	{
		name: "Parked",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3", "cp-4", "w-1")
			w.remove("w-1")
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Resumes automatically when the number is odd",
			do: func(w *world, _ string) { w.add("cp-5") }}},
	},
}

func odd(w *world) bool {
	return w.cluster().GetCondition(v1alpha1.TypeTransitioning).Reason == reasons.StableControlPlaneCount
}
