package arch

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// A row says who alone may call a function, or take it as a value.
type row struct {
	callee  string
	callers []string
}

const (
	machinery = "github.com/siderolabs/talos/pkg/machinery"
	rpc       = machinery + "/api/machine.MachineServiceClient."
	kube      = "k8s.io/client-go/kubernetes/typed/"
)

// reads are the calls to a Talos machine that change nothing there.
var reads = []row{
	{rpc + "EtcdAlarmList", []string{"internal/talos.Client.EtcdAlarms"}},
	{rpc + "EtcdMemberList", []string{"internal/talos.Client.EtcdMembers"}},
	{rpc + "EtcdSnapshot", []string{"internal/talos.Client.Snapshot"}},
	{rpc + "EtcdStatus", []string{"internal/talos.Client.EtcdStatus"}},
	{rpc + "List", []string{"internal/talos.Client.HasEtcdData"}},
	{rpc + "Processes", []string{"internal/talos.installerRuns"}},
	{rpc + "Read", []string{"internal/talos.Client.readFile", "internal/talos.Client.EtcdDatabase"}},
	{rpc + "ServiceList", []string{"internal/talos.Client.EtcdService"}},
	{rpc + "Version", []string{"internal/talos.Client.Version"}},

	// An image that a machine fetches disturbs nothing that runs.
	{machinery + "/api/machine.ImageServiceClient.Pull", []string{"internal/talos.conn.pull"}},
	{rpc + "ImagePull", []string{"internal/talos.Client.pullImage"}},
}

// writes are the calls to a Talos machine that disturb or destroy. The methods of the client that make them are guarded by
// their names wherever an interface declares them: see clients.
var writes = []row{
	{rpc + "ApplyConfiguration", []string{"internal/talos.Client.ApplyConfig", "internal/talos.Client.TryConfig"}},
	{rpc + "Bootstrap", []string{"internal/talos.Client.Bootstrap", "internal/talos.Client.Recover"}},
	{rpc + "EtcdDefragment", []string{"internal/talos.Client.Defragment"}},
	{rpc + "EtcdForfeitLeadership", []string{"internal/talos.Client.ForfeitLeadership"}},
	{rpc + "EtcdLeaveCluster", []string{"internal/talos.Client.LeaveEtcd"}},
	{rpc + "EtcdRecover", []string{"internal/talos.Client.SendSnapshot"}},
	{rpc + "EtcdRemoveMemberByID", []string{"internal/talos.Client.RemoveMember"}},
	{rpc + "MetaWrite", []string{"internal/talos.Client.SetCheckpoint"}},
	{rpc + "Reboot", []string{"internal/talos.Client.Reboot"}},
	{rpc + "Reset", []string{"internal/talos.Client.Reset"}},
	{rpc + "Rollback", []string{"internal/talos.Client.Rollback"}},
	{rpc + "ServiceRestart", []string{"internal/talos.Client.RestartKubelet"}},
	{rpc + "Shutdown", []string{"internal/talos.Client.Shutdown"}},
	{rpc + "Upgrade", []string{"internal/talos.Client.UpgradeTalos"}},
	{machinery + "/api/machine.LifecycleServiceClient.Upgrade", []string{"internal/talos.Client.InstallTalos"}},
}

// steps are who may ask for what disturbs or destroys: one function each.
var steps = []row{
	{"internal/act.Bootstrapper.Bootstrap", []string{"internal/act.Actor.bootstrap"}},
	{"internal/act.Configurer.ApplyConfig", []string{"internal/act.applyConfig"}},
	{"internal/act.TryConfigurer.TryConfig", []string{"internal/act.Actor.tryConfig"}},
	{"internal/act.KubeletRestarter.RestartKubelet", []string{"internal/act.Actor.moveVirtualIP"}},
	{"internal/act.CheckpointWriter.SetCheckpoint", []string{"internal/act.WriteCheckpoint"}},
	{"internal/act.Leader.ForfeitLeadership", []string{"internal/act.Actor.moveLeadership"}},
	{"internal/act.Leaver.LeaveEtcd", []string{"internal/act.Actor.leaveEtcd"}},
	{"internal/act.MemberRemover.RemoveMember", []string{"internal/act.Actor.removeThrough"}},
	{"internal/act.Rebooter.Reboot", []string{"internal/act.Actor.reboot", "internal/act.abandonInstallation"}},
	{"internal/act.Defragmenter.Defragment", []string{"internal/act.Actor.defragment"}},
	{"internal/act.PowerController.Rollback", []string{"internal/act.Actor.rollback"}},
	{"internal/act.PowerController.Shutdown", []string{"internal/act.Actor.shutdown"}},
	{"internal/act.Recoverer.Recover", []string{"internal/act.Actor.recoverEtcd"}},
	{"internal/act.Recoverer.SendSnapshot", []string{"internal/act.Actor.recoverEtcd"}},
	{"internal/act.Resetter.Reset", []string{"internal/act.Actor.reset"}},
	{"internal/act.Upgrader.InstallTalos", []string{"internal/act.Actor.startInstallCall"}},
	{"internal/act.Actor.startInstallCall", []string{"internal/act.Actor.advanceInstall"}},
	{"internal/act.Upgrader.UpgradeTalos", []string{"internal/act.Actor.upgradeTalos"}},

	// A configuration disturbs nothing on a blank machine: the first one needs no lock.
	{
		"internal/act.applyConfig",
		[]string{"internal/act.Actor.FirstConfig", "internal/act.saveConfig", "internal/act.Actor.stageConfig"},
	},
	{"internal/act.abandonInstallation", []string{"internal/act.CorrectFirstConfig"}},
	{"internal/act.saveConfig", []string{"internal/act.CorrectFirstConfig", "internal/act.Actor.confirmConfig"}},
	{"internal/act.Actor.tryConfig", []string{"internal/act.Actor.sendChange"}},
	{"internal/act.Actor.confirmConfig", []string{"internal/act.Actor.changeConfig", "internal/act.Actor.confirm"}},
	{"internal/act.Actor.stageConfig", []string{"internal/act.Actor.sendChange", "internal/act.Actor.exposeDiskConfig"}},
	{"internal/act.Actor.sendChange", []string{"internal/act.Actor.changeConfig"}},
	{"internal/act.Actor.exposeDiskConfig", []string{"internal/act.Actor.sendChange"}},
	{"internal/act.Actor.changeConfig", []string{"internal/act.Actor.doMachineStep"}},
	{"internal/act.Actor.doMachineStep", []string{"internal/act.Actor.Do"}},

	// What is deleted or evicted from Kubernetes. A connection Secret is Crossplane's to delete.
	{kube + "core/v1.PersistentVolumeClaimInterface.Delete", []string{"internal/act.Actor.deleteClaims"}},
	{kube + "rbac/v1.ClusterRoleBindingInterface.Delete", []string{"internal/act.putBinding"}},
	{kube + "core/v1.NodeInterface.Delete", []string{"internal/act.Actor.deleteNode"}},
	{kube + "core/v1.PodInterface.Delete", []string{"internal/act.Actor.restartPod"}},
	{"k8s.io/kubectl/pkg/drain.Helper.EvictPod", []string{"internal/act.evict"}},
	{"sigs.k8s.io/controller-runtime/pkg/client.Writer.Delete", []string{
		"internal/kube/clusterlock.Locks.delete", "internal/controller/taloscluster.pkiStore.remove",
		"internal/ichorctl/installation.Cluster.remove",                                             // No cluster exists.
		"internal/ichorctl/handover.Handover.release", "internal/ichorctl/handover.Handover.finish", // The target has a copy.
		"internal/ichorctl.Call.allowAndDelete",                     // The user has confirmed the machine name.
		"internal/controller/taloscluster.credentialsJob.nextWrite", // It deletes only Secrets that the TalosCluster controls.
	}},
}

// proofs are the locks and permits that stand before a step.
var proofs = []row{
	{"internal/kube/clusterlock.Locks.Acquire", nil},
	{"internal/kube/clusterlock.Locks.Join", nil},
	{"internal/disruption.Locks.Acquire", []string{"internal/disruption.Locker.AcquireDisruptiveLock"}},
	{"internal/disruption.Locks.Join", []string{"internal/disruption.Locker.AcquireDisruptiveLock"}},
	{
		"internal/disruption.Locker.AcquireDisruptiveLock",
		[]string{"internal/disruption.Runner.acquire", "internal/disruption.Locker.takeOver"},
	},
	{"internal/decide/step.grant", []string{"internal/decide/step.Target.Act"}},
	{"internal/decide/step.Target.Act", []string{
		"internal/decide/bootstrap.NextRepair",
		"internal/decide/bootstrap.selectTarget",
		"internal/decide/configure.change.deleteFormerNode",
		"internal/decide/configure.change.confirm",
		"internal/decide/configure.change.install",
		"internal/decide/configure.change.postpone",
		"internal/decide/configure.change.recordFallback",
		"internal/decide/configure.change.recordRevert",
		"internal/decide/configure.change.restartBackedOffPod",
		"internal/decide/configure.change.restartDrainTimer",
		"internal/decide/configure.change.revertStaleTry",
		"internal/decide/configure.change.stage",
		"internal/decide/configure.change.openWithRunningKeys",
		"internal/decide/configure.change.verifyRemainingKeys",
		"internal/decide/configure.change.startDrainTimer",
		"internal/decide/configure.change.takeSnapshot",
		"internal/decide/configure.change.try",
		"internal/decide/configure.change.updateNode",
		"internal/decide/operation.machineRun.defragment",
		"internal/decide/operation.machineRun.recordBoot",
		"internal/decide/reboot.Reboot.Uncordon",
		"internal/decide/reboot.Reboot.reboot",
		"internal/decide/reboot.Reboot.uncordonForProvider",
		"internal/decide/reboot.Reboot.uncordonForDaemonSets",
		"internal/decide/rejoin.candidate.install",
		"internal/decide/rejoin.candidate.rejoinControlPlane",
		"internal/decide/removal.removal.actIrreversibly",
		"internal/decide/removal.removal.deleteNode",
		"internal/decide/removal.removal.finalize",
		"internal/decide/removal.removal.keepOut",
		"internal/decide/removal.removal.leaveBeforeReset",
		"internal/decide/removal.removal.moveVirtualIP",
		"internal/decide/removal.removal.record",
		"internal/decide/restore.NextLost",
		"internal/decide/restore.Restore.cleanUp",
		"internal/decide/restore.Restore.recoverEtcd",
		"internal/decide/restore.Restore.wipe",
		"internal/decide/rotation.Next",
		"internal/decide/service.Next",
		"internal/decide/step.Target.Cordon",
		"internal/decide/step.Target.Drain",
		"internal/decide/step.Target.MoveLeadership",
		"internal/decide/upgrade.SyncManifests",
	}},
	{"internal/decide/step.Permit.Check", []string{"internal/act.Actor.checkPermit"}},
}

// outside are the calls that change a machine, or give one back, and are not made by the Runner of internal/disruption. Whatever disturbs a
// machine that runs belongs there.
var outside = []row{
	{"internal/act.Actor.Do", []string{
		"internal/disruption.Runner.executeStep",
		"internal/ichorctl/workstation.Cluster.do", // A cluster without etcd has neither a Lease nor a provider.
	}},
	// Four calls need no lock because they disrupt nothing: the first configuration, image pulls, etcd snapshots and checkpoints.
	{"internal/act.WriteCheckpoint", []string{"internal/controller/taloscluster.external.checkpointTask"}},
	{"internal/act.Actor.FirstConfig", []string{
		"internal/controller/talosmachine.external.install", "internal/act.Actor.reinstall", "internal/ichorctl/workstation.Cluster.send",
	}},
	{"internal/act.CorrectFirstConfig", []string{
		"internal/controller/talosmachine.external.correctInstall", "internal/ichorctl/workstation.Cluster.correct",
	}},
	{"internal/act.Actor.FetchImages", []string{"internal/controller/talosmachine.external.fetch"}},
	{
		"internal/act.Machine.Snapshot",
		[]string{"internal/controller/talosoperation.storeSnapshot", "internal/etcdcopy.fetchDatabase"},
	},
	// This removal sends nothing to the machine.
	{"internal/act.Actor.CompleteUntouched", []string{"internal/controller/talosmachine.removalWorkflow.FinishWithoutLock"}},
	// An uncordoned Node disturbs nobody, and what gives it back may have no decision to show.
	{"internal/act.Uncordon", []string{"internal/act.Actor.doNodeStep", "internal/disruption.Runner.Undo"}},
	{"internal/act.ReturnToService", []string{"internal/controller/talosmachine.external.returnToService"}},
}

// counts are who may ask whether a machine counts as a control plane, and count those that do.
var counts = []row{
	{"apis/v1alpha1.TalosMachine.IsApprovedControlPlane", []string{
		"internal/survey.countApproved", "internal/controller/talosmachine.removalWorkflow.Exempt",
		"internal/state.Cluster.findings",                               // It selects the findings that can explain a problem of etcd.
		"internal/ichorctl/view.chain.findControlPlane",                 // It shows which one makes the number even, and counts none.
		"internal/controller/taloscluster.credentialsJob.pendingWrites", // It lists the endpoints of a talosconfig.
		"internal/ichorctl.Call.controlPlaneAddresses",                  // So does this one.
		"internal/webhook.machineValidator.ValidateUpdate",              // It selects the preparations that can endanger quorum.
		"internal/ichorctl/workstation.Cluster.controlPlanes",           // It lists those of the files, which no other process changes.
	}},
	{"internal/survey.countApproved", []string{"internal/survey.CountApprovedControlPlanes", "internal/survey.Cache.ApprovedControlPlanes"}},
	{"internal/survey.CountApprovedControlPlanes", []string{"internal/disruption.Locker.AcquireDisruptiveLock"}},
}

// otherSide is what stands on the other side of the wire, or around the product: it may not import what is guarded.
var otherSide = []string{"internal/test", "cmd/talossim", "cmd/lab"}

// wrongCalls finds uses of guarded functions elsewhere than in the one function that the tables name. Functions are told
// by their types, so another name, a method value or an embedded interface hides nothing.
func wrongCalls(t *tree) []problem {
	return t.wrongCalls(calls())
}

// calls are all the tables.
func calls() []row { return slices.Concat(reads, writes, steps, proofs, outside, counts) }

func (t *tree) wrongCalls(rows []row) []problem {
	allowed := map[string][]string{}
	unseen := map[string]bool{}
	for _, r := range rows {
		allowed[r.callee] = r.callers
		for _, c := range r.callers {
			unseen[c+" of "+r.callee] = true
		}
	}
	clients := clients()
	var found []problem
	for _, p := range t.product() {
		uses(p, func(id *ast.Ident, used types.Object, by string) {
			f, ok := used.(*types.Func)
			if !ok {
				return
			}
			callee := name(f.Origin())
			if _, listed := allowed[callee]; !listed && !guarded(f, clients) {
				return
			}
			delete(unseen, by+" of "+callee)
			if !slices.Contains(allowed[callee], by) {
				found = append(found, t.problem(id.Pos(), "%s uses %s, which only %s may", by, callee, someone(allowed[callee])))
			}
		})
	}
	for _, use := range slices.Sorted(maps.Keys(unseen)) {
		found = append(found, stale("the tables of calls allow a use that there is not: by %s", use))
	}
	return found
}

func someone(callers []string) string {
	if len(callers) == 0 {
		return "nobody"
	}
	return strings.Join(callers, " and ")
}

// product are the packages but those of the other side.
func (t *tree) product() []*packages.Package {
	return slices.DeleteFunc(slices.Clone(t.packages), func(p *packages.Package) bool {
		return within(short(p.PkgPath), otherSide...)
	})
}

// clients are the names of the methods that disturb or destroy: of the RPCs, and of the methods of the client that make them.
func clients() map[string]bool {
	names := map[string]bool{}
	last := func(s string) string { return s[strings.LastIndex(s, ".")+1:] }
	for _, r := range writes {
		names[last(r.callee)] = true
		for _, c := range r.callers {
			names[last(c)] = true
		}
	}
	return names
}

// guarded reports whether a function may be used only where a table allows it, though no table need name it: whatever speaks
// to a Talos machine, the names of clients, and whatever deletes or evicts.
func guarded(f *types.Func, clients map[string]bool) bool {
	if f.Pkg() == nil || f.Signature().Recv() == nil {
		return false
	}
	path := f.Pkg().Path()
	typ := strings.TrimSuffix(strings.TrimPrefix(name(f), short(path)+"."), "."+f.Name())
	switch {
	case within(path, machinery+"/client"), within(path, machinery+"/api"):
		return strings.HasSuffix(typ, "Client")
	case path == "google.golang.org/grpc":
		return f.Name() == "Invoke" || f.Name() == "NewStream"
	case path == "github.com/cosi-project/runtime/pkg/state":
		return slices.Contains(
			[]string{
				"Create",
				"Update",
				"UpdateWithConflicts",
				"Destroy",
				"Teardown",
				"TeardownAndDestroy",
				"AddFinalizer",
				"RemoveFinalizer",
				"Modify",
			},
			f.Name(),
		)
	case strings.HasPrefix(path, kube), within(path, "sigs.k8s.io/controller-runtime/pkg/client"), within(path, "k8s.io/client-go/dynamic"):
		return strings.HasPrefix(f.Name(), "Delete") || strings.HasPrefix(f.Name(), "Evict")
	case path == "k8s.io/kubectl/pkg/drain":
		return strings.HasPrefix(f.Name(), "Delete") || strings.HasPrefix(f.Name(), "Evict")
	case within(path, module):
		return clients[f.Name()] && !demandsPermit(f.Signature())
	}
	return false
}

// demandsPermit reports whether a function cannot be called without a permit, which a decided step has, so that act itself guards it.
func demandsPermit(s *types.Signature) bool {
	for v := range s.Params().Variables() {
		if n, ok := types.Unalias(v.Type()).(*types.Named); ok && (n.Obj().Name() == "Permit" || n.Obj().Name() == "Act") &&
			n.Obj().Pkg() != nil &&
			n.Obj().Pkg().Path() == decisions+"/step" {
			return true
		}
	}
	return false
}
