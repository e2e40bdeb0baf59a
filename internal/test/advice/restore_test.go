package advice

import (
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// restore asks for a restore of the cluster.
func (w *world) restore(name string, change func(*v1alpha1.RestoreParameters)) {
	w.t.Helper()
	r := &v1alpha1.RestoreParameters{ClusterID: meta.GetExternalName(w.cluster())}
	if change != nil {
		change(r)
	}
	w.operate(name, v1alpha1.OperationRestore, func(s *v1alpha1.TalosOperationSpec) {
		s.Targets, s.Restore = v1alpha1.OperationTargets{}, r
	})
}

// snapshotted is a cluster of which a snapshot was kept.
func (w *world) snapshotted(count int, names ...string) {
	w.t.Helper()
	w.grown(count, names...)
	w.keepSnapshots(w.t.TempDir())
	w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
	w.await("a snapshot was kept", succeeded("nightly"))
}

// broken is a cluster whose only control plane has data of etcd that is of no use, and that is being restored.
func broken(happens func(w *world, b *box)) func(w *world) {
	return func(w *world) {
		w.snapshotted(1, "cp-1")
		b := w.box("cp-1")
		b.Etcd = talos.Service{State: "Failed", Says: "panic: freepages: failed to get all reachable pages"}
		b.Database.WrittenAt = w.clock.Now()
		if happens != nil {
			happens(w, b)
		}
		w.restore("restore", nil)
	}
}

func corrupt([]byte) ([]byte, error) { return []byte("not a database"), nil }

func with(change func(r *v1alpha1.RestoreParameters)) func(w *world, _ string) {
	return func(w *world, _ string) { w.restore("again", change) }
}

// diesAfter is a restore of a cluster that has lost cp-3, and loses another control plane when cp-1 has carried out an order.
func diesAfter(order, name string) func(w *world) {
	return func(w *world) {
		w.snapshotted(3, "cp-1", "cp-2", "cp-3")
		w.box("cp-3").Down = "no route to host"
		w.box("cp-1").Etcd, w.box("cp-2").Etcd = talos.Service{State: "Failed"}, talos.Service{State: "Failed"}
		once(w.box("cp-1"), order, func(*box) { w.box(name).Down = "no route to host" })
		w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-3"} })
	}
}

// loses adds machines to those that a restore does without.
func loses(names ...string) func(w *world, _ string) {
	return func(w *world, _ string) {
		w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Restore.Lost = append(s.Restore.Lost, names...) })
	}
}

func on(change func(b *box)) func(w *world, _ string) {
	return func(w *world, _ string) { change(w.box("cp-1")) }
}

// restoreStories follow what people are told who have lost their etcd.
var restoreStories = []story{
	{
		name: "SnapshotOfOldCluster",
		begin: func(w *world) {
			splitEtcd(w)
			w.keepSnapshots(w.t.TempDir())
			w.annotateCluster(v1alpha1.AnnotationBootstrapped, "replaced")
			w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		},
		told: saidBy("nightly"), ends: succeeded("nightly"),
		ways: []follow{{
			words: "Reset the machines with old data, as described in the conditions of the TalosCluster. Resumes automatically when a member " +
				"of the current cluster is identified",
			do: func(w *world, _ string) {
				for _, b := range []*box{w.box("cp-2"), w.box("cp-3")} {
					b.Stage = wiping
				}
			},
		}},
	},
	{
		name: "AmbiguousSnapshots",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.keepSnapshots(w.t.TempDir())
			w.storeSnapshot("nightly")
			w.clock.Step(time.Hour)
			// The machine has a lower revision that was written later, as after a restore with talosctl.
			w.box("cp-1").Etcd, w.box("cp-1").Database.WrittenAt = talos.Service{State: "Failed"}, w.clock.Now()
			w.restore("restore", nil)
		},
		told: saidBy("restore"), ends: succeeded("again"),
		ways: []follow{{words: "Cancel this operation, and create one that names a snapshot in " +
			"spec.restore.snapshot", do: func(w *world, _ string) {
			w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
			w.await("the restore is canceled", endedAs("restore", v1alpha1.OperationCancelled))
			w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Snapshot = "nightly" })
		}}},
	},
	{
		name: "RestoreOfAnotherCluster",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1")
			w.box("cp-1").Etcd = talos.Service{State: "Failed"}
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.ClusterID = "another" })
		},
		told: saidBy("restore"), ends: succeeded("again"),
		ways: []follow{{words: "create a new operation with that ID", do: with(nil)}},
	},
	{
		name:  "RestoreOfWhatWorks",
		begin: func(w *world) { w.snapshotted(1, "cp-1"); w.restore("restore", nil) },
		told:  saidBy("restore"),
		ways: []follow{
			{
				words: "create a new operation that names the snapshot in spec.restore.snapshot",
				ends:  succeeded("again"),
				do: func(w *world, _ string) {
					name := w.operation("nightly").Status.Snapshot.Name
					w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
				},
			},
			{words: "Repair or replace the unhealthy machines", ends: ready("cp-1")},
		},
	},
	{
		name: "RestoreOfNobody",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1")
			w.box("cp-1").Down = "no route to host"
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-1"} })
		},
		told: saidBy("restore"), ends: succeeded("again"),
		ways: []follow{{words: "Rejoin one control plane as described in the conditions of its TalosMachine, with a new disk if " +
			"necessary. Then create a new operation that does not list it in spec.restore.lost", do: func(w *world, _ string) {
			w.box("cp-1").Down = ""
			w.wipe("cp-1")
			w.rejoinAsAsked("cp-1")
			w.await("it has its configuration", func(w *world) bool { return w.box("cp-1").Active != nil })
			w.restore("again", nil)
		}}},
	},
	{
		name: "LostMachineAnswers",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1")
			w.box("cp-1").Etcd = talos.Service{State: "Failed"}
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-1"} })
		},
		told: saidBy("restore"), ends: succeeded("again"),
		ways: []follow{{words: "Create a new operation that does not list it", do: with(nil)}},
	},
	{
		name: "SilentMachineInRestore",
		begin: func(w *world) {
			w.snapshotted(3, "cp-1", "cp-2", "cp-3")
			w.box("cp-2").Down, w.box("cp-3").Down = "no route to host", "no route to host"
			w.restore("restore", nil)
		},
		told: saidBy("restore"),
		ways: []follow{
			{
				words: "Bring it back online",
				ends:  ready("cp-1", "cp-2", "cp-3"),
				do:    func(w *world, _ string) { w.box("cp-2").Down, w.box("cp-3").Down = "", "" },
			},
			{
				words: "add its name to spec.restore.lost of this operation", ends: succeeded("restore"), do: loses("cp-2", "cp-3"),
			},
		},
	},
	{
		name:  "SilentInItsWipe",
		begin: broken(func(_ *world, b *box) { once(b, "Reset", func(*box) { b.Down = "no route to host" }) }),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{words: "Waiting until it is reachable", do: on(func(b *box) { b.Down = "" })},
			{words: "check its console", do: on(func(b *box) { b.Down = "" })},
		},
	},
	{
		name:  "DiesInItsWipe",
		begin: diesAfter("Reset", "cp-1"),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "add its name to spec.restore.lost of this operation", do: loses("cp-1")}},
	},
	{
		name:  "DiesBeforeItJoins",
		begin: diesAfter("Recover", "cp-2"),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{words: "add its name to spec.restore.lost of this operation", do: loses("cp-2")},
			{words: "check its etcd service", do: func(w *world, _ string) { w.box("cp-2").Down = "" }},
		},
	},
	{
		name: "DiesAsLearner",
		begin: func(w *world) {
			w.snapshotted(3, three...)
			name := w.operation("nightly").Status.Snapshot.Name
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
			w.await("cp-2 is a learner", func(w *world) bool { _, ok := w.Learner(); return ok })
			silence(w.box("cp-2"))
		},
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{
			words: "add its name to spec.restore.lost of this operation. Then remove the member: talosctl etcd remove-member",
			do: func(w *world, told string) {
				loses("cp-2")(w, told)
				w.etcdRemoveMember(toldMember.FindStringSubmatch(told)[1])
			},
		}},
	},
	{
		name: "FounderDies",
		begin: func(w *world) {
			diesAfter("Recover", "cp-3")(w)
			w.await("cp-2 has joined", func(w *world) bool { return w.box("cp-2").Member != 0 && w.HasQuorum() })
			w.box("cp-1").Down = "no route to host"
			loses("cp-1")(w, "")
		},
		told: saidBy("restore"),
		ways: []follow{
			{words: "Bring the control planes back online", ends: ready("cp-1", "cp-2"), do: func(w *world, _ string) { w.box("cp-1").Down = "" }},
			{
				words: "set spec.cancel of this operation to true, and create a new operation", ends: succeeded("again"),
				do: func(w *world, _ string) {
					w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
					w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-1", "cp-3"} })
				},
			},
		},
	},
	{
		name: "FounderIsLeftAlone",
		begin: func(w *world) {
			diesAfter("Recover", "cp-3")(w)
			w.await("cp-2 votes", func(w *world) bool { return w.box("cp-2").Member != 0 && w.HasQuorumWithout(w.box("cp-1").Member) })
			w.box("cp-2").Down = "no route to host"
		},
		told: saidBy("restore"),
		ways: []follow{
			{words: "Waiting until it is serving", ends: ready("cp-1", "cp-2"), do: func(w *world, _ string) { w.box("cp-2").Down = "" }},
			{
				words: "set spec.cancel of this operation to true, and create a new operation", ends: succeeded("again"),
				do: func(w *world, _ string) {
					w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
					w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-2", "cp-3"} })
				},
			},
		},
	},
	{
		name: "RestoreOnceMore",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1")
			name := w.operation("nightly").Status.Snapshot.Name
			w.restore("first", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
			w.await("it is over", succeeded("first"))
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
		},
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "remove the annotation ichor.maesh.dev/restored from the TalosCluster", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { meta.RemoveAnnotations(c, v1alpha1.AnnotationRestored) })
		}}},
	},
	{
		name: "UnreadableDatabase", begin: broken(func(_ *world, b *box) { b.Denies = "EtcdDatabase" }),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{words: "Repair the cause", do: on(func(b *box) { b.Denies = "" })},
			{words: "run: talosctl -n", do: on(func(b *box) { b.Stage = wiping })},
		},
	},
	{
		name:  "UnknownWhetherThereIsData",
		begin: broken(func(_ *world, b *box) { b.Member, b.Etcd = 0, talos.Service{State: "Waiting"} }),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "reboot the machine", do: on(func(b *box) { b.Stage = rebooting })}},
	},
	{
		name:  "RestoreWithoutStore",
		begin: broken(func(w *world, _ *box) { w.keepSnapshots("") }),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "set spec.snapshots of the ProviderConfig", do: func(w *world, _ string) { w.keepSnapshots(w.t.TempDir()) }}},
	},
	{
		name: "NoUsableData",
		begin: broken(func(w *world, b *box) {
			site := &v1alpha1.ClusterProviderConfig{}
			w.must(w.Get(w.t.Context(), client.ObjectKey{Name: "default"}, site))
			w.backup, b.Database.OnRead = site, corrupt
			w.keepSnapshots(w.t.TempDir())
		}),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "Set spec.snapshots of the ProviderConfig to a store that has a snapshot", do: func(w *world, _ string) {
			w.keepSnapshots(w.backup.(*v1alpha1.ClusterProviderConfig).Spec.Snapshots.Directory)
		}}},
	},
	{
		name: "NamesDamagedCopy",
		begin: func(w *world) {
			broken(func(_ *world, b *box) { b.Database.OnRead = corrupt })(w)
			w.await("the first restore has succeeded", succeeded("restore"))
			damaged := w.operation("restore").GetCreationTimestamp().UTC().Format("20060102T150405Z") + "-restore-1-cp-1"
			w.restore("damaged", func(r *v1alpha1.RestoreParameters) { r.Snapshot = damaged })
		},
		told: saidBy("damaged"), ends: succeeded("again"),
		ways: []follow{{
			words: "set spec.cancel of this operation to true, and create an operation that names another snapshot",
			do: func(w *world, _ string) {
				w.box("cp-1").Database.OnRead, w.box("cp-1").Etcd = nil, talos.Service{State: "Failed"}
				w.editOperation("damaged", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
				name := w.operation("nightly").Status.Snapshot.Name
				w.restore("again", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
			},
		}},
	},
	{
		name: "HangsInItsWipe", begin: broken(func(_ *world, b *box) { b.StuckIn = wiping }),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{words: "Waiting until that stage is complete", do: on(func(b *box) { b.StuckIn = "" })},
			{words: "check its console", do: on(func(b *box) { b.StuckIn = "" })},
		},
	},
	{
		name: "RestoreWithoutBootID", begin: broken(func(_ *world, b *box) { b.Denies = "BootID" }),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "Resumes automatically when it can be read", do: on(func(b *box) { b.Denies = "" })}},
	},
	{
		name: "WipedAndNotPreparing", begin: broken(func(_ *world, b *box) { b.EtcdStartState = "Waiting" }),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{words: "Waiting until the state is Preparing", do: on(func(b *box) { b.Etcd = talos.Service{} })},
			{words: "check its etcd service", do: on(func(b *box) { b.Etcd = talos.Service{} })},
		},
	},
	{
		name: "WipedAndHasData", begin: broken(func(_ *world, b *box) { b.Database.Leftover = true }),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{
				words: "Waiting until the data is confirmed to be gone, or until etcd runs so that the wipe can be repeated",
				do:    on(func(b *box) { b.Database.Leftover = false }),
			},
			{words: "check its etcd service", do: on(func(b *box) { b.Database.Leftover = false })},
		},
	},
	{
		name: "RestoreOfWhatMayServe",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1")
			w.box("cp-1").Etcd = talos.Service{State: "Waiting"}
			w.restore("restore", nil)
		},
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "Waiting until it recovers, for up to two minutes"}},
	},
	{
		name: "BlankInRestore",
		begin: broken(func(_ *world, b *box) {
			once(b, "Reset", func(*box) {
				b.Stage, b.Active, b.Persistent, b.Member, b.Etcd = maintenance, nil, nil, 0, talos.Service{}
			})
		}),
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{
			{
				words: "Check the conditions of the control plane TalosMachines, and rejoin one of them",
				do:    func(w *world, _ string) { w.rejoinAsAsked("cp-1") },
			},
		},
	},
	{
		name: "SnapshotOfNoUse", begin: broken(func(_ *world, b *box) { b.Rejects = "error verifying snapshot" }),
		told: saidBy("restore"), ends: succeeded("again"),
		ways: []follow{{words: "set spec.cancel of this operation to true, and create a new operation", do: func(w *world, _ string) {
			w.box("cp-1").Rejects = ""
			w.editOperation("restore", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
			w.restore("again", nil)
		}}},
	},
	{
		name: "WorkerJoinedAfterSnapshot",
		begin: func(w *world) {
			w.snapshotted(1, "cp-1", "w-1")
			b := w.box("cp-1")
			b.Etcd = talos.Service{State: "Failed"}
			w.restore("restore", nil)
			w.await("etcd is being restored", func(w *world) bool { return w.cluster().GetAnnotations()[v1alpha1.AnnotationRestored] != "" })
			w.deleteNode("w-1")
		},
		told: saidBy("restore"), ends: ready("w-1"),
		ways: []follow{{words: "Reboot the workers that joined after the snapshot", do: func(w *world, _ string) { w.reboot("w-1") }}},
	},
	{
		name: "SnapshotWithoutKey",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.keepSnapshots(w.t.TempDir())
			w.storeSnapshot("old", ageKey.Recipient().String())
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = "old" })
		},
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{
			words: "Set spec.snapshots.encryption.identitySecretRef of the provider config to the matching age identity. Correct the cause",
			do: func(w *world, _ string) {
				if boots := w.box("cp-1").Boots; boots > 0 {
					w.t.Errorf("cp-1 was wiped although the snapshot cannot be decrypted")
				}
				w.createSecret("age", map[string][]byte{"key": []byte(ageKey.String())})
				w.editStore(func(s *v1alpha1.SnapshotStore) {
					ref := xpv2.SecretKeySelector{Namespace: namespace, Name: "age", Key: "key"}
					s.Encryption = &v1alpha1.SnapshotEncryption{IdentitySecretRef: &ref}
				})
			},
		}},
	},
	{
		name: "Unpacks", begin: broken(func(_ *world, b *box) { b.StuckIn = booting }), told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "Waiting until etcd is serving", do: on(func(b *box) { b.StuckIn = "" })}},
	},
	{
		name: "OthersJoin",
		begin: func(w *world) {
			w.snapshotted(3, "cp-1", "cp-2", "cp-3")
			name := w.operation("nightly").Status.Snapshot.Name
			w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Snapshot = name })
		},
		told: saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "Waiting until cp-2 has joined as a voter"}, {words: "check its etcd service"}},
	},
	{
		name:  "RestoredWithoutAPI",
		begin: broken(func(w *world, b *box) { once(b, "Recover", func(*box) { w.KubeErr = errRefused }) }),
		told:  saidBy("restore"), ends: succeeded("restore"),
		ways: []follow{{words: "check the API server logs", do: func(w *world, _ string) { w.KubeErr = nil }}},
	},
}
