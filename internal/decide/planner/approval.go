package planner

import (
	"fmt"
	"slices"
)

// checkEdits returns an error if the spec changes what an existing machine or VM cannot change.
func (p *planning) checkEdits() error {
	for _, l := range p.Listed {
		switch m := p.machines[l.Name]; {
		case p.vms[l.Name] != nil:
			return fmt.Errorf("machine %q is listed, but a VM from a class has that name: list it under another name", l.Name)
		case m == nil:
			if err := p.checkRename(l); err != nil {
				return err
			}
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
	for i := range p.Machines {
		if m := &p.Machines[i]; m.Approved && m.Site != p.Site && !m.Deleting && !p.isApprovedAtSite(m) {
			return fmt.Errorf("machine %q was approved for the site %q. Approve it for the new site in its list, inventory or class, or set "+
				"spec.site back", m.Name, m.Site)
		}
	}
	return nil
}

// isApprovedAtSite reports whether the source of a machine approves it for the site of the topology. Its address may belong to another
// machine there.
func (p *planning) isApprovedAtSite(m *Machine) bool {
	if g := p.group(m.Role, m.Pool); p.vms[m.Name] != nil {
		return g != nil && g.IsUsable
	}
	approves := func(e Entry) bool { return e.Name == m.Name && e.Approved }
	return slices.ContainsFunc(p.Listed, approves) || slices.ContainsFunc(p.Pools, func(pool Pool) bool {
		return slices.ContainsFunc(pool.Offers, func(o Offer) bool { return approves(o.Entry) && o.IsAtSite && o.describes(m) })
	})
}

// previousAt returns the unlisted machine that has the address of a new one, or nil. Admission refuses the new one until it is gone.
func (p *planning) previousAt(l Entry) *Machine {
	for _, name := range p.machinesAt[l.At] {
		if m := p.machines[name]; l.Source == FromSpec && p.machines[l.Name] == nil && !m.HasVM && !p.listed.has[name] {
			return m
		}
	}
	return nil
}

// checkRename returns an error if a new machine has the address of a machine that cannot be removed first.
func (p *planning) checkRename(l Entry) error {
	old := p.previousAt(l)
	if old == nil || old.Deleting {
		return nil
	}
	if !p.isRequested[old.Name] {
		return fmt.Errorf("machine %q has the address of machine %q: list it under its previous name, or add %[2]q to spec.removals, which "+
			"wipes it before it joins again", l.Name, old.Name)
	}
	others := slices.DeleteFunc(slices.Clone(p.Listed), func(e Entry) bool { return e.Role != ControlPlane || p.previousAt(e) != nil })
	if old.Role == ControlPlane && old.Approved && !old.Voteless && len(others) < p.ControlPlanes && !p.HasControlPlaneClass() {
		return fmt.Errorf("machine %q has the address of control plane %q, and too few control planes would remain without both: list a "+
			"spare machine as its replacement first", l.Name, old.Name)
	}
	return nil
}

// withApproval keeps the approval of an existing machine, which is irreversible because the machine already has its configuration.
func withApproval(e Entry, m *Machine) Entry {
	e.Approved = e.Approved || (m != nil && m.Approved)
	return e
}
