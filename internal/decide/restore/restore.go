// Package restore decides the steps that restore a cluster from an etcd snapshot. It must never bootstrap a second etcd cluster. Every
// machine that may have old etcd data is wiped before the first new member starts, and that member is selected only once.
//
//	guard     check which machines are reachable, which ones the user has marked as lost, and which data is lost with them
//	save      copy the etcd data of each control plane to the snapshot store, whether or not its member is serving
//	wipe      on each control plane that may have data: record the boot ID, wipe etcd and pod data, wait for etcd to be Preparing
//	recover   send the snapshot to one control plane, record that machine, and bootstrap a new etcd cluster on it
//	join      wait until the other control planes have joined automatically and are voters
//	clean up  wait until the Kubernetes API serves the raised revision, and delete the Nodes of machines that were removed meanwhile
//
// The restore is irreversible from the first wipe. Each machine keeps its configuration and keys.
package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// recoverTimeout is how long a machine may take to unpack a snapshot before the provider assumes that the bootstrap request was lost. The
// machine reports the same state in both cases.
const recoverTimeout = 15 * time.Minute

// preparing is the state of an etcd service that waits for bootstrap or is about to run.
const preparing = "Preparing"

// settleTime is how long etcd may take to recover automatically after it was observed not to serve. etcd does not serve during a leader
// election, or directly after all control planes have booted. A power cut must not cause the loss of the writes since the snapshot.
const settleTime = 2 * time.Minute

// A Restore is a requested restore and its progress.
type Restore struct {
	// Acknowledged is true if the request contains the correct cluster ID.
	Acknowledged bool
	// Snapshot is the snapshot to restore. Named is the snapshot that the user specified, if any.
	Snapshot, Named string
	// Planned describes the snapshot for the plan. Before the selection, it is the named snapshot or the best stored one, if there is one.
	Planned Candidate
	// Obstacle is why the named or the best stored snapshot cannot be restored, or nil.
	Obstacle *guard.Refusal
	// Lost are the control planes that the user has confirmed to be destroyed or permanently powered off.
	Lost []facts.MachineID
	// Copies are the copies of etcd data that this restore has saved.
	Copies []Copy
	// Empty maps each machine whose stopped etcd service has an empty data directory to the boot in which that was observed.
	Empty map[facts.MachineID]string
	// Wiped maps each machine that is recorded for a wipe to its boot ID at that time.
	Wiped map[facts.MachineID]string
	// Since is when the first machine was added to Wiped, or zero.
	Since time.Time
	// RecoveryMachine is the machine that received the bootstrap request, RecoveryBootID is its boot ID then, and At is the time of the
	// request. They are empty before that request.
	RecoveryMachine facts.MachineID
	RecoveryBootID  string
	At              time.Time
	// Stopped is true if the user has canceled the restore. It has an effect before the first wipe, after etcd has failed to start from
	// the snapshot, and after all members have joined. In between, canceling would leave the cluster without etcd.
	Stopped bool
	// LocalVolumes describes the local PersistentVolumes of the control planes, or is empty.
	LocalVolumes string
	// Behind explains why the Kubernetes API does not serve the whole snapshot yet, or is empty.
	Behind string
	// RemovedNodes are the restored Nodes that the provider has deleted before, when it removed their machines.
	RemovedNodes []string
}

// HasStarted reports whether an irreversible step has happened or may have happened. A wipe is recorded before it is sent. A machine that
// still runs in the recorded boot was not wiped, and its etcd member may be serving again.
func (r Restore) HasStarted(f facts.Cluster) bool {
	for id, wipeBoot := range r.Wiped {
		m, _ := f.Machine(id)
		if t := step.NewTarget(f, m); !t.Reachable || t.Busy() || !facts.Is(t.Live.BootID, wipeBoot) {
			return true
		}
	}
	return r.RecoveryMachine != ""
}

// Steps describes the steps of the restore, for display in the plan.
func Steps(f facts.Cluster, r Restore) []string {
	var wiped []string
	for _, m := range r.controlPlanes(f) {
		wiped = append(wiped, m.Name)
	}
	from := "select the most recent data among those copies and the stored snapshots"
	switch data := DescribeData(f.TakenAt, r.Planned); {
	case r.Snapshot != "" || r.Named != "":
		from = fmt.Sprintf("verify snapshot %s (%s)", cmp.Or(r.Snapshot, r.Named), data)
	case r.Obstacle != nil:
		from += ", which is impossible unless a copy is the most recent. " + r.Obstacle.Message
	case r.Planned.Name != "":
		from += fmt.Sprintf(", at least as recent as %s (%s)", r.Planned.Name, data)
	}
	local := ""
	if r.LocalVolumes != "" {
		local = ", with any of these local PersistentVolumes that it holds: " + r.LocalVolumes
	}
	steps := []string{
		"copy the etcd data of " + strings.Join(wiped, ", ") + " to the snapshot store", from, "acquire the lock",
		"wipe EPHEMERAL on " + strings.Join(wiped, ", ") + ": etcd data, pod data, and user volumes of the type directory" + local,
		"bootstrap a new etcd cluster from the snapshot on one of them: all later writes are lost",
		"wait for the other control planes to join as voters",
		"delete the Nodes of the machines that were removed after the snapshot",
	}
	if len(r.LostMembers(f)) > 0 {
		steps = append(steps, "later, wipe EPHEMERAL on each lost machine that returns with its old etcd data")
	}
	return steps
}

// LostMembers returns the etcd members of the machines that the restore does not wipe.
func (r Restore) LostMembers(f facts.Cluster) []facts.MemberID {
	var ids []facts.MemberID
	for _, m := range f.Machines {
		if slices.Contains(r.Lost, m.ID) && !m.Live.IsKnown() {
			ids = append(ids, etcd.IDs(m)...)
		}
	}
	return ids
}

// controlPlanes returns the control planes that take part in the restore. A machine that is marked as lost but responds before the
// bootstrap is included and wiped, because it would otherwise keep running the old etcd cluster.
func (r Restore) controlPlanes(f facts.Cluster) []facts.Machine {
	var all []facts.Machine
	for _, m := range f.Machines {
		lost := slices.Contains(r.Lost, m.ID) && (r.RecoveryMachine != "" || !m.Live.IsKnown())
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && !lost {
			all = append(all, m)
		}
	}
	return all
}

// Validate returns a refusal if the restore cannot start, or nil.
func Validate(f facts.Cluster, r Restore) *guard.Refusal {
	if f.SelfManaged {
		return guard.SelfManaged(f.Name, "a restore of the etcd that stores this operation", guard.HandOverAdvice)
	}
	if !r.Acknowledged {
		return guard.Refuse(reasons.NotAcknowledged,
			"Read status.atProvider.clusterID of the TalosCluster. If this is the intended cluster, create a new operation with that ID",
			"The specified cluster ID does not match TalosCluster %s", f.Name)
	}
	h := etcd.HealthOf(f)
	serves := h.IsAvailable()
	// Without a member list there is no health verdict. A healthy voter follows a leader, which also proves that etcd is serving.
	if healthy := len(etcd.Healthy(etcd.Voters(f, ""))); h.Verdict == etcd.MembersUnknown && healthy > 0 {
		serves, h.Serving, h.Voters = true, healthy, f.ApprovedControlPlanes()
	}
	switch {
	case serves && r.Named == "":
		return guard.Refuse(reasons.EtcdServes,
			"Repair or replace the unhealthy machines. To restore a working cluster to an earlier state, create a new operation that names "+
				"the snapshot in spec.restore.snapshot",
			"etcd is still serving in TalosCluster %s: %d of %d voters are healthy", f.Name, h.Serving, h.Voters)
	case serves && r.Named == f.Restored: // A re-created operation would otherwise wipe all writes since the restore.
		return guard.Refuse(reasons.EtcdServes,
			"To restore the same snapshot again, remove the annotation ichor.maesh.dev/restored from the TalosCluster",
			"TalosCluster %s was already restored from snapshot %s, and etcd is serving", f.Name, r.Named)
	}
	for _, m := range f.Machines {
		if r := r.checkControlPlane(f, m); r != nil {
			return r
		}
	}
	if !slices.ContainsFunc(r.controlPlanes(f), isConfigured) {
		return guard.Refuse(reasons.NoTargets,
			"Rejoin one control plane as described in the conditions of its TalosMachine, with a new disk if necessary. Then create a new "+
				"operation that does not list it in spec.restore.lost",
			"TalosCluster %s has no control plane left on which to bootstrap etcd", f.Name)
	}
	return guard.Recovery(f)
}

// checkControlPlane refuses the restore if it is unknown whether a control plane has old etcd data. Together with a second such machine,
// it could keep the old etcd cluster running.
func (r Restore) checkControlPlane(f facts.Cluster, m facts.Machine) *guard.Refusal {
	if !m.IsApprovedControlPlane() || m.IsKeptOut() {
		return nil
	}
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return refusal
	}
	switch lost := slices.Contains(r.Lost, m.ID); {
	case lost && m.Live.IsKnown():
		return guard.Refuse(reasons.MachineAnswers, "Create a new operation that does not list it",
			"%s is listed in spec.restore.lost but is reachable", m.Name)
	case !lost && !m.Live.IsKnown():
		return guard.Refuse(reasons.MachineUnreachable,
			"Bring it back online. If it is destroyed or permanently powered off, add its name to spec.restore.lost of this operation",
			"%s is unreachable (%s). It may still have etcd data and could continue to run the old etcd cluster", m.Name, m.Live.Why())
	case !lost:
		return guard.Policy(m, facts.Update)
	}
	return nil
}

func isConfigured(m facts.Machine) bool {
	live, _ := m.Live.Get()
	return live.Mode == facts.Configured && !live.IsInstalling()
}

// Next returns the next step of the restore. The step names its target machine.
func Next(f facts.Cluster, r Restore) step.Decision {
	if !r.HasStarted(f) {
		if r.Stopped {
			return step.Done{}
		}
		if refusal := Validate(f, r); refusal != nil {
			return step.Refuse{Refusal: refusal, Lock: step.ReleaseLock}
		}
		if d := r.awaitSelfRecovery(f); d != nil {
			return d
		}
	}
	if r.isRecoveryMachineLost(f) {
		r.RecoveryMachine = ""
	}
	planes := r.controlPlanes(f)
	if r.RecoveryMachine == "" {
		if d := r.copyData(f); d != nil {
			return d
		}
		if d := r.wipeNext(f, planes); d != nil {
			return d
		}
	}
	if d := r.recoverEtcd(f, planes); d != nil {
		return d
	}
	for _, m := range planes {
		if d := awaitJoin(f, m); d != nil {
			return d
		}
	}
	return r.cleanUp(f, planes)
}

// cleanUp deletes the Nodes that have returned with the snapshot. It keeps a Node whose name another machine now has, because a running
// kubelet does not register its Node again.
func (r Restore) cleanUp(f facts.Cluster, planes []facts.Machine) step.Decision {
	if r.Stopped {
		return step.Done{}
	}
	if r.Behind != "" {
		return wait("etcd is serving again, but the Kubernetes API does not serve the whole snapshot yet: %s. If this persists, check "+
			"the API server logs", r.Behind)
	}
	for _, name := range r.RemovedNodes {
		if len(planes) > 0 && !slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return mayUseNodename(m, name) }) {
			a := step.NewTarget(f, planes[0]).Act(step.DeleteRestoredNode, "Deleting the restored Node %s, whose machine was removed", name)
			a.Node, a.Irreversible = name, true
			return a
		}
	}
	return step.Done{}
}

// mayUseNodename reports whether the kubelet of a machine may run with a Node name.
func mayUseNodename(m facts.Machine, name string) bool {
	live, _ := m.Live.Get()
	own, isKnown := live.Nodename.Get()
	host, _, _ := strings.Cut(name, ".")
	return !m.Removed && live.Mode != facts.Maintenance && (own == name || (!isKnown && (m.Nodename == name || m.Hostname == host)))
}

// WithoutNode names the running machines whose Node is missing, because they joined after the snapshot.
func WithoutNode(f facts.Cluster) []string {
	var names []string
	for _, m := range f.Machines {
		if node, isKnown := m.Node.Get(); isKnown && !node.Exists && m.Role == facts.Worker && m.Joined != "" && !m.Deleting {
			names = append(names, m.Name)
		}
	}
	return names
}

// awaitSelfRecovery delays the first wipe while etcd may still recover automatically. It does not wait if the user has named a snapshot,
// because the user then wants the earlier state.
func (r Restore) awaitSelfRecovery(f facts.Cluster) step.Decision {
	since := f.TakenAt.Sub(r.Since)
	if r.Since.IsZero() || since >= settleTime || r.isNamed(f) || !mayServe(f) {
		return nil
	}
	return step.Wait{Reason: reasons.RestoringEtcd, Lock: step.ReleaseLock, Message: "etcd is not serving, but enough control planes " +
		"are reachable that it may recover automatically. Waiting until it recovers, for up to two minutes, before any data is wiped"}
}

// isNamed reports whether the user has specified a snapshot that was not already restored.
func (r Restore) isNamed(f facts.Cluster) bool { return r.Named != "" && r.Named != f.Restored }

// mayServe reports whether enough control planes may run etcd with data to form a quorum once they connect to each other.
func mayServe(f facts.Cluster) bool {
	up := 0
	for _, m := range f.Machines {
		live, reachable := m.Live.Get()
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && reachable && etcd.MayHaveData(live) && !hasEnded(live) {
			up++
		}
	}
	return etcd.HasQuorum(up, f.ApprovedControlPlanes())
}

// IsObsolete reports whether a refusal means that the restore is no longer needed: etcd is serving, and the user has not specified a
// snapshot. If such a restore stayed pending, any short etcd outage would start it.
func IsObsolete(r Restore, refusal *guard.Refusal) bool {
	return refusal != nil && refusal.Reason == reasons.EtcdServes && r.Named == ""
}

// NextMachine returns the target of the next step. If there is no step now, it returns any control plane that takes part, or an empty ID.
func NextMachine(f facts.Cluster, r Restore) facts.MachineID {
	if a, ok := Next(f, r).(step.Act); ok {
		return a.Machine
	}
	for _, m := range r.controlPlanes(f) {
		return m.ID
	}
	return ""
}

// isRecoveryMachineLost reports whether the recovery machine is lost and no other machine can have data from the new etcd cluster. The
// restore then selects another machine. It is not enough that no member is serving, because that also happens during a leader election.
func (r Restore) isRecoveryMachineLost(f facts.Cluster) bool {
	m, _ := f.Machine(r.RecoveryMachine)
	return r.RecoveryMachine != "" && slices.Contains(r.Lost, r.RecoveryMachine) && !m.Live.IsKnown() &&
		!slices.ContainsFunc(r.controlPlanes(f), func(o facts.Machine) bool {
			live, reachable := o.Live.Get()
			return !reachable || etcd.MayHaveData(live)
		})
}

// checkSurvivors returns nil if the other control planes keep etcd serving without the recovery machine.
func (r Restore) checkSurvivors(f facts.Cluster) step.Decision {
	switch {
	case len(etcd.Healthy(etcd.Voters(f, ""))) > 0:
		return nil
	case r.Stopped:
		return step.Done{}
	}
	return step.Refuse{Irreversible: true, Lock: step.Keep, Refusal: guard.Refuse(reasons.RestoreFailed,
		"Bring the control planes back online. If they are permanently lost, set spec.cancel of this operation to true, and create a "+
			"new operation",
		"The machine on which etcd was bootstrapped is lost, and etcd is not serving on the other control planes")}
}

// QuorumLost reports whether etcd has lost quorum, so that nothing in the cluster can make progress until etcd is restored. A member that
// was restarted without quorum does not respond, so there may be no member left to report the loss.
func QuorumLost(f facts.Cluster) bool {
	verdict := etcd.HealthOf(f).Verdict
	return verdict == etcd.QuorumLost || (verdict == etcd.MembersUnknown && len(f.Etcd.Views) == 0 && !mayServe(f))
}

// wait returns a wait that keeps the lock, because no other disruption may run while the cluster has no etcd.
func wait(format string, args ...any) step.Decision {
	return step.Wait{Reason: reasons.RestoringEtcd, Message: fmt.Sprintf(format, args...), Irreversible: true, Lock: step.Keep}
}

// awaitMachine waits until a machine can accept a request.
func awaitMachine(t step.Target) step.Decision {
	boot := t.Live.BootID
	switch {
	case !t.Reachable:
		return wait("%s is unreachable (%s). Waiting until it is reachable. If it stays unreachable, check its console. If it is "+
			"destroyed or permanently powered off, add its name to spec.restore.lost of this operation", t.Machine.Name, t.Machine.Live.Why())
	case t.Busy():
		return wait("%s is in stage %q. Waiting until that stage is complete. If the machine is stuck, check its console",
			t.Machine.Name, t.Live.Stage)
	case !boot.IsKnown():
		return waitForFact(t, "boot ID", boot.Why())
	case t.Live.Mode == facts.Configured && !t.Live.TalosVersion.IsKnown(): // The version determines which volumes hold the etcd data.
		return waitForFact(t, "Talos version", t.Live.TalosVersion.Why())
	}
	return nil
}

func waitForFact(t step.Target, name, cause string) step.Decision {
	return wait("The %s of %s cannot be read (%s), so no request is sent to the machine. Resumes automatically when it can be read",
		name, t.Machine.Name, cause)
}

// recoverEtcd returns nil once the new etcd cluster is serving on the recovery machine.
func (r Restore) recoverEtcd(f facts.Cluster, planes []facts.Machine) step.Decision {
	i := slices.IndexFunc(planes, func(m facts.Machine) bool {
		return m.ID == r.RecoveryMachine || (r.RecoveryMachine == "" && isConfigured(m))
	})
	if i < 0 && r.RecoveryMachine != "" {
		return r.checkSurvivors(f)
	}
	if i < 0 {
		return wait("Cannot bootstrap etcd: no control plane is configured. Check the conditions of the control plane TalosMachines, " +
			"and rejoin one of them")
	}
	m := planes[i]
	if isHealthyVoter(f, m) {
		return nil
	}
	t := step.NewTarget(f, m)
	if d := awaitMachine(t); d != nil {
		return d
	}
	// A machine that has unpacked data continues with that data. A second bootstrap request, or a reboot during unpacking, would destroy it.
	failed, prepares := facts.Is(t.Live.EtcdService, "Failed"), !etcd.MayHaveData(t.Live)
	switch {
	case r.RecoveryMachine == "", prepares && !facts.Is(t.Live.BootID, r.RecoveryBootID): // A bootstrap request does not survive a reboot.
		a := t.Act(step.Recover, "Sending snapshot %s to %s to bootstrap etcd from it", r.Snapshot, m.Name)
		a.Irreversible = true
		return a
	case failed && r.Stopped:
		return step.Done{}
	case failed:
		return step.Refuse{Irreversible: true, Lock: step.Keep, Refusal: guard.Refuse(reasons.RestoreFailed,
			"To try another snapshot, set spec.cancel of this operation to true, and create a new operation",
			"etcd on %s failed to start from snapshot %s: %s", m.Name, r.Snapshot, t.Live.EtcdLastEvent)}
	case facts.Is(t.Live.EtcdService, "Running"): // The bootstrap has succeeded.
		return r.awaitQuorum(m)
	case prepares && f.TakenAt.Sub(r.At) > recoverTimeout:
		a := t.Act(step.Reboot, "%s has not started etcd after the bootstrap request. Rebooting it to repeat the request", m.Name)
		a.Reboot = step.PowerCycleIf(f.Rollout.AlwaysPowerCycles)
		return a
	}
	return wait("%s is unpacking the snapshot. Waiting until etcd is serving", m.Name)
}

// awaitQuorum waits until the new etcd cluster is serving. That never happens if control planes joined it and were lost afterwards.
func (r Restore) awaitQuorum(m facts.Machine) step.Decision {
	if r.Stopped {
		return step.Done{}
	}
	return wait("etcd is running on %s but is not serving. Waiting until it is serving. If control planes joined it and are now "+
		"permanently lost, set spec.cancel of this operation to true, and create a new operation", m.Name)
}

func isHealthyVoter(f facts.Cluster, m facts.Machine) bool {
	return slices.ContainsFunc(etcd.Healthy(etcd.Voters(f, "")), func(v facts.View) bool { return v.Machine == m.ID })
}

// awaitJoin waits until a control plane is a voter in the new etcd cluster. It skips a machine in maintenance mode, which needs the
// user's confirmation to rejoin.
func awaitJoin(f facts.Cluster, m facts.Machine) step.Decision {
	if live, reachable := m.Live.Get(); (reachable && live.Mode == facts.Maintenance) || isHealthyVoter(f, m) {
		return nil
	}
	for _, other := range etcd.HealthOf(f).Members {
		if other.Learner && !other.Healthy.IsKnown() { // etcd allows only one learner.
			return wait("%s is not a voter yet, and no control plane can join while the unreachable etcd member %x is a learner. This is "+
				"normal while that member starts. If its machine is destroyed, add its name to spec.restore.lost of this operation. Then "+
				"remove the member: talosctl etcd remove-member %x", m.Name, other.ID, other.ID)
		}
	}
	return wait("etcd is serving again. Waiting until %s has joined as a voter. If it does not join, check its etcd service. If it "+
		"is destroyed or permanently powered off, add its name to spec.restore.lost of this operation", m.Name)
}
