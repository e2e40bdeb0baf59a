package planner

import (
	"fmt"
	"slices"
)

// MaxSize limits the composed resources. Crossplane accepts 4 MiB from a composition function; the rest is reserved for the connection
// Secret, the status, and machines that are kept until they are removed.
const MaxSize = 3584 << 10

// scaleUp adds the VMs that a group lacks.
func (p *planning) scaleUp(g *Group) {
	for missing := p.desiredVMs(g) - len(p.wanted(g)); missing > 0; missing-- {
		if problem := p.addVM(g); problem != nil {
			p.reportf(g, problem.Reason, "only %d of %d machines can be created: %s", g.Count-missing, g.Count, problem.Message)
			return
		}
	}
}

// desiredVMs returns how many machines the class must supply, in addition to the listed and kept machines of the group.
func (p *planning) desiredVMs(g *Group) int {
	n := g.Count
	counts := func(e Entry) bool {
		return e.Role == g.Role && e.Pool == g.Pool && p.instances[e.Name] == nil && !p.isRequested[e.Name]
	}
	for _, l := range p.listed.all {
		if p.machines[l.Name] == nil && counts(l) {
			n--
		}
	}
	for _, m := range p.Machines {
		if !m.Deleting && counts(m.Entry) {
			n--
		}
	}
	return max(n, 0) + p.blockedReplacements(g)
}

// blockedReplacements counts the machines in spec.removals whose address a new VM of the group has received. That VM cannot join before
// the machine is gone, and the machine waits for a replacement. The VM therefore holds the address while one more VM is created.
func (p *planning) blockedReplacements(g *Group) int {
	n := 0
	for i, old := range p.Machines {
		hasAddress := func(m *Instance) bool { return m.Machine == nil && m.VM != nil && m.VM.At == old.At }
		if slices.Contains(p.Removals, old.Name) && !p.isLeaving(&p.Machines[i]) && slices.ContainsFunc(p.wanted(g), hasAddress) {
			n++
		}
	}
	return n
}

// addVM adds a new machine to a group, or returns the reason why it cannot.
func (p *planning) addVM(g *Group) *Problem {
	if len(p.ClassVMs[g.Class])+p.added[g.Class] >= g.Limit {
		return &Problem{Reason: ReasonLimitReached, Message: fmt.Sprintf("TalosMachineClass %q allows only %d VMs in "+
			"this namespace. Use fewer machines, or have an administrator raise its spec.maxMachines", g.Class, g.Limit)}
	}
	if g.Refusal != "" {
		return &Problem{Reason: ReasonVMFailed, Message: "the API server has refused a VM: " + g.Refusal +
			". Resumes automatically when the cause is fixed"}
	}
	m := &Instance{Name: p.nextName(g), Group: g, New: true, history: History{Phase: Pending}}
	if !p.place(m) {
		return &Problem{Reason: ReasonLimitReached, Message: fmt.Sprintf("TalosMachineClass %q has no free address. Use fewer machines, or "+
			"have an administrator extend its spec.addresses", g.Class)}
	}
	if g.Measure != nil {
		size, err := g.Measure(m.Name, m.Placement)
		if err != nil {
			return &Problem{Reason: ReasonTemplateInvalid, Message: err.Error()}
		}
		if p.Size+p.addedSize+size > MaxSize {
			return &Problem{Reason: ReasonLimitReached, Message: fmt.Sprintf("the topology would compose more than %d KiB. "+
				"Use fewer machines, or a class with a smaller template", MaxSize>>10)}
		}
		p.addedSize += size
	}
	p.added[g.Class]++
	p.assigned[m.AssignedAddress] = m.Name
	p.addInstance(m)
	return nil
}
