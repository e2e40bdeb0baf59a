package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// request adds machines to the requested removals.
func (p *planning) request(names ...string) {
	for _, name := range names {
		if !p.isRequested[name] {
			p.out.Requested, p.isRequested[name] = append(p.out.Requested, name), true
		}
	}
}

// isLeaving reports whether the removal of a machine has started and is not being canceled.
func (p *planning) isLeaving(m *Machine) bool { return p.isDropped(m) || p.isPreparing(m) }

// isDropped reports whether a machine is being deleted, or was dropped and its deletion is not observed yet.
func (p *planning) isDropped(m *Machine) bool {
	return m.Deleting || (m.looksDropped() && p.isRequested[m.Name])
}

// looksDropped reports whether a machine has lost its reference in the state in which it is dropped. A prepared machine is desired again
// instead, so that a revert can still cancel its removal if Crossplane has not deleted it.
func (m *Machine) looksDropped() bool { return !m.Referenced && m.Allowed && !m.CanPrepare }

// isPreparing reports whether the provider prepares the removal of a machine, and the spec still requests it.
func (p *planning) isPreparing(m *Machine) bool {
	return m.Preparing && p.isRequested[m.Name] && p.out.SpecErr == nil && !p.isDropped(m) && !p.yields(m)
}

// yields reports whether a blocked drain is undone, so that a dead worker is removed first. The drain may be waiting for a pod on that
// worker.
func (p *planning) yields(m *Machine) bool {
	return !m.isDeadWorker() && m.Removal.Reason == reasons.DrainBlocked &&
		slices.ContainsFunc(p.out.Requested, func(name string) bool {
			other := p.machines[name]
			return other != nil && other.isDeadWorker() && !other.Deleting && !other.Orphaned && checkRemovable(other) == nil &&
				!p.awaitsOddCount(other) && p.awaitAdditions(other) == nil
		})
}

// isDeadWorker reports whether the Node of a worker is down, and its removal would not wait for the machine.
func (m *Machine) isDeadWorker() bool {
	return m.Role == Worker && m.isNodeDown() && !m.Ready.True() && (m.RemovesMember || m.Disposable || m.Reachable.True())
}

// isPrepared also covers a removal that finishes before the deletion, such as that of a machine in maintenance mode.
func (m *Machine) isPrepared() bool {
	return m.Preparing && (m.Removal.Reason == reasons.Prepared || m.Removal.Reason == reasons.Removed)
}

// decideRemoval advances one requested removal, or explains why none advances. A removal has these steps:
//
//  1. It waits at the gate.
//  2. The machine gets the allow-delete annotation. If the gate closes afterward, the annotation is removed.
//  3. When the annotation is observed and the gate is still open, the provider prepares the removal, which includes the drain. If the
//     spec no longer requests the removal, both annotations are removed and the provider undoes those steps.
//  4. When the provider reports that the machine is prepared, the machine is dropped from the desired state.
//  5. Crossplane deletes the TalosMachine, and the provider removes the machine. No other removal starts until it is gone, unless the
//     provider waits for that other removal.
func (p *planning) decideRemoval() Removal {
	var gone []string
	var leaving, candidates []*Machine
	for i := range p.Machines {
		if m := &p.Machines[i]; p.isLeaving(m) {
			leaving = append(leaving, m)
		}
	}
	for _, name := range p.out.Requested {
		switch m := p.machines[name]; {
		case m == nil:
			gone = append(gone, name)
		case !p.isLeaving(m):
			if p.checkReplaceable(m) != nil {
				p.out.Unreplaceable = append(p.out.Unreplaceable, name)
			}
			candidates = append(candidates, m)
		}
	}
	switch {
	case len(leaving) > 0:
		return p.watchRemovals(leaving, candidates)
	case len(candidates) > 0:
		return p.selectRemoval(candidates)
	case len(gone) > 0:
		return Removal{Step: Nothing, Reason: ReasonNothingToRemove, Message: "These machines were already removed or never existed: " +
			strings.Join(gone, ", ") + ". Remove them from spec.removals"}
	}
	return Removal{Step: Nothing, Reason: ReasonNothingToRemove, Message: "No removal is requested"}
}

// watchRemovals waits for the machines that are being removed. Only a candidate that all of them wait for can advance.
func (p *planning) watchRemovals(leaving, candidates []*Machine) Removal {
	var going, queue []string
	var awaited []*Machine
	for _, m := range leaving {
		if m.isPrepared() && p.canDrop(m) && p.IsComplete {
			return dropped(m)
		}
		if going = append(going, m.Name); m.Removal.Message != "" {
			going[len(going)-1] += m.Removal.Suffix()
		}
		if p.isDropped(m) {
			going[len(going)-1] += ", which finishes even if the spec is reverted"
		}
	}
	for _, m := range candidates {
		if slices.ContainsFunc(leaving, func(l *Machine) bool { return !p.waitsFor(l, m) }) {
			queue = append(queue, m.Name)
		} else {
			awaited = append(awaited, m)
		}
	}
	r := Removal{Step: Watch, Machine: leaving[0].Name, Reason: ReasonRemoving, Message: "Removal in progress: " + strings.Join(going, "; ")}
	if len(queue) > 0 {
		r.Message += ". One machine is removed at a time. Waiting: " + strings.Join(queue, ", ")
	}
	if len(awaited) > 0 {
		next := p.selectRemoval(awaited)
		if next.Step != Nothing {
			return next
		}
		r.Message += ". " + next.Message
	}
	return r
}

// waitsFor reports whether the provider refuses the removal of a leaving machine until control plane m is removed. That happens if a
// voter fails, or the number of control planes becomes even, after the leaving machine was dropped. A removal that waits for its wipe
// does not delay any other.
func (p *planning) waitsFor(leaving, m *Machine) bool {
	if leaving.awaitsWipe() {
		return true
	}
	isAboutEtcd := slices.Contains([]string{
		reasons.OtherMemberUnhealthy, reasons.QuorumWouldBreak, reasons.LearnerPresent, reasons.UnknownMembers, reasons.MembersDisagree,
	}, leaving.Removal.Reason)
	return leaving.Removal.False() && m.Role == ControlPlane &&
		(leaving.Removal.Reason == reasons.ClusterTransitioning || (isAboutEtcd && (p.isFailedVoter(m) || m.Voteless)))
}

// selectRemoval selects one candidate. A machine that already has the allow-delete annotation is first, then dead workers, and then the
// others in request order. A blocked candidate does not delay the others.
func (p *planning) selectRemoval(candidates []*Machine) Removal {
	var waits []string
	var first *wait
	slices.SortStableFunc(candidates, func(a, b *Machine) int {
		return cmp.Or(TrueFirst(a.Allowed, b.Allowed), TrueFirst(a.isDeadWorker(), b.isDeadWorker()))
	})
	for _, m := range candidates {
		w := p.checkGate(m)
		if w == nil {
			return p.advanceRemoval(m)
		}
		first, waits = cmp.Or(first, w), append(waits, fmt.Sprintf("%s: %s", m.Name, w.message))
	}
	return Removal{Step: Nothing, Reason: first.reason, Cause: first.cause, Message: "Waiting to remove " + strings.Join(waits, "; ")}
}

// advanceRemoval sets the allow-delete annotation first, and starts the removal once the provider has observed the annotation.
func (p *planning) advanceRemoval(m *Machine) Removal {
	switch {
	case p.out.SpecErr != nil:
		return Removal{Step: Nothing, Reason: ReasonInvalid, Message: "No machine is removed until the topology is valid"}
	case !m.Allowed || !m.Removable.True() || !p.canDrop(m):
	case m.CanPrepare:
		return Removal{Step: Prepare, Machine: m.Name, Reason: ReasonRemoving, Message: "Starting the removal of " + m.Name}
	default:
		return dropped(m)
	}
	return Removal{Step: Allow, Machine: m.Name, Reason: ReasonAllowing, Message: "Allowing the deletion of TalosMachine " + m.Name}
}

// canDrop reports whether Crossplane would delete a machine that is not desired. Its VM must be marked first, or the machine would be
// composed again.
func (p *planning) canDrop(m *Machine) bool {
	vm := p.vms[m.Name]
	return m.Referenced && (vm == nil || vm.Deleting || vm.Phase == Retiring)
}

func dropped(m *Machine) Removal {
	return Removal{Step: Drop, Machine: m.Name, Reason: ReasonRemoving, Message: "Removing " + m.Name}
}
