// Package operation judges what people ask for once, such as a reboot of some machines: whether it may begin, whose turn it is, and what
// comes next for that machine. It must never know who asks: admission, the controller and a command line are told the same.
package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// An Operation is what was asked for, and how far it is.
type Operation struct {
	// Down is the step that takes a machine out of service: Reboot, Shutdown, Rollback, Defragment or Reset. Install brings one back instead.
	Down step.Step
	// Targets are the machines that it is for, and Missing the names of those that the cluster does not have.
	Targets []facts.MachineID
	Missing []string
	// Turns are those of machines that have had theirs, or have it.
	Turns map[facts.MachineID]Turn
	// Stopped is true if nothing more may begin: a person has paused it, or called it off.
	Stopped bool
	// Abandoned is true once an operation that is ending has waited long enough for a machine that it took down.
	Abandoned bool
	// RollbackTo is the Talos version that a rollback must reach. It is empty if no target is known to have an older version.
	RollbackTo string
}

// A Turn is how far one machine is.
type Turn struct {
	// BootID is the boot that the machine was in when its turn began.
	BootID string
	// Talos that the machine ran then.
	Talos string
	// NodeBefore is the state of its Node at that time.
	NodeBefore facts.Readiness
	// Done is true once it was seen to end.
	Done bool
}

// Steps that each machine takes, for people. What is written anew is named.
func (o Operation) Steps(f facts.Cluster) []string {
	down := []string{"acquire the lock", "check that etcd keeps its quorum", "cordon", "drain", "move the leadership of etcd"}
	switch o.Down {
	case step.Snapshot:
		return []string{"read what a member of etcd has", "keep it", "verify that all of it is there"}
	case step.Defragment:
		return []string{"acquire the lock", "check that etcd keeps its quorum", "defragment", "verify that nothing is left to give back"}
	case step.Shutdown:
		return append(down, "shut down", "verify that it is off")
	case step.Reset:
		return append(down[:4], "wipe STATE, EPHEMERAL and the volumes in reset.wipe", "verify maintenance mode")
	case step.Rollback:
		for _, m := range f.Machines {
			if slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done && m.Earlier.Talos != "" && !o.isRolledBack(m) {
				boot := fmt.Sprintf("boot Talos %s on %s", m.Earlier.Talos, m.Name)
				if !m.Config.Upgraded { // Talos does not say what an older version can read.
					boot += ", which was given another configuration since it ran that"
				}
				down = append(down, boot)
			}
		}
		return append(down, "verify that it runs that and works", "uncordon")
	case step.Install:
		steps := []string{"its old member of etcd is removed, if it has one"}
		for _, m := range f.Machines {
			if slices.Contains(o.Targets, m.ID) && !o.Turns[m.ID].Done {
				steps = append(steps,
					fmt.Sprintf("configure %s (this overwrites %s unless Talos is still installed, as after a reset)", m.Name, m.Disk))
			}
		}
		return append(steps, "verify that it works")
	default:
		return append(down, "reboot", "verify that it works", "uncordon")
	}
}

// Judge says why an operation may not begin now, or go on with its next machine, and what a person can do about it; nil if it may. It is
// asked before anything is done, and each guard again under the lock.
func Judge(f facts.Cluster, o Operation, others []facts.Operation) *guard.Refusal {
	if r := CheckObjects(f, o, others); r != nil {
		return r
	}
	for _, id := range Next(f, o) {
		if o.Turns[id].BootID == "" {
			return o.guard(f, id)
		}
	}
	return nil
}

// Never reports whether an operation that is refused for this reason can never begin, so that another one has to be created.
func Never(r *guard.Refusal) bool {
	return r != nil && slices.Contains([]reasons.Reason{
		reasons.NoTargets, reasons.RemoveInstead, reasons.NotOffered, reasons.NotAcknowledged,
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
	if r := o.resetsControlPlane(f, t); r != nil || o.Down == "" || o.Turns[t].Done {
		return r
	}
	m, _ := f.Machine(t)
	return guard.Policy(m, o.Access())
}

// resetsControlPlane refuses to wipe a control plane: without its member etcd would have one vote less, for as long as it likes.
func (o Operation) resetsControlPlane(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	if m, _ := f.Machine(t); o.Down == step.Reset && m.Role == facts.ControlPlane {
		return guard.Refuse(reasons.RemoveInstead,
			"Remove the machine instead: approve another one first, and delete its TalosMachine when that one votes",
			"%s is a control plane", m.Name)
	}
	return nil
}

// guard is what is asked before a machine is taken out of service.
func (o Operation) guard(f facts.Cluster, t facts.MachineID) *guard.Refusal {
	if r := o.resetsControlPlane(f, t); r != nil {
		return r
	}
	switch o.Down {
	case step.Install: // It is out of service already. Whether it may join again is asked then.
		return nil
	case step.Defragment:
		return guard.Defragment(f, t)
	case step.Rollback:
		return o.checkRollback(f, t)
	default:
		return guard.Reboot(f, t)
	}
}

// CheckObjects is what objects alone can say about an operation, so that admission can ask it.
func CheckObjects(f facts.Cluster, o Operation, others []facts.Operation) *guard.Refusal {
	switch {
	case len(o.Missing) > 0:
		return guard.Refuse(reasons.NoTargets, "Create another operation with the names of TalosMachines of this cluster",
			"TalosCluster %s has no machine %s", f.Name, strings.Join(o.Missing, ", "))
	case len(o.Targets) == 0:
		return guard.Refuse(reasons.NoTargets, "Create another operation for machines that there are",
			"TalosCluster %s has no machine that this operation is for", f.Name)
	}
	for _, t := range o.Targets {
		if r := o.checkTarget(f, t); r != nil {
			return r
		}
	}
	if r := Unfinished(others, false); r != nil {
		return r
	}
	if n := f.ApprovedControlPlanes(); n > 0 && n%2 == 0 {
		return guard.Refuse(reasons.ClusterTransitioning, etcd.WayToOdd(n)+". This goes on by itself then",
			"TalosCluster %s has %d approved control planes, an even number", f.Name, n)
	}
	return nil
}

// Unfinished refuses what may not begin beside another operation. One that only waits for an odd number of control planes holds nothing,
// so it does not keep that from being reached: it is no reason against what endsTransition.
func Unfinished(others []facts.Operation, endsTransition bool) *guard.Refusal {
	for _, o := range others {
		switch {
		case o.Parked && endsTransition:
		case o.Parked:
			return guard.Refuse(reasons.OperationUnfinished, "Remove or approve a control plane to end the replacement",
				"TalosOperation %s (%s) waits for the control-plane count to be odd again. It resumes by itself then", o.Name, o.Kind)
		default:
			return guard.Refuse(reasons.OperationUnfinished,
				"Wait until it is. Or call it off: set its spec.cancel to true",
				"TalosOperation %s (%s) is not finished (phase %s)", o.Name, o.Kind, o.Phase)
		}
	}
	return nil
}

// BlocksRemoval refuses the deletion of a control plane while an operation is unfinished. An operation never blocks the removal of a
// machine that it may be waiting for, because the operation could not end without that removal. The removal guards still apply.
func BlocksRemoval(f facts.Cluster, m facts.Machine, others []facts.Operation) *guard.Refusal {
	others = slices.DeleteFunc(slices.Clone(others), func(o facts.Operation) bool {
		return m.Config.Away || o.Rotating || slices.Contains(o.InProgress, m.Name)
	})
	return Unfinished(others, f.ApprovedControlPlanes()%2 == 0)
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

// Next are the machines that are worked on now: those whose turns have begun, and who comes next. There are none once all had theirs.
// Control planes go first, one at a time and the leader of etcd last among them, so that it moves once. Of the workers one goes first, and
// then as many together as may. Whoever does not answer keeps nobody waiting.
func Next(f facts.Cluster, o Operation) []facts.MachineID {
	left := o.left(f)
	if len(left) == 0 {
		return nil
	}
	n, together := 1, Together(f, o)
	for n < len(left) && left[0].Role == facts.Worker && left[n].Role == facts.Worker && (n < together || o.Turns[left[n].ID].BootID != "") {
		n++
	}
	var next []facts.MachineID
	for _, m := range left[:n] {
		next = append(next, m.ID)
	}
	return next
}

// Together is how many workers may have their turns at the same time. What takes one down for good reaches no second one.
func Together(f facts.Cluster, o Operation) int {
	proven := slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Role == facts.Worker && o.Turns[m.ID].Done })
	if !proven || o.Down == step.Install {
		return 1
	}
	return max(f.Pace.Together, 1)
}

// left are the machines that did not have their turns yet, the next one first.
func (o Operation) left(f facts.Cluster) []facts.Machine {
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
		case m.Config.Away:
			return 4
		case m.Role == facts.Worker:
			return 3
		case step.Look(f, m).Leads():
			return 2
		}
		return 1
	}
	slices.SortFunc(left, func(a, b facts.Machine) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return left
}

// Progress is how many machines had their turn, of all. It is empty if the operation is for none.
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
