package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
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
//  4. Crossplane deletes the TalosMachine, and the provider removes the machine. No other removal starts until it is gone.
func (p *planning) decideRemoval() Removal {
	var going, gone, queue []string
	var candidates []*Machine
	first := ""
	for i, m := range p.Machines {
		if p.isLeaving(&p.Machines[i]) {
			first, going = cmp.Or(first, m.Name), append(going, describeRemoval(m))
		}
	}
	for _, name := range p.out.Requested {
		switch m := p.machines[name]; {
		case m == nil:
			gone = append(gone, name)
		case !p.isLeaving(m):
			candidates, queue = append(candidates, m), append(queue, name)
		}
	}
	switch {
	case len(going) > 0:
		message := "Removal in progress: " + strings.Join(going, "; ")
		if len(queue) > 0 {
			message += ". One machine is removed at a time. Waiting: " + strings.Join(queue, ", ")
		}
		return Removal{Step: Watch, Machine: first, Reason: ReasonRemoving, Message: message}
	case len(candidates) > 0:
		return p.selectRemoval(candidates)
	case len(gone) > 0:
		return Removal{Step: Nothing, Reason: ReasonNothingToRemove, Message: "These machines were already removed or never existed: " +
			strings.Join(gone, ", ") + ". Remove them from spec.removals"}
	}
	return Removal{Step: Nothing, Reason: ReasonNothingToRemove, Message: "No removal is requested"}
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

// describeRemoval returns the name of a machine with the reason and message of its Removal condition.
func describeRemoval(m Machine) string {
	if m.Removal.Message == "" {
		return m.Name
	}
	return m.Name + m.Removal.Suffix()
}
