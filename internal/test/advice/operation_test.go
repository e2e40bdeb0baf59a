package advice

import (
	"context"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
)

// operate asks for an operation on machines of the cluster.
func (w *world) operate(name string, kind v1alpha1.OperationKind, change func(*v1alpha1.TalosOperationSpec)) {
	w.t.Helper()
	op := &v1alpha1.TalosOperation{
		Namespace: namespace, Name: name,
		Spec: v1alpha1.TalosOperationSpec{
			Kind: kind, ClusterRef: v1alpha1.ClusterReference{Name: cluster}, Targets: v1alpha1.OperationTargets{Machines: []string{"w-1"}},
		},
	}
	if op.Spec.Confirm = string(w.nextUID(op)); change != nil {
		change(&op.Spec)
	}
	w.create(op)
}

// reboots is an operation that reboots w-1.
func (w *world) reboots(name string) { w.t.Helper(); w.operate(name, v1alpha1.OperationReboot, nil) }

// keepSnapshots says in which directory they are kept, if in any.
func (w *world) keepSnapshots(in string) {
	w.t.Helper()
	site := &v1alpha1.ClusterProviderConfig{}
	w.must(w.Get(w.t.Context(), client.ObjectKey{Name: "default"}, site))
	if site.Spec.Snapshots = nil; in != "" {
		site.Spec.Snapshots = &v1alpha1.SnapshotStore{Directory: in}
	}
	site.Generation++ // as a real API server does
	w.must(w.Update(w.t.Context(), site))
}

func (w *world) operation(name string) *v1alpha1.TalosOperation {
	w.t.Helper()
	op := &v1alpha1.TalosOperation{}
	if !w.get(op, name) {
		return op
	}
	return op
}

func (w *world) editOperation(name string, change func(*v1alpha1.TalosOperationSpec)) {
	w.t.Helper()
	edit(w, w.operation(name), func(op *v1alpha1.TalosOperation) { change(&op.Spec) })
}

func saidBy(operation string) func(w *world) string {
	return func(w *world) string { return w.operation(operation).Status.Message }
}

func succeeded(operation string) func(w *world) bool {
	return func(w *world) bool { return w.operation(operation).Status.Phase == v1alpha1.OperationSucceeded }
}

// tryAgain has an operation that failed go on, once what was in its way is repaired.
func tryAgain(operation string, repair func(b *box)) func(w *world, told string) {
	return func(w *world, _ string) {
		repair(w.box("w-1"))
		o := w.operation(operation)
		metav1.SetMetaDataAnnotation(&o.ObjectMeta, v1alpha1.AnnotationRetry, "2026-03-01")
		w.must(w.Update(w.t.Context(), o))
	}
}

// rollingBack has a machine that was upgraded go back to the Talos that it ran before.
func rollingBack(machine string, but func(w *world)) func(w *world) {
	return func(w *world) {
		upgrading(func(*box) {})(w)
		w.await("all are upgraded", func(w *world) bool { return runsTalos("cp-1")(w) && runsTalos("w-1")(w) })
		but(w)
		w.operate("back", v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{machine} })
	}
}

// pause the rollout for a reason, or let it go on.
func (w *world) pause(why string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.Paused = why })
}

// operationStories follow what people are told who ask for an operation.
var operationStories = []story{
	{
		name: "PausedOperation",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Paused = true })
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "No machine is disrupted before spec.paused is false", do: func(w *world, _ string) {
			w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Paused = false })
		}}},
	},
	{
		name: "OperationForNobody",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"w-9"} })
		},
		told: refusal, ends: succeeded("weekly"),
		ways: []follow{{words: "Create a new operation that names existing TalosMachines of this cluster",
			do: func(w *world, _ string) { w.reboots("weekly") }}},
	},
	{
		name: "OperationForNone",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) {
				s.Targets = v1alpha1.OperationTargets{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"rack": "b"}}}
			})
		},
		told: refusal, ends: succeeded("weekly"),
		ways: []follow{{words: "Create a new operation that selects existing machines",
			do: func(w *world, _ string) { w.reboots("weekly") }}},
	},
	{
		name: "ParkedOperation",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3", "cp-4", "w-1")
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{
			{words: "Remove a control plane to scale down", do: func(w *world, _ string) { w.remove("cp-4") }},
			{words: "Resumes automatically when the number is odd", do: func(w *world, _ string) { w.add("cp-5") }},
		},
	},
	{
		name: "SecondOperation",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationReboot, func(s *v1alpha1.TalosOperationSpec) { s.Paused = true })
			w.reboots("other")
		},
		told: refusal, ends: succeeded("other"),
		ways: []follow{
			{words: "Wait until it finishes", do: func(w *world, _ string) {
				w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Paused = false })
				w.await("weekly is over", succeeded("weekly"))
				w.reboots("other")
			}},
			{words: "set its spec.cancel to true", do: func(w *world, _ string) {
				w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
				w.turn()
				w.reboots("other")
			}},
		},
	},
	{
		name: "BesideParkedOperation",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3", "cp-4", "w-1")
			w.reboots("weekly")
			w.turn()
			w.reboots("other")
		},
		told: refusal, ends: succeeded("other"),
		ways: []follow{
			{words: "resumes automatically. Remove or approve a control plane to complete the replacement", do: func(w *world, _ string) {
				w.remove("cp-4")
				w.await("weekly is over", succeeded("weekly"))
				w.reboots("other")
			}},
			{words: "approve a control plane to complete the replacement", do: func(w *world, _ string) {
				w.add("cp-5")
				w.await("weekly is over", succeeded("weekly"))
				w.reboots("other")
			}},
		},
	},
	{
		name: "OperationOnSilentMachine",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").Down = "no route to host"
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "Bring it back online", do: func(w *world, _ string) { w.box("w-1").Down = "" }}},
	},
	{
		name: "OperationWithoutBootID",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").Denies = "BootID"
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "Resumes automatically when the boot ID can be read", do: func(w *world, _ string) { w.box("w-1").Denies = "" }}},
	},
	{
		name: "ResetOfControlPlane",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3")
			w.operate("weekly", v1alpha1.OperationReset, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-2"} })
		},
		told: refusal, ends: func(w *world) bool { return w.machine("cp-2") == nil },
		ways: []follow{{words: "Remove the machine instead: approve a replacement first, and delete the old TalosMachine when the " +
			"replacement is an etcd voter",
			do: func(w *world, _ string) {
				w.add("cp-4")
				w.await("it votes", ready("cp-4"))
				w.remove("cp-2")
			}}},
	},
	{
		name: "ResetThatDoesNothing",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").SurvivesReset = true
			w.operate("weekly", v1alpha1.OperationReset, nil)
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{
			words: "Check its console and talosctl dmesg. To retry, set the annotation ichor.maesh.dev/retry of this operation to a new " +
				"value, such as the date",
			do: tryAgain("weekly", func(b *box) { b.SurvivesReset = false }),
		}},
	},
	{
		name: "RebootIntoAnotherMedium",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			b := w.box("w-1")
			once(b, "Reboot", func(*box) { b.Stage, b.Active = maintenance, nil })
			w.reboots("weekly")
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{
			words: "Check the boot order of the machines. To retry, set the annotation ichor.maesh.dev/retry of this operation to a new " +
				"value, such as the date",
			do: tryAgain("weekly", func(b *box) { b.Stage, b.Active = booting, b.Persistent }),
		}},
	},
	{
		name: "ProviderStopped",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.reboots("weekly")
			w.await("it runs", func(w *world) bool { return w.operation("weekly").Status.Phase == v1alpha1.OperationRunning })
			w.restart()
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{{words: "Resumes automatically when the provider is running again"}},
	},
	{
		name: "ReinstallOfWhatRuns",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationReinstall, nil)
		},
		told: saidBy("weekly"), ends: succeeded("again"),
		ways: []follow{{words: "cancel this operation and create a Reset operation", do: func(w *world, _ string) {
			w.editOperation("weekly", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
			w.turn()
			w.operate("reset", v1alpha1.OperationReset, nil)
			w.await("it is wiped", succeeded("reset"))
			w.operate("again", v1alpha1.OperationReinstall, nil)
		}}},
	},
	{
		name: "SnapshotToNowhere",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		},
		told: saidBy("nightly"), ends: succeeded("nightly"),
		ways: []follow{{words: "set spec.snapshots of the ProviderConfig", do: func(w *world, _ string) { w.keepSnapshots(w.t.TempDir()) }}},
	},
	{
		name: "SnapshotWithoutCapacity",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.keepSnapshots(w.t.TempDir())
			w.background.Go(act.Owner{Pool: act.Snapshots, Namespace: namespace, Cluster: cluster}, "slow", act.Call{With: "slow"},
				func(ctx context.Context) error { <-ctx.Done(); return nil })
			w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		},
		told: saidBy("nightly"), ends: succeeded("nightly"),
		ways: []follow{{words: "Resumes automatically when one of them ends", do: func(w *world, _ string) { w.restart() }}},
	},
	{
		name: "SnapshotOfNobody",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.keepSnapshots(w.t.TempDir())
			w.box("cp-1").Down = "no route to host"
			w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		},
		told: saidBy("nightly"),
		ends: succeeded("nightly"),
		ways: []follow{
			{
				words: "Bring a control plane back online. Resumes automatically when an etcd member is reachable",
				do:    func(w *world, _ string) { w.box("cp-1").Down = "" },
			},
		},
	},
	{
		name: "DefragmentInTheDark",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationDefragment, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-1"} })
			w.turn()
			w.box("cp-1").Denies = "EtcdStatus"
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{
			{words: "Waiting until it does", do: func(w *world, _ string) { w.box("cp-1").Denies = "" }},
			{words: "check its etcd service", do: func(w *world, _ string) { w.box("cp-1").Denies = "" }},
		},
	},
	{
		name:  "RollbackWouldNotLast",
		begin: rollingBack("w-1", func(*world) {}),
		told:  saidBy("back"), ends: func(w *world) bool { return succeeded("back")(w) && w.box("w-1").Talos == talosVersion },
		ways: []follow{
			{
				words: "Set spec.forProvider.rollout.paused of TalosCluster prod to a reason. When all machines run the previous version, " +
					"specify that version in the spec, and remove the paused field",
				do: func(w *world, _ string) {
					w.pause("it is slow")
					w.await("w-1 is back", succeeded("back"))
					w.operate("cp", v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{"cp-1"} })
					w.await("cp-1 is back", succeeded("cp"))
					w.talos(talosVersion)
					w.pause("")
				},
			},
		},
	},
	{
		name:  "RollbackToAnOlderEtcd",
		begin: rollingBack("cp-1", func(w *world) { w.box("cp-1").Database.Version = "3.7.0"; w.pause("it is slow") }),
		told:  saidBy("back"), ends: succeeded("back"),
		ways: []follow{{
			words: "Take an etcd snapshot, and downgrade etcd: talosctl etcd downgrade enable 3.6. Resumes automatically when talosctl " +
				"etcd status shows that storage version for all members",
			do: func(w *world, _ string) { w.box("cp-1").Database.Version = "3.6.0" },
		}},
	},
	{
		name: "RollbackBelowKubernetes",
		begin: rollingBack("w-1", func(w *world) {
			w.pause("it is slow")
			n := w.Node("w-1")
			n.Status.NodeInfo.KubeletVersion = "v1.37.0"
			w.must(w.Kube.Tracker().Update(nodes, n, ""))
			w.await("the cluster says so", func(w *world) bool {
				return slices.Contains(w.cluster().Status.AtProvider.Versions.Kubernetes, "v1.37.0")
			})
		}),
		told: saidBy("back"),
		ends: func(w *world) bool { return w.operation("back").Status.Phase == v1alpha1.OperationCancelled },
		ways: []follow{
			{words: "Set spec.cancel of this operation to true, and specify a newer Talos version instead", do: func(w *world, _ string) {
				w.editOperation("back", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
				w.talos("v1.14.2")
			}},
		},
	},
	{
		name:  "RollbackInVain",
		begin: rollingBack("w-1", func(w *world) { w.box("w-1").FallsBack = true; w.pause("it is slow") }),
		told:  saidBy("back"), ends: succeeded("back"),
		ways: []follow{
			{words: "Check its console and talosctl dmesg", do: tryAgain("back", func(b *box) { b.FallsBack = false })},
			{words: "set the annotation ichor.maesh.dev/retry of this operation to a new value, such as the date",
				do: tryAgain("back", func(b *box) { b.FallsBack = false })},
		},
	},
	{
		name: "RollbackToWhatever",
		begin: rollingBack("w-1", func(w *world) {
			b := w.box("w-1")
			once(b, "Rollback", func(*box) { b.Denies = "Version" })
			w.pause("it is slow")
		}),
		told: saidBy("back"), ends: succeeded("back"),
		ways: []follow{
			{words: "Waiting until it can be read", do: func(w *world, _ string) { w.box("w-1").Denies = "" }},
			{
				words: "Waiting until it can be read. If this persists, check the machine's console",
				do:    func(w *world, _ string) { w.box("w-1").Denies = "" },
			},
		},
	},
	{
		name: "RollbackToNothing",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").Earlier = "v1.13.8"
			w.operate("back", v1alpha1.OperationRollback, nil)
		},
		told: saidBy("back"), ends: func(w *world) bool { return w.box("w-1").Talos == "v1.13.8" },
		ways: []follow{{
			words: "If it was upgraded manually, roll it back manually: talosctl rollback",
			do:    func(w *world, _ string) { w.box("w-1").Next = "v1.13.8"; w.reboot("w-1") },
		}},
	},
	{
		name: "Shutdown",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.operate("weekly", v1alpha1.OperationShutdown, nil)
		},
		told: saidBy("weekly"), ends: succeeded("weekly"),
		ways: []follow{
			{words: "Waiting until its Node is NotReady", do: func(w *world, _ string) { w.nodeReady("w-1", corev1.ConditionFalse) }},
			{words: "check the machine's console", do: func(w *world, _ string) { w.nodeReady("w-1", corev1.ConditionFalse) }},
		},
	},
}

// TestRenewalWithoutConnectionSecret checks that personal kubeconfigs can be revoked in a cluster that publishes none.
func TestRenewalWithoutConnectionSecret(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.SetWriteConnectionSecretToReference(nil) })
	before := w.cluster().Status.AtProvider.CredentialsGeneration
	w.operate("weekly", v1alpha1.OperationRenewCredentials, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
	w.await("the renewal succeeds", succeeded("weekly"))
	if got := w.cluster().Status.AtProvider.CredentialsGeneration; got <= before {
		t.Errorf("got the generation %d, want a later one than %d", got, before)
	}
}
