package advice

import (
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

var (
	three = []string{"cp-1", "cp-2", "cp-3"}
	four  = []string{"cp-1", "cp-2", "cp-3", "cp-4"}
	five  = []string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5"}
)

// admissionStories follow what objects alone can refuse, as kubectl delete prints it.
var admissionStories = []story{
	{
		name:  "NotAllowed",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.kubectlDelete(w.machine("w-1")) },
		told:  refusal, ends: gone("w-1"),
		ways: []follow{
			{words: `annotate it with ichor.maesh.dev/allow-delete: "true" and delete it again`, do: func(w *world, told string) {
				w.annotateAsTold(w.machine("w-1"), told)
			}},
			{words: "remove Delete from spec.managementPolicies", do: func(w *world, _ string) { w.orphan("w-1") }},
		},
	},
	{
		name:  "LastControlPlane",
		begin: func(w *world) { w.grown(1, "cp-1"); w.remove("cp-1") },
		told:  refusal, ends: gone("cp-1"),
		ways: []follow{
			{words: "delete its TalosCluster", do: func(w *world, _ string) { w.takeDown() }},
			{words: "approve other control planes until there is one more than spec.forProvider.controlPlane.count of the TalosCluster, " +
				"and remove this one after they become voters", do: func(w *world, _ string) { w.add("cp-2") }},
		},
	},
	{
		name:  "QuorumWouldBreak",
		begin: func(w *world) { w.grown(1, "cp-1", "cp-2"); w.count(3); w.remove("cp-2") },
		told:  refusal, ends: gone("cp-2"),
		ways: []follow{
			{words: "set spec.forProvider.controlPlane.count of the TalosCluster to 1 and then remove this one",
				do: func(w *world, _ string) { w.count(1) }},
			{words: "approve other control planes until there is one more than spec.forProvider.controlPlane.count of the TalosCluster, " +
				"and remove this one after they become voters", do: func(w *world, _ string) { w.add("cp-3", "cp-4") }},
		},
	},
	{
		name:  "BelowDeclaredCount",
		begin: func(w *world) { w.grown(3, three...); w.remove("cp-3") },
		told:  refusal, ends: gone("cp-3"),
		ways: []follow{
			{words: "Approve a replacement first, and then remove this machine",
				do: func(w *world, _ string) { w.add("cp-4") }},
			{words: "lower spec.forProvider.controlPlane.count of the TalosCluster", do: func(w *world, _ string) { w.count(1) }},
		},
	},
	{
		name:  "FarBelowDeclaredCount",
		begin: func(w *world) { w.grown(3, three...); w.count(5); w.remove("cp-3") },
		told:  refusal, ends: gone("cp-3"),
		ways: []follow{{words: "Approve 3 more control planes first, and then remove this machine",
			do: func(w *world, _ string) { w.add("cp-4", "cp-5", "cp-6") }}},
	},
	{
		name: "UnknownCount",
		begin: func(w *world) {
			w.grown(3, four...)
			w.backup = w.cluster()
			w.lost(w.cluster())
			w.remove("cp-4")
		},
		told: refusal, ends: gone("cp-4"),
		ways: []follow{
			{words: "Restore the TalosCluster", do: func(w *world, _ string) { w.restored(w.backup) }},
			{words: "remove Delete from spec.managementPolicies", do: func(w *world, _ string) { w.orphan("cp-4") }},
		},
	},
}

func (w *world) count(n int) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ControlPlane.Count = n })
}

// move a machine to another address, and have another one at its old address.
func (w *world) move(name string) {
	b, other := w.box(name), w.AddUnconfigured("other")
	b.Address, other.Address = other.Address, b.Address
}

// address of a machine, corrected.
func (w *world) correctAddress(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = w.box(name).Address })
}

// identityStories follow what is said of a machine that is not proved to be the right one.
var identityStories = []story{
	{
		name: "DuplicateMachine",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.unguarded = true // Two that are declared at the same time are both let in.
			w.declare(w.AddUnconfigured("w-2"), func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = w.box("w-1").Address })
			w.unguarded = false
		},
		told: removableOf("w-2"), ends: ready("w-1"),
		ways: []follow{
			{words: "Correct the address or UUID of the wrong TalosMachine",
				do: func(w *world, _ string) { w.correctAddress("w-2") }, ends: ready("w-1", "w-2")},
			{words: "remove Delete from its spec.managementPolicies and delete it", do: func(w *world, _ string) { w.orphan("w-2") }},
		},
	},
	{
		name: "NothingPinned",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			m := w.machine("w-1")
			meta.RemoveAnnotations(m, meta.AnnotationKeyExternalName)
			w.restored(m)
			w.remove("w-1")
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "pin it with spec.forProvider.uuid", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = w.box("w-1").UUID })
		}}},
	},
	{
		name: "Recreated",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.annotate("w-1", v1alpha1.AnnotationAllowDelete, "true")
			stale := w.machine("w-1")
			stale.SetUID("earlier")
			w.kubectlDelete(stale)
		},
		told: refusal, ends: gone("w-1"),
		ways: []follow{{words: "Try again"}},
	},
	{
		name:  "NoUUID",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.box("w-1").UUID = ""; w.remove("w-1") },
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Check why the machine's firmware does not report a UUID", do: func(w *world, _ string) {
			w.box("w-1").UUID = w.machine("w-1").PinnedUUID()
		}}},
	},
	{
		name:  "IdentityMismatch",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.move("w-1"); w.remove("w-1") },
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "If the machine has moved, correct spec.forProvider.address", do: func(w *world, _ string) { w.correctAddress("w-1") }},
			{words: "delete the TalosMachine and accept that the disk is not wiped: set the annotation", do: func(w *world, told string) {
				w.box("w-1").Down = "it was scrapped"
				w.annotateAsTold(w.machine("w-1"), told)
			}},
			{words: "If the deletion was a mistake, remove Delete from spec.managementPolicies",
				do: func(w *world, _ string) { w.orphan("w-1") }},
		},
	},
}

// lag has a control plane tell a list of members that is out of date.
func (w *world) lag(name string, list []talos.Member) { w.box(name).StaleMembers = slices.Clone(list) }

// gateStories follow what etcd's own answer refuses.
var gateStories = []story{
	{
		name: "MemberUnknown",
		begin: func(w *world) {
			w.grown(3, four...)
			w.box("cp-4").Down = "no route to host"
			w.restored(w.machine("cp-4"))
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "Bring the unreachable control planes back online", do: func(w *world, _ string) { w.box("cp-4").Down = "" }},
			{words: "If a machine is permanently lost, remove its member: talosctl etcd remove-member", do: func(w *world, _ string) {
				w.etcdRemoveMember(w.memberOf("cp-4"))
			}},
		},
	},
	{
		name: "EtcdLost",
		begin: func(w *world) {
			w.grown(3, four...)
			for _, name := range four {
				w.box(name).Etcd = talos.Service{State: "Failed", Says: "its data is gone"}
			}
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{{words: "If etcd has permanently lost quorum, restore it from a snapshot", do: func(w *world, _ string) {
			w.restoreEtcd("cp-1")
		}}},
	},
	{
		name: "Vanishing",
		begin: func(w *world) {
			w.grown(3, four...)
			w.lag("cp-2", w.MemberList())
			w.etcdRemoveMember(w.memberOf("cp-4"))
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "Wait until the voters agree", do: func(w *world, _ string) { w.box("cp-2").StaleMembers = nil }},
			{
				words: "If a voter keeps lagging behind, repair it",
				do:    func(w *world, _ string) { w.reboot("cp-2"); w.box("cp-2").StaleMembers = nil },
			},
		},
	},
	{
		name: "NoLeader",
		begin: func(w *world) {
			w.grown(3, three...)
			w.count(1)
			w.box("cp-2").Down, w.box("cp-3").Down = "no route to host", "no route to host"
		},
		told: removableOf("cp-1"), ends: removable("cp-1"),
		ways: []follow{
			{words: "Bring voters back online until a majority is running",
				do: func(w *world, _ string) { w.box("cp-2").Down, w.box("cp-3").Down = "", "" }},
			{words: "If they are permanently lost, restore etcd from a snapshot",
				do: func(w *world, _ string) { w.restoreEtcd("cp-1") }, ends: ready("cp-1")},
		},
	},
	{
		name:  "NoList",
		begin: func(w *world) { w.grown(3, four...); w.box("cp-2").Denies = "EtcdMembers" },
		told:  removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{{words: "Repair that control plane first. Resumes automatically when it returns the list",
			do: func(w *world, _ string) { w.box("cp-2").Denies = "" }}},
	},
	{
		name:  "VotersDisagree",
		begin: func(w *world) { w.grown(3, five...); w.lag("cp-2", w.MemberList()[:4]) },
		told:  removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "Wait until the voters agree", do: func(w *world, _ string) { w.box("cp-2").StaleMembers = nil }},
			{
				words: "If a voter keeps lagging behind, repair it",
				do:    func(w *world, _ string) { w.reboot("cp-2"); w.box("cp-2").StaleMembers = nil },
			},
		},
	},
	{
		name: "AlarmsUnknown",
		begin: func(w *world) {
			w.grown(3, four...)
			for _, name := range four {
				w.box(name).Denies = "EtcdAlarms"
			}
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{{words: "Repair the unreachable control planes. Resumes automatically when the alarms can be read",
			do: func(w *world, _ string) {
				for _, name := range four {
					w.box(name).Denies = ""
				}
			}}},
	},
	{
		name: "EtcdAlarm",
		begin: func(w *world) {
			w.grown(3, four...)
			w.Alarms = []talos.Alarm{{Member: w.box("cp-2").Member, Name: "NOSPACE"}}
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "For NOSPACE, compact and defragment etcd, then disarm the alarm", do: func(w *world, _ string) { w.Alarms = nil }},
			{words: "For CORRUPT, restore the data of that member from the other members", do: func(w *world, _ string) { w.rejoin("cp-2") }},
		},
	},
	{
		name:  "Learner",
		begin: func(w *world) { w.grown(3, four...); w.add("cp-5"); w.box("cp-5").NeverPromoted = true },
		told:  removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "Wait until it is promoted to a voter", do: func(w *world, _ string) { w.box("cp-5").NeverPromoted = false }},
			{words: "remove its machine first", do: func(w *world, _ string) { w.remove("cp-5") }},
			{words: "remove only its member: talosctl etcd remove-member",
				do: func(w *world, _ string) { w.etcdRemoveMember(w.memberOf("cp-5")) }},
		},
	},
	{
		name: "Cloned",
		begin: func(w *world) {
			w.grown(3, four...)
			w.add("cp-5")
			original, clone := w.box("cp-2"), w.box("cp-5")
			clone.Stage, clone.Active, clone.Persistent, clone.Member = running, original.Active, original.Persistent, original.Member
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{{words: "Reset the clone and re-create its TalosMachine", do: func(w *world, _ string) {
			w.wipe("cp-5")
			w.declareAnew("cp-5")
		}}},
	},
	{
		name: "Unmapped",
		begin: func(w *world) {
			w.grown(3, five...)
			w.box("cp-5").Down = "no route to host"
			w.backup = w.machine("cp-5")
			w.lost(w.machine("cp-5"))
			w.box("cp-4").Etcd = talos.Service{State: "Failed", Says: "it cannot start"}
		},
		told: removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "If its machine is still joining, wait. If the machine is unreachable, bring it back online. If it has no " +
				"TalosMachine, create one",
				do: func(w *world, _ string) {
					w.box("cp-5").Down = ""
					w.declare(w.box("cp-5"))
				}},
			{words: "If it is permanently lost, remove the member: talosctl etcd remove-member", do: func(w *world, told string) {
				w.etcdRemoveMember(toldMember.FindStringSubmatch(told)[1])
			}},
		},
	},
	{
		name:  "Sick",
		begin: func(w *world) { w.grown(3, five...); w.box("cp-5").Down = "no route to host" },
		told:  removableOf("cp-4"), ends: removable("cp-4"),
		ways: []follow{
			{words: "Repair cp-5 first", do: func(w *world, _ string) { w.box("cp-5").Down = "" }},
			{words: "If a machine is permanently lost, delete its TalosMachine first", do: func(w *world, _ string) {
				w.remove("cp-5")
				w.editMachine("cp-5", func(m *v1alpha1.TalosMachine) {
					m.Spec.ForProvider.Unreachable.Policy = v1alpha1.UnreachableRemoveMember
				})
			}},
			{words: "remove only its member: talosctl etcd remove-member",
				do: func(w *world, _ string) { w.etcdRemoveMember(w.memberOf("cp-5")) }},
		},
	},
	{
		name: "OnlyVoter",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.add("cp-2", "cp-3")
			w.box("cp-2").Down, w.box("cp-3").Down = "it was never switched on", "it was never switched on"
		},
		told: removableOf("cp-1"), ends: removable("cp-1"),
		ways: []follow{
			{words: "Wait until another control plane is a voter", do: func(w *world, _ string) { w.box("cp-2").Down, w.box("cp-3").Down = "", "" }},
			{words: "check the conditions of its TalosMachine", do: func(w *world, _ string) {
				if !strings.Contains(reachableOf("cp-2")(w), w.box("cp-2").Down) {
					w.t.Errorf("they do not say why: %s", w.state())
				}
				w.box("cp-2").Down, w.box("cp-3").Down = "", ""
			}},
			{words: "approve another control plane", do: func(w *world, _ string) { w.add("cp-4") }},
		},
	},
	{
		name: "OnlyOneThatStays",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.add("cp-2")
			w.box("cp-2").Denies = "ApplyConfig"
			w.annotate("cp-2", holding, "counting")
			w.turn()
			w.remove("cp-2")
		},
		told: removableOf("cp-1"), ends: removable("cp-1"),
		ways: []follow{
			{words: "Approve another control plane and wait until it is a voter", do: func(w *world, _ string) { w.add("cp-3") }},
			{words: "To tear down the whole cluster, delete its TalosCluster", do: func(w *world, _ string) {
				w.letGo("cp-2")
				w.takeDown()
			}, ends: clusterGone},
		},
	},
	{
		name:  "ReplacementMissing",
		begin: func(w *world) { w.grown(3, three...); w.add("cp-4"); w.box("cp-4").Down = "it is on its way" },
		told:  removableOf("cp-1"), ends: removable("cp-1"),
		ways: []follow{
			{words: "Wait until the replacement is an etcd voter", do: func(w *world, _ string) { w.box("cp-4").Down = "" }},
			{words: "Wait until the replacement is an etcd voter, or lower spec.forProvider.controlPlane.count of the TalosCluster",
				do: func(w *world, _ string) {
					w.count(1)
				}},
		},
	},
}

// draining is a cluster in which the drain of cp-4 does not end.
func draining(w *world) {
	w.grown(3, five...)
	w.run("cp-4", "stuck")
	w.lingers = true
	w.patch("cp-4")
	w.await("cp-4 is cordoned", func(w *world) bool { return w.Node("cp-4").Spec.Unschedulable })
}

// cordonStories follow what is said while another control plane is out of service.
var cordonStories = []story{
	{
		name:  "OtherDrains",
		begin: draining,
		told:  removableOf("cp-5"), ends: removable("cp-5"),
		ways: []follow{
			{words: "Resumes automatically when that disruption finishes or is reverted",
				do: func(w *world, _ string) { w.deletePod("stuck") }},
			{words: "If you have canceled the disruption, uncordon Node cp-4", do: func(w *world, _ string) {
				w.editMachine("cp-4", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.ConfigPatches = nil }) // Nothing is to become of it.
				w.uncordon("cp-4")
			}},
		},
	},
	{
		name:  "OtherNodeUnknown",
		begin: func(w *world) { w.grown(3, five...); w.RegisterNode("earlier", w.box("cp-4").UUID) },
		told:  removableOf("cp-5"), ends: removable("cp-5"),
		ways: []follow{{words: "check which Node is stale (cp-4, earlier)", do: func(w *world, _ string) { w.deleteNode("earlier") }}},
	},
	{
		name: "OtherHasLeft",
		begin: func(w *world) {
			w.grown(3, five...)
			w.box("cp-4").SurvivesReset = true
			w.remove("cp-4")
			w.await("cp-4 was reset", func(w *world) bool { return w.box("cp-4").Boots > 0 })
		},
		told: removableOf("cp-5"), ends: gone("cp-4"),
		ways: []follow{{words: "Resumes automatically when that removal finishes. Keep its Node cordoned",
			do: func(w *world, _ string) {
				w.wipe("cp-4")
			}}},
	},
	{
		name: "WaitForEachOther",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3", "cp-4", "cp-5", "cp-6", "cp-7")
			w.box("cp-4").SurvivesReset = true
			w.remove("cp-4")
			w.await("cp-4 was reset", func(w *world) bool { return w.box("cp-4").Boots > 0 })
			w.must(w.Delete(w.t.Context(), w.lease()))
			w.lock(v1alpha1.TalosMachineKind, "cp-5", true)
			w.box("cp-4").SurvivesReset = false
			w.remove("cp-5")
		},
		told: removalOf("cp-5"), ends: gone("cp-5"),
		ways: []follow{{words: "if cp-4 is waiting for the cluster lock and cp-5 holds it, uncordon Node cp-4",
			do: func(w *world, _ string) {
				w.uncordon("cp-4")
			}}},
	},
}

// rejoin has a control plane lose the data of its etcd, and fetch it from the others.
func (w *world) rejoin(name string) {
	w.etcdRemoveMember(w.memberOf(name))
	b := w.box(name)
	b.Member, b.Stage = 0, rebooting
}

// declareAnew a machine: its object is removed and made again.
func (w *world) declareAnew(name string) {
	w.remove(name)
	w.await(name+" is gone", gone(name))
	w.declare(w.box(name))
}
