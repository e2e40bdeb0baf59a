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

// isLeaving reports whether a machine is being deleted, or was dropped and its deletion is not observed yet.
func (p *planning) isLeaving(m *Machine) bool {
	return m.Deleting || (!m.Referenced && m.Allowed && p.isRequested[m.Name])
}

// decideRemoval advances one requested removal, or explains why none advances. A removal has these steps:
//
//  1. It waits at the gate.
//  2. The machine gets the allow-delete annotation. If the gate closes afterward, the annotation is removed.
//  3. When the annotation is observed and the gate is still open, the machine is dropped from the desired state.
//  4. Crossplane deletes the TalosMachine, and the provider removes the machine. No other removal starts until it is gone, unless the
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
		if going = append(going, m.Name); m.Removal.Message != "" {
			going[len(going)-1] += m.Removal.Suffix()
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
// voter fails, or the number of control planes becomes even, after the leaving machine was dropped. A removal that waits for its local
// volumes does not delay any other.
func (p *planning) waitsFor(leaving, m *Machine) bool {
	if leaving.keepsVolumes() {
		return true
	}
	isAboutEtcd := slices.Contains([]string{
		reasons.OtherMemberUnhealthy, reasons.QuorumWouldBreak, reasons.LearnerPresent, reasons.UnknownMembers, reasons.MembersDisagree,
	}, leaving.Removal.Reason)
	return leaving.Removal.False() && m.Role == ControlPlane &&
		(leaving.Removal.Reason == reasons.ClusterTransitioning || (isAboutEtcd && (p.isFailedVoter(m) || m.Voteless)))
}

// selectRemoval selects one candidate. A machine that already has the allow-delete annotation is first, and the others follow in request
// order. A blocked candidate does not delay the others, so unhealthy machines are removed first.
func (p *planning) selectRemoval(candidates []*Machine) Removal {
	var waits []string
	reason := ""
	slices.SortStableFunc(candidates, func(a, b *Machine) int { return TrueFirst(a.Allowed, b.Allowed) })
	for _, m := range candidates {
		w := p.checkGate(m)
		if w == nil {
			return p.advanceRemoval(m)
		}
		reason, waits = cmp.Or(reason, w.reason), append(waits, fmt.Sprintf("%s: %s", m.Name, w.message))
	}
	return Removal{Step: Nothing, Reason: reason, Message: "Waiting to remove " + strings.Join(waits, "; ")}
}

// advanceRemoval sets the allow-delete annotation first, and drops the machine once the provider has observed the annotation. Its
// VM must be marked first, or the machine would be composed again.
func (p *planning) advanceRemoval(m *Machine) Removal {
	switch vm := p.vms[m.Name]; {
	case p.out.SpecErr != nil:
		return Removal{Step: Nothing, Reason: ReasonInvalid, Message: "No machine is removed until the topology is valid"}
	case m.Allowed && m.Referenced && m.Removable.True() && (vm == nil || vm.Deleting || vm.Phase == Retiring):
		return Removal{Step: Drop, Machine: m.Name, Reason: ReasonRemoving, Message: "Removing " + m.Name}
	}
	return Removal{Step: Allow, Machine: m.Name, Reason: ReasonAllowing, Message: "Allowing the deletion of TalosMachine " + m.Name}
}
