package topology

import (
	"fmt"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// applyReplicas reduces the machine list of each pool with replicas to the machines that should run. Running machines stay, new machines
// are added in list order, and surplus machines are removed, most recently added first. Unused machines remain in maintenance mode and
// receive no calls.
func (f *Facts) applyReplicas() {
	for _, p := range f.Spec.Pools {
		if p.Replicas == nil {
			continue
		}
		f.addInventoryMachines(p)
		taken, surplus := f.selectMachines(p, *p.Replicas)
		f.Surplus = append(f.Surplus, surplus...)
		switch {
		case !f.isSourceKnown(p):
			f.MissingInventory = append(f.MissingInventory, fmt.Sprintf("%s (TalosInventory %q)", p.Name, p.From.Inventory))
		case len(taken) < *p.Replicas && (p.From == nil || usesInventory(p)):
			f.Short = append(f.Short, f.describeShortage(p, len(taken)))
		}
		f.Listed = slices.DeleteFunc(f.Listed, func(l roster.Machine) bool {
			return l.Pool == p.Name && !slices.Contains(taken, l.Name) && !f.isRemovalRequested(l.Name)
		})
	}
}

// selectMachines returns up to n machines of a pool, and the running machines that exceed n. A machine in spec.removals is in neither
// list, so another machine replaces it.
func (f *Facts) selectMachines(p topology.Pool, n int) (taken, surplus []string) {
	var running []Machine
	var free []string
	for _, l := range f.candidates(p) {
		m, exists := f.machine(l.Name)
		switch {
		case f.isRemovalRequested(l.Name), m.Deleting:
		case exists && m.Allowed && !m.Referenced:
			surplus = append(surplus, l.Name) // The machine was just dropped.
		case exists:
			running = append(running, m)
		case l.Parameters.Approved:
			free = append(free, l.Name)
		}
	}
	slices.SortStableFunc(running, func(a, b Machine) int { return a.Created.Compare(b.Created) })
	if !f.isSourceKnown(p) {
		n = max(n, len(running)) // Never scale down while the inventory is unavailable.
	}
	for _, m := range running[:min(n, len(running))] {
		taken = append(taken, m.Name)
	}
	for _, m := range slices.Backward(running[len(taken):]) {
		surplus = append(surplus, m.Name)
	}
	return append(taken, free[:min(n-len(taken), len(free))]...), surplus
}

// candidates returns the listed machines of a pool. It includes machines from an inventory even if their entry was deleted.
func (f *Facts) candidates(p topology.Pool) []roster.Machine {
	var out []roster.Machine
	for _, l := range f.Listed {
		if l.Pool == p.Name {
			out = append(out, l)
		}
	}
	for _, m := range f.Machines {
		if usesInventory(p) && m.Pool == p.Name && !f.isListed(m.Name) {
			out = append(out, roster.Machine{Name: m.Name})
		}
	}
	return out
}

// removals returns the names of the machines to remove: those in spec.removals and those that exceed replicas.
func (f Facts) removals() []string { return slices.Concat(f.Spec.Removals, f.Surplus) }
