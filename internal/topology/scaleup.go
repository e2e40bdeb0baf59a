package topology

import (
	"encoding/json"
	"fmt"
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// wanted returns the machines that count toward the size of a group.
func (f *Facts) wanted(g *Group) []*Member {
	return slices.DeleteFunc(slices.Clone(f.Members), func(m *Member) bool { return m.Group != g || m.Unwanted })
}

// desiredVMs returns how many machines the class must supply, in addition to the listed and kept machines of the group.
func (f *Facts) desiredVMs(g *Group) int {
	others := map[string]bool{}

	for _, l := range f.Listed {
		others[l.Name] = l.Role == g.Role && l.Pool == g.Pool
	}

	for _, m := range f.Machines {
		others[m.Name] = m.Role == g.Role && m.Pool == g.Pool && !m.Deleting
	}

	n := g.Count

	for name, isInGroup := range others {
		if isInGroup && f.member(name) == nil && !f.isRemovalRequested(name) {
			n--
		}
	}

	return max(n, 0) + f.blockedReplacements(g)
}

// blockedReplacements counts the machines in spec.removals whose address a new VM of the group has received. That VM cannot join before
// the machine is gone, and the machine waits for a replacement. The VM therefore holds the address while one more VM is created.
func (f *Facts) blockedReplacements(g *Group) int {
	n := 0

	for _, old := range f.Machines {
		at := address.Normalize(old.forProvider("address"))
		if slices.Contains(f.Spec.Removals, old.Name) && !f.isLeaving(old) && slices.ContainsFunc(f.wanted(g), func(m *Member) bool {
			return m.Machine == nil && address.Normalize(m.Report.Address) == at
		}) {
			n++
		}
	}

	return n
}

// member returns the machine from a class with the given name, or nil.
func (f Facts) member(name string) *Member {
	if i := slices.IndexFunc(f.Members, func(m *Member) bool { return m.Name == name }); i >= 0 {
		return f.Members[i]
	}

	return nil
}

// vmOverhead covers the metadata of a VM and its Usage in the response of the function.
const vmOverhead = 1400

// addVM adds a new machine to a group. It takes the lowest free number, so that a repeated reconcile creates the same VM.
func (f *Facts) addVM(g *Group) *machineclass.Problem {
	class, limit := g.From.Class, g.Use.Class.Spec.MaxMachines
	if len(f.ClassVMs[class]) >= limit {
		return &machineclass.Problem{Reason: topology.ReasonLimitReached, Message: fmt.Sprintf("TalosMachineClass %q allows only %d VMs in "+
			"this namespace. Use fewer machines, or have an administrator raise its spec.maxMachines", class, limit)}
	}

	name := f.freeName(g)

	object, err := g.render(name)
	if err != nil {
		return invalidClass(err)
	}

	m := &Member{Name: name, Group: g, Record: g.record(object), New: true}
	if f.size()+m.size() > roster.MaxSize {
		return &machineclass.Problem{Reason: topology.ReasonLimitReached, Message: fmt.Sprintf("the topology would compose more than %d KiB. "+
			"Use fewer machines, or a class with a smaller template", roster.MaxSize>>10)}
	}

	f.Size += m.size()
	f.Members = append(f.Members, m)
	f.ClassVMs[class] = append(f.ClassVMs[class], classVM{name: machineName(*f, name)})

	return nil
}

// size returns the estimated size of the composed resources.
func (f *Facts) size() int {
	if f.Size == 0 {
		f.Size = roster.Size(f.Owner.Base(), f.Spec)
		for _, m := range f.Members {
			f.Size += m.size()
		}
	}

	return f.Size
}

// size estimates the size of the VM and its Usage. Protobuf needs up to twice the bytes of JSON for the object, and the annotation adds
// one copy.
func (m *Member) size() int {
	data, _ := json.Marshal(m.Record) // A record consists of JSON values.

	return vmOverhead + 3*len(data)
}

func (f *Facts) freeName(g *Group) string {
	for n := 1; ; n++ {
		name := g.MachineName(n)
		if _, exists := f.machine(name); !f.VMNames[machineName(*f, name)] && !exists && f.member(name) == nil && !f.isListed(name) &&
			!f.isRemovalRequested(name) && f.Foreign[name] == nil {
			return name
		}
	}
}
