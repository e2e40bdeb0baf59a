package planner

import (
	"cmp"
	"fmt"
	"slices"
)

// applyReplicas reduces the machine list of each pool with replicas to the machines that should run. Running machines stay, new machines
// are added in list order, and surplus machines are removed: those without local data first, and then the most recently added.
// Unused machines remain in maintenance mode and receive no calls.
func (p *planning) applyReplicas() {
	for _, pool := range p.Pools {
		p.listOffers(pool)
		taken, surplus := p.selectMachines(pool)
		p.request(surplus...)
		switch {
		case pool.IsUnavailable:
			p.out.MissingInventory = append(p.out.MissingInventory, fmt.Sprintf("%s (TalosInventory %q)", pool, pool.Inventory))
		case len(taken) < pool.Replicas && !pool.HasClass:
			p.out.Short = append(p.out.Short, describeShortage(pool, len(taken)))
		}
		p.listed = newEntries(slices.DeleteFunc(p.listed.all, func(l Entry) bool {
			return l.Pool == pool.Name && !slices.Contains(taken, l.Name) && !p.isRequested[l.Name]
		}), len(p.listed.all))
	}
}

// selectMachines returns the machines of a pool up to its replicas, and the running machines that exceed them. A machine in
// spec.removals is in neither list, so another machine replaces it.
func (p *planning) selectMachines(pool Pool) (taken, surplus []string) {
	var running []*Machine
	var free []string
	leaving := 0
	for _, l := range p.candidates(pool) {
		switch m := p.machines[l.Name]; {
		case m != nil && (p.isRequested[l.Name] || m.Deleting):
			leaving++
		case p.isRequested[l.Name]:
		case m != nil && m.looksDropped():
			surplus = append(surplus, l.Name) // The machine was just dropped.
		case m != nil:
			running = append(running, m)
		case l.Approved:
			free = append(free, l.Name)
		}
	}
	slices.SortStableFunc(running, func(a, b *Machine) int {
		return cmp.Or(cmp.Compare(b.dataRank(), a.dataRank()), a.Created.Compare(b.Created))
	})
	n := max(pool.Replicas, 0)
	if pool.IsUnavailable {
		n = max(n, len(running)) // Never scale down while the inventory is unavailable.
	}
	for _, m := range running[:min(n, len(running))] {
		taken = append(taken, m.Name)
	}
	for _, m := range slices.Backward(running[len(taken):]) {
		surplus = append(surplus, m.Name)
	}
	vacant := max(n-len(taken)-p.countUnlisted(pool), 0)
	// Control planes are added together, because an even number would block other work indefinitely. A replacement keeps the number.
	if pool.Name == "" && max(len(free), leaving) < vacant {
		return taken, surplus
	}
	return append(taken, free[:min(vacant, len(free))]...), surplus
}

// countUnlisted counts the machines that a pool keeps although its list no longer has them. No spare replaces such a machine, because
// restoring the list would wipe the spare.
func (p *planning) countUnlisted(pool Pool) (n int) {
	for i := range p.Machines {
		m := &p.Machines[i]
		if pool.Inventory == "" && m.Pool == pool.Name && !m.HasVM && !p.listed.has[m.Name] && !p.isRequested[m.Name] && !p.isLeaving(m) {
			n++
		}
	}
	return n
}

// candidates returns the listed machines of a pool. It includes machines from an inventory even if their entry was deleted.
func (p *planning) candidates(pool Pool) []Entry {
	all := slices.DeleteFunc(slices.Clone(p.listed.all), func(l Entry) bool { return l.Pool != pool.Name })
	for _, m := range p.Machines {
		if pool.Inventory != "" && m.Pool == pool.Name && !p.listed.has[m.Name] {
			all = append(all, m.Entry)
		}
	}
	return all
}
