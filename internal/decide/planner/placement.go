package planner

import (
	"cmp"
	"slices"
)

// place selects the failure domain, the address and the Talos version of a new machine. It returns false if no address is free.
//
// Topologies in different namespaces cannot lock each other. Each one therefore reserves an address first, and creates the VM only when
// a query returns that reservation and no other user of the address. The later of two reservations always observes the earlier one.
func (p *planning) place(m *Instance) bool {
	g := m.Group
	reserved, hasReservation := p.Reservations[m.Name]
	m.Placement = Placement{FailureDomain: reserved.FailureDomain, TalosVersion: p.imageVersion(g)}
	if !slices.Contains(g.Domains, m.FailureDomain) {
		m.FailureDomain = p.selectDomain(g)
	}
	if len(g.Addresses) == 0 {
		return true
	}
	if at := reserved.AssignedAddress; slices.Contains(g.Addresses, at) && !p.isAddressTaken(at, m.Name) {
		m.AssignedAddress, m.IsReserving = at, !reserved.IsListed
		return true
	}
	first := 0
	if hasReservation {
		first = p.Seed + slices.Index(g.Addresses, reserved.AssignedAddress) + 1
	}
	for i := range g.Addresses {
		if at := g.Addresses[(first+i)%len(g.Addresses)]; !p.isAddressTaken(at, m.Name) {
			m.AssignedAddress, m.IsReserving = at, true
			return true
		}
	}
	return false
}

// isAddressTaken reports whether another topology, or a machine other than the given one, uses an address.
func (p *planning) isAddressTaken(at, machine string) bool {
	return p.Held[at] || cmp.Or(p.assigned[at], machine) != machine
}

// indexAddresses records the machine that uses each address. A VM or a machine takes precedence over a reservation.
func (p *planning) indexAddresses() {
	for name, r := range p.Reservations {
		p.assigned[r.AssignedAddress] = max(name, p.assigned[r.AssignedAddress])
	}
	for _, l := range p.Listed {
		p.assigned[l.Address] = l.Name
	}
	for _, m := range p.Machines {
		p.assigned[m.Address] = m.Name
	}
	for _, vm := range p.VMs {
		p.assigned[vm.AssignedAddress] = vm.Name
	}
}

// selectDomain returns the failure domain with the fewest current machines of a group, so that a rolling replacement stays spread. It
// avoids a domain that is probably down.
func (p *planning) selectDomain(g *Group) string {
	if len(g.Domains) == 0 {
		return ""
	}
	failed, current, outdated := map[string]int{}, map[string]int{}, map[string]int{}
	for _, m := range p.out.Instances {
		switch {
		case m.Group != g:
		case m.Unwanted && p.hasFailedWithDomain(m):
			failed[m.FailureDomain]++
		case m.Unwanted:
		case m.Outdated:
			outdated[m.FailureDomain]++
		default:
			current[m.FailureDomain]++
		}
	}
	return slices.MinFunc(g.Domains, func(a, b string) int {
		return cmp.Or(failed[a]-failed[b], current[a]-current[b], outdated[a]-outdated[b])
	})
}

// hasFailedWithDomain reports whether a machine is probably removed because its failure domain is down. The failure of a single VM is
// no evidence, because its replacement must keep the spread.
func (p *planning) hasFailedWithDomain(m *Instance) bool {
	if !m.wasReady() {
		return slices.Contains(p.Removals, m.Name)
	}
	return m.isDown() && slices.ContainsFunc(p.out.Instances, func(other *Instance) bool {
		return other != m && other.FailureDomain == m.FailureDomain && other.isDown()
	})
}
