package planner

import (
	"fmt"
)

// listOffers adds inventory machines to the list of a pool: those that the pool already uses, and those that it can use.
//
// An approval is copied from an approved entry only when the machine is allocated. After that, the approved identity is read from the
// TalosMachine, so that editing the entry cannot transfer the approval to another machine. Only a pinned machine that has no configuration
// yet gets the new address of its entry.
func (p *planning) listOffers(pool Pool) {
	for _, o := range pool.Offers {
		isUsed := len(p.machinesAt[o.At]) > 0 || p.listed.at[o.At] != "" // The inventory status may not reflect that yet.
		switch m := p.machines[o.Name]; {
		case p.listed.has[o.Name], p.vms[o.Name] != nil:
		case m != nil && m.Pool == pool.Name && o.describes(m):
			if !o.mayMove(m) {
				o.Approved, o.Identity, o.At = m.Approved, m.Identity, m.At
			}
			p.listed.add(o.Entry)
		case m == nil && o.IsFree && o.IsAtSite && o.IsSelected && !isUsed && o.NameErr == nil:
			p.listed.add(o.Entry)
		}
	}
}

// mayMove reports whether a machine gets the address of its offer.
func (o Offer) mayMove(m *Machine) bool {
	return o.Approved && o.IsAtSite && o.hasPinsOf(m) && o.Address != "" && !m.IsBound
}

// describes reports whether an offer has the address or the pins of a machine.
func (o Offer) describes(m *Machine) bool {
	return o.hasPinsOf(m) || o.At == m.At || o.Address == m.Address
}

func (o Offer) hasPinsOf(m *Machine) bool {
	return o.UUID+o.HardwareAddress != "" && o.UUID == m.UUID && o.HardwareAddress == m.HardwareAddress
}

// describeShortage describes a pool with fewer machines than replicas, and the next step.
func describeShortage(pool Pool, has int) string {
	if pool.Inventory == "" {
		return fmt.Sprintf("%s (%d of %d)", pool.Name, has, pool.Replicas)
	}
	why, field := "has no other machine that is free, approved, selected and at the site of the cluster", "replicas"
	if pool.Name == "" {
		why, field = "has too few machines that are free, approved, selected and at the site of the cluster", "spec.controlPlanes.count"
	}
	for _, o := range pool.Offers {
		if o.NameErr != nil && o.IsFree {
			why = "has a free machine that cannot be used because " + o.NameErr.Error()
		}
	}
	return fmt.Sprintf("%s (%d of %d: TalosInventory %q %s. Add machines to the inventory, approve them, or lower %s)",
		pool, has, pool.Replicas, pool.Inventory, why, field)
}
