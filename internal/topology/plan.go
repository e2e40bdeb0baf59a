package topology

import (
	"fmt"
	"slices"
	"strings"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A Plan is the desired state of the machines.
type Plan struct {
	// Machines are the desired machines, sorted by name.
	Machines []Planned
	// Kept names the desired machines that are neither listed nor requested for removal.
	Kept []string
	// Removal is the progress of the requested removals.
	Removal Removal
	// VMs is the desired state of the VMs, sorted by name.
	VMs []PlannedVM
}

// Planned is a desired machine. Its spec comes from the topology if it is listed, and from the observed TalosMachine otherwise.
type Planned struct {
	Name   string
	Listed *roster.Machine
	// Observed is the existing TalosMachine, or nil.
	Observed *Machine
	// Allow is true if the machine should have the allow-delete annotation.
	Allow bool
}

// Ready reports whether the machine's Ready condition is true.
func (p Planned) Ready() bool { return p.Observed != nil && p.Observed.Ready.True() }

// isApproved reports whether the machine is approved in the topology or in its TalosMachine.
func (p Planned) isApproved() bool {
	return (p.Listed != nil && p.Listed.Parameters.Approved) || (p.Observed != nil && p.Observed.Approved)
}

// Role returns the role of the machine.
func (p Planned) Role() v1alpha1.MachineRole {
	if p.Listed != nil {
		return p.Listed.Role
	}
	return p.Observed.Role
}

// Decide returns the desired state. It is a pure function: the same facts give the same plan.
func Decide(f Facts) Plan {
	var plan Plan

	switch {
	case f.awaitsTeardown():
		return Plan{Removal: Removal{Step: Nothing, Reason: topology.ReasonNothingToRemove}}
	case f.SpecErr != nil:
		plan = keepObserved(f)
	default:
		plan = planMachines(f)
	}

	// A TalosMachine cannot be removed without its TalosCluster, so none is created before it.
	plan.Machines = slices.DeleteFunc(plan.Machines, func(m Planned) bool { return m.Observed == nil && !f.canComposeCluster() })
	plan.VMs = planVMs(f, plan)

	return plan
}

// planMachines returns the plan for the machines of a valid topology.
func planMachines(f Facts) Plan {
	plan := Plan{Removal: decideRemoval(f)}
	for i := range f.Listed {
		l := &f.Listed[i]
		m, exists := f.machine(l.Name)
		if f.isRemovalRequested(l.Name) && (!exists || f.isLeaving(m)) {
			continue // The machine is removed or being removed. Desiring it would re-create it.
		}
		p := Planned{Name: l.Name, Listed: l}
		if exists {
			p.Observed = &m
		}
		plan.Machines = append(plan.Machines, p)
	}
	for _, m := range f.Machines {
		// Desiring a machine that is already being deleted does not protect it, and would re-create it afterwards.
		if f.isListed(m.Name) || f.isLeaving(m) {
			continue
		}
		plan.Machines = append(plan.Machines, Planned{Name: m.Name, Observed: &m})
		if !f.isRemovalRequested(m.Name) {
			plan.Kept = append(plan.Kept, m.Name)
		}
	}
	switch plan.Removal.Step {
	case Allow:
		for i := range plan.Machines {
			plan.Machines[i].Allow = plan.Machines[i].Name == plan.Removal.Machine
		}
	case Drop:
		plan.Machines = slices.DeleteFunc(plan.Machines, func(p Planned) bool { return p.Name == plan.Removal.Machine })
	case Nothing, Watch:
	}
	slices.SortFunc(plan.Machines, func(a, b Planned) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(plan.Kept)
	return plan
}

// keepObserved returns the plan for an invalid spec. It keeps all machines unchanged and starts no removal. Deletions in progress
// continue.
func keepObserved(f Facts) Plan {
	plan := Plan{Removal: decideRemoval(f)}
	if plan.Removal.Step == Allow || plan.Removal.Step == Drop {
		plan.Removal = Removal{Step: Nothing, Reason: topology.ReasonInvalid, Message: "No machine is removed until the topology is " +
			"valid"}
	}
	for _, m := range f.Machines {
		if m.Referenced && !m.Deleting {
			plan.Machines = append(plan.Machines, Planned{Name: m.Name, Observed: &m})
		}
	}
	return plan
}

// applyClasses determines the machines that come from classes: which ones stay, which are removed, and which VMs are added.
func (f *Facts) applyClasses() {
	for _, m := range f.Members {
		f.markUnwanted(m)
	}

	for i := range f.Groups {
		if g := &f.Groups[i]; g.Use != nil {
			f.shrink(g)
			f.repair(g)
		}
	}

	for _, m := range f.Members {
		if m.Group != nil {
			f.listMember(m)
		}
	}

	for i := range f.Groups {
		g := &f.Groups[i]
		for missing := f.desiredVMs(g) - len(f.wanted(g)); g.Use != nil && missing > 0; missing-- {
			if problem := f.addVM(g); problem != nil {
				f.reportf(g, problem.Reason, "only %d of %d machines can be created: %s", g.Count-missing, g.Count, problem.Message)

				break
			}
		}
	}

	f.startReplacement()
}

// reportf adds a problem of a group to the VMsReady condition.
func (f *Facts) reportf(g *Group, reason, format string, args ...any) {
	f.Problems = append(f.Problems, machineclass.Problem{Reason: reason, Message: g.String() + ": " + fmt.Sprintf(format, args...)})
}
