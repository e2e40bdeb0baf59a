package planner

import (
	"fmt"
)

// checkEdits returns an error if the spec changes what an existing machine or VM cannot change.
func (p *planning) checkEdits() error {
	for _, l := range p.Listed {
		switch m := p.machines[l.Name]; {
		case p.vms[l.Name] != nil:
			return fmt.Errorf("machine %q is listed, but a VM from a class has that name: list it under another name", l.Name)
		case m == nil:
		case m.Role != l.Role:
			return fmt.Errorf("machine %q is a %s and cannot become a %s: remove it from the list and add %q to spec.removals; after it is "+
				"deleted, list it under a new name", l.Name, m.Role, l.Role, l.Name)
		case m.Approved && !l.Approved && m.Identity != l.Identity:
			// A user without permission to approve could otherwise transfer the approval to another machine.
			field, was, listed := m.Difference(l.Identity)
			return fmt.Errorf("machine %q was approved with %s %q but is now listed with %q and without approved: true. Set approved: true "+
				"for it, which requires permission to approve machines, or set %s back to %q", l.Name, field, was, listed, field, was)
		}
	}
	return nil
}

// withApproval keeps the approval of an existing machine, which is irreversible because the machine already has its configuration.
func withApproval(e Entry, m *Machine) Entry {
	e.Approved = e.Approved || (m != nil && m.Approved)
	return e
}
