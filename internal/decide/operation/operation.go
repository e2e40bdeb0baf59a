// Package operation decides one-time operations, such as a reboot of several machines. It determines whether an operation may start,
// which machine is next, and the next step for that machine. It must never depend on its caller: the webhook, the controller and the CLI
// get the same result.
package operation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// An Operation is a requested operation and its progress.
type Operation struct {
	// Down is the step that takes a machine out of service: Reboot, Shutdown, Rollback, Defragment or Reset. Install instead returns a
	// machine to service.
	Down step.Step
	// Targets are the selected machines. Missing lists the requested names that do not exist in the cluster.
	Targets []facts.MachineID
	Missing []string
	// Turns holds the progress of each machine that is in progress or finished.
	Turns map[facts.MachineID]MachineProgress
	// Stopped is true if the user has paused or canceled the operation, so no new disruption may start.
	Stopped bool
	// Abandoned is true once an ending operation has timed out waiting for a disrupted machine to recover.
	Abandoned bool
	// RollbackTo is the Talos version that a rollback must reach. It is empty if no target is known to have an older version.
	RollbackTo string
}

// A MachineProgress is the progress of an operation on one machine.
type MachineProgress struct {
	// BootID is the boot ID of the machine when the operation started on it.
	BootID string
	// Talos is the Talos version that the machine ran at that time.
	Talos string
	// NodeBefore is the state of its Node at that time.
	NodeBefore facts.Readiness
	// WorkedBefore holds the working parts of the machine at that time.
	WorkedBefore facts.Names
	// WasOutOfService is true if the machine was out of service at that time.
	WasOutOfService bool
	// Acknowledged is true once the machine has accepted the call of Down.
	Acknowledged bool
	// Done is true once the operation has finished with the machine.
	Done bool
}

// Steps describes the steps for each machine, for display in the plan. It names the disks that are overwritten.
func (o Operation) Steps(f facts.Cluster) []string {
	down := []string{"acquire the lock", "check that etcd keeps quorum", "cordon", "drain", "transfer etcd leadership"}
	switch o.Down {
	case step.Snapshot:
		return []string{"stream a snapshot from an etcd member", "store the snapshot", "verify that the snapshot is complete"}
	case step.Defragment:
		return []string{"acquire the lock", "check that etcd keeps quorum", "defragment", "verify that the unused space is reclaimed"}
	case step.Shutdown:
		return append(down, "shut down", "verify that the machine is powered off")
	case step.Reset:
		return slices.Concat(down[:4], o.describeWipes(f), volume.Steps(o.AtRisk(f)...), []string{"verify maintenance mode"})
	case step.Rollback:
		for _, m := range f.Machines {
			if slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done && m.Previous.Talos != "" && !o.isRolledBack(m) {
				boot := fmt.Sprintf("boot Talos %s on %s", m.Previous.Talos, m.Name)
				if !m.Config.Upgraded { // Talos does not guarantee that an older version can read a newer configuration.
					boot += ", whose configuration has changed since it ran that version"
				}
				down = append(down, boot)
			}
		}
		return append(down, "verify the Talos version and machine health", "uncordon")
	case step.Install:
		steps := []string{"remove the machine's old etcd member, if any"}
		for _, m := range f.Machines {
			if slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done {
				steps = append(steps,
					fmt.Sprintf("configure %s (this overwrites %s unless Talos is still installed, as after a reset)", m.Name, m.Disk))
			}
		}
		return slices.Concat(steps, volume.Steps(o.AtRisk(f)...), []string{"verify that the machine is healthy"})
	default:
		return append(down, "reboot", "verify that the machine is healthy", "uncordon")
	}
}

// AtRisk returns the unfinished targets whose local volumes the operation may destroy, in processing order.
func (o Operation) AtRisk(f facts.Cluster) []facts.Machine {
	if o.Down != step.Reset && o.Down != step.Install {
		return nil
	}
	return slices.DeleteFunc(o.remaining(f), func(m facts.Machine) bool { return o.Down == step.Install && m.HasTalos })
}

// describeWipes returns the wipe that all targets have in common, and a step for each group of targets that loses more.
func (o Operation) describeWipes(f facts.Cluster) []string {
	common, groups := volume.DescribeReset(facts.Machine{}), map[string][]string{}
	for _, m := range f.Machines {
		if wipe := volume.DescribeReset(m); wipe != common && slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done {
			groups[wipe] = append(groups[wipe], m.Name)
		}
	}
	steps := []string{common}
	for _, wipe := range slices.Sorted(maps.Keys(groups)) {
		steps = append(steps, "on "+step.Summarize(groups[wipe])+": "+wipe)
	}
	return steps
}

// Validate returns a refusal if the operation cannot start or continue with its next machine, or nil. It is a precheck: each guard runs
// again under the lock.
func Validate(f facts.Cluster, o Operation, others []facts.Operation) *guard.Refusal {
	if r := CheckObjects(f, o, others); r != nil {
		return r
	}
	for _, id := range Next(f, o) {
		if o.Turns[id].BootID == "" {
			return o.runGuards(f, id)
		}
	}
	return nil
}

// IsPermanent reports whether a refusal can never be resolved, so that the user must create a new operation.
func IsPermanent(r *guard.Refusal) bool {
	return r != nil && slices.Contains([]reasons.Reason{
		reasons.NoTargets, reasons.RemoveInstead, reasons.NotOffered, reasons.NotAcknowledged, reasons.SelfManaged,
	}, r.Reason)
}

// Drains reports whether the operation drains each target.
func (o Operation) Drains() bool {
	return slices.Contains([]step.Step{step.Reboot, step.Shutdown, step.Rollback, step.Reset}, o.Down)
}

// Access returns the access that the operation needs to each target.
func (o Operation) Access() facts.Access {
	if o.Down == step.Reset {
		return facts.UpdateAndDelete
	}
	return facts.Update
}

// checkTarget refuses a target that the operation must not change. The machine in progress is checked again before each step.
func (o Operation) checkTarget(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	if r := o.checkRole(f, t); r != nil || o.Down == "" || o.Turns[t].Done {
		return r
	}
	m, _ := f.Machine(t)
	return guard.Policy(m, o.Access())
}

// checkRole refuses to reset a control plane, because etcd would be missing a voter indefinitely. It also refuses to shut down the only
// API server that stores the operation.
func (o Operation) checkRole(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	m, _ := f.Machine(t)
	if o.Down == step.Shutdown && f.SelfManaged && m.IsApprovedControlPlane() && f.ApprovedControlPlanes() == 1 {
		return guard.SelfManaged(f.Name, "a shutdown of its only control plane", "Run talosctl shutdown instead")
	}
	if o.Down == step.Reset && m.Role == facts.ControlPlane {
		return guard.Refuse(reasons.RemoveInstead,
			"Remove the machine instead: approve a replacement first, and delete the old TalosMachine when the replacement is an etcd voter",
			"Cannot reset %s: it is a control plane", m.Name)
	}
	return nil
}

// runGuards runs the guards that must pass before a machine is taken out of service.
func (o Operation) runGuards(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	if r := o.checkRole(f, t); r != nil {
		return r
	}
	switch o.Down {
	case step.Install: // The machine is already out of service. The rejoin workflow runs its other guards.
		m, _ := f.Machine(t)
		return rejoin.CheckVolumes(f, m)
	case step.Defragment:
		return guard.Defragment(f, t)
	case step.Rollback:
		return cmp.Or(checkNextBoot(f, t), o.checkRollback(f, t))
	case step.Reset:
		m, _ := f.Machine(t)
		return cmp.Or(guard.ProviderNode(f, t), guard.Reboot(f, t), volume.CheckReset(m), volume.CheckLocal(f, m))
	case step.Shutdown:
		return cmp.Or(checkNextBoot(f, t), guard.ProviderNode(f, t), guard.Reboot(f, t))
	default:
		return cmp.Or(checkNextBoot(f, t), guard.Reboot(f, t))
	}
}

// checkNextBoot refuses to stop a machine that may not boot again.
func checkNextBoot(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	switch m, _ := f.Machine(t); {
	case m.Config.LastKeyFailed:
		return guard.Refuse(reasons.LastKeyFailed, "Correct the cause that the ConfigApplied condition of its TalosMachine names",
			"%s may not boot again, because an encryption key of its volume STATE has failed", m.Name)
	case m.Config.Warnings.Has(facts.RuleUnusableSetting):
		return guard.Refuse(reasons.ConfigRejected, "Correct or remove that setting in configPatches",
			"%s would not start all Kubernetes components after a boot, because of a setting in its status.atProvider.warnings", m.Name)
	}
	return nil
}

// CheckObjects runs the checks that need only Kubernetes objects, so that the webhook can use them.
func CheckObjects(f facts.Cluster, o Operation, others []facts.Operation) *guard.Refusal {
	switch {
	case len(o.Missing) > 0:
		return guard.Refuse(reasons.NoTargets, "Create a new operation that names existing TalosMachines of this cluster",
			"TalosCluster %s has no machine named %s", f.Name, strings.Join(o.Missing, ", "))
	case len(o.Targets) == 0:
		return guard.Refuse(reasons.NoTargets, "Create a new operation that selects existing machines",
			"The operation selects no machine of TalosCluster %s", f.Name)
	}
	for _, t := range o.Targets {
		if r := o.checkTarget(f, t); r != nil {
			return r
		}
	}
	if r := CheckUnfinished(others, false); r != nil {
		return r
	}
	if n := f.ApprovedControlPlanes(); n > 0 && n%2 == 0 {
		return guard.Refuse(reasons.ClusterTransitioning, etcd.EvenCountAdvice(n)+". Resumes automatically when the number is odd",
			"TalosCluster %s has an even number of approved control planes (%d)", f.Name, n)
	}
	return nil
}

// CheckUnfinished returns a refusal if another operation is unfinished. endsTransition is true for an action that makes the number of
// control planes odd again. An operation that only waits for an odd number holds no lock, and does not block such an action. A CA
// rotation that has started blocks nothing, because it may be waiting for another operation.
func CheckUnfinished(others []facts.Operation, endsTransition bool) *guard.Refusal {
	for _, o := range others {
		switch {
		case o.Rotating, o.Deferred && endsTransition:
		case o.Deferred:
			return guard.Refuse(reasons.OperationUnfinished, "Remove or approve a control plane to complete the replacement",
				"TalosOperation %s (%s) is waiting for an odd number of control planes, and then resumes automatically", o.Name, o.Kind)
		default:
			return guard.Refuse(reasons.OperationUnfinished,
				"Wait until it finishes. Or, to cancel it, set its spec.cancel to true",
				"TalosOperation %s (%s) is not finished (phase %s)", o.Name, o.Kind, o.Phase)
		}
	}
	return nil
}

// BlocksRemoval refuses the deletion of a control plane while an operation is unfinished. An operation never blocks the removal of a
// machine that it may be waiting for, because the operation could not end without that removal. The removal guards still apply.
func BlocksRemoval(f facts.Cluster, m facts.Machine, others []facts.Operation) *guard.Refusal {
	others = slices.DeleteFunc(slices.Clone(others), func(o facts.Operation) bool {
		return m.Config.Unreachable || slices.Contains(o.InProgress, m.Name)
	})
	return CheckUnfinished(others, f.ApprovedControlPlanes()%2 == 0)
}

// AlarmNotice describes the etcd alarms that remain after a defragmentation. It is empty if there are none.
func AlarmNotice(f facts.Cluster) string {
	alarms, known := f.Etcd.Alarms.Get()
	switch {
	case !known:
		return "The etcd alarms could not be read afterwards"
	case len(alarms) > 0:
		return "The etcd alarm " + alarms[0].Name + " is still active, and etcd rejects writes. " +
			"When its cause is fixed, disarm the alarm: talosctl etcd alarm disarm"
	}
	return ""
}

// Next returns the machines that are in progress or start next. It returns none once all machines are finished. Control planes are first,
// one at a time, with the etcd leader last so that leadership moves only once. One worker follows alone, and then the other workers
// follow concurrently, up to the limit. Unreachable machines are last, so they do not block others.
func Next(f facts.Cluster, o Operation) []facts.MachineID {
	left := o.remaining(f)
	if len(left) == 0 {
		return nil
	}
	n, limit := 1, MaxConcurrent(f, o)
	for n < len(left) && left[0].Role == facts.Worker && left[n].Role == facts.Worker &&
		(n < limit(left[n]) || o.Turns[left[n].ID].BootID != "") {
		n++
	}
	var next []facts.MachineID
	for _, m := range left[:n] {
		next = append(next, m.ID)
	}
	return next
}

// MaxConcurrent returns how many workers may be in progress when a given one starts. It is 1 until one worker has finished, so that an
// operation that breaks a worker does not reach a second one.
func MaxConcurrent(f facts.Cluster, o Operation) func(facts.Machine) int {
	proven := slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Role == facts.Worker && o.Turns[m.ID].Done })
	if !proven || o.Down == step.Install {
		return func(facts.Machine) int { return 1 }
	}
	return f.Rollout.MaxConcurrentFor
}

// remaining returns the unfinished machines in processing order.
func (o Operation) remaining(f facts.Cluster) []facts.Machine {
	var left []facts.Machine
	for _, m := range f.Machines {
		if slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done {
			left = append(left, m)
		}
	}
	rank := func(m facts.Machine) int {
		switch {
		case o.Turns[m.ID].BootID != "":
			return 0
		case m.Config.Unreachable:
			return 4
		case m.Role == facts.Worker:
			return 3
		case step.NewTarget(f, m).IsLeader():
			return 2
		}
		return 1
	}
	slices.SortFunc(left, func(a, b facts.Machine) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return left
}

// Progress returns the number of finished machines and the total, such as 2/5. It is empty if the operation has no targets.
func (o Operation) Progress() string {
	if len(o.Targets) == 0 {
		return ""
	}
	done := 0
	for _, id := range o.Targets {
		if o.Turns[id].Done {
			done++
		}
	}
	return fmt.Sprintf("%d/%d", done, len(o.Targets))
}
