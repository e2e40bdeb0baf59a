package topology

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/schedule"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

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

// markUnwanted marks a machine that is removed regardless of the size of its group.
func (f *Facts) markUnwanted(m *Member) {
	switch seen := m.Machine; {
	case slices.Contains(f.Spec.Removals, m.Name):
		m.Unwanted = true
	case seen != nil && (seen.Deleting || (seen.Allowed && !seen.Referenced)):
		f.remove(m)
	case m.Unwanted, m.mayBeUntracked():
	case m.Outdated && !m.hasJoined():
		f.remove(m) // This also replaces the VMs of a broken template after it is corrected.
	case seen == nil && (m.Group == nil || f.exceedsLimit(m)):
		m.Unwanted = true
	}
}

// exceedsLimit reports whether older VMs already use the limit of the class. Two topologies can create VMs at the same moment without
// seeing each other's. The excess is deleted before it receives a configuration.
func (f *Facts) exceedsLimit(m *Member) bool {
	position := slices.IndexFunc(f.ClassVMs[m.Record.Class], func(vm classVM) bool { return vm.name == machineName(*f, m.Name) })

	return m.isUsable() && m.Record.Class == m.Group.From.Class && position >= m.Group.Use.Class.Spec.MaxMachines
}

// remove requests the removal of a machine. A VM without a TalosMachine is deleted directly.
func (f *Facts) remove(m *Member) {
	m.Unwanted = true
	f.requestRemoval(m)
}

func (f *Facts) requestRemoval(m *Member) {
	if m.Machine != nil && !f.isRemovalRequested(m.Name) {
		f.Surplus = append(f.Surplus, m.Name)
	}
}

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

// shrink removes the machines that exceed the size of a group. An outdated machine waits until its replacement is ready, unless it is
// a failed voter.
func (f *Facts) shrink(g *Group) {
	members, n := f.wanted(g), f.desiredVMs(g)
	if len(members) <= n {
		return
	}

	slices.SortFunc(members, func(a, b *Member) int { return roster.CompareRemoval(a.candidate(), b.candidate()) })
	surplus, staying := members[:len(members)-n], members[len(members)-n:]
	waiting := unreadyCurrent(staying)
	ready := len(slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return !m.isReady() }))

	for _, m := range surplus {
		remaining := ready
		if m.isReady() {
			remaining--
		}

		switch {
		case m.mayBeUntracked():
		case m.Outdated && len(waiting) > 0 && remaining < n && (m.Machine == nil || !f.isKnownToHaveFailed(*m.Machine)):
			f.Replacing = fmt.Sprintf("%s is removed when these machines are ready: %s", m.Name, joinTruncated(waiting))
		default:
			f.remove(m)

			ready = remaining
		}
	}
}

// unreadyCurrent returns the names of the machines that have the current template but are not ready.
func unreadyCurrent(members []*Member) []string {
	var names []string

	for _, m := range members {
		if !m.Outdated && !m.isReady() {
			names = append(names, m.Name)
		}
	}

	return names
}

// startReplacement adds one VM to the first group with an outdated machine. Once that VM is ready, shrink removes the outdated machine.
func (f *Facts) startReplacement() {
	for i := range f.Groups {
		g := &f.Groups[i]
		if f.Replacing != "" || !slices.ContainsFunc(f.wanted(g), func(m *Member) bool { return m.Outdated }) {
			continue
		}

		if f.Replacing = f.replacementWait(g); f.Replacing != "" {
			return
		}

		if problem := f.addVM(g); problem != nil {
			f.reportf(g, problem.Reason, "a replacement needs one more VM, but %s", problem.Message)
		}

		return
	}
}

// replacementWait returns the reason why no replacement may start in a group, or an empty string.
func (f *Facts) replacementWait(g *Group) string {
	if i := slices.IndexFunc(f.Members, func(m *Member) bool { return m.Unwanted }); i >= 0 {
		return fmt.Sprintf("the next replacement starts when %s and its VM are deleted", f.Members[i].Name)
	}

	if waiting := unreadyCurrent(f.wanted(g)); len(waiting) > 0 {
		return "the next replacement starts when these machines are ready: " + joinTruncated(waiting) +
			". If a machine is permanently lost, add it to spec.removals"
	}

	opens, invalid := schedule.NextWindow(f.Spec.Rollout.Windows, f.Now)

	switch c := f.Cluster; {
	case f.Spec.Rollout.Paused != "":
		return fmt.Sprintf("the rollout is paused (%s). Remove spec.rollout.paused to continue", f.Spec.Rollout.Paused)
	case invalid != nil:
		return invalid.Error()
	case opens.After(f.Now):
		return "the next replacement starts in the maintenance window at " + opens.UTC().Format(time.RFC3339)
	case g.Role == v1alpha1.RoleControlPlane && (f.Endpoint.Waiting != "" || f.Endpoint.Problem != nil):
		return "the control plane is not replaced while its endpoint cannot be updated"
	case c.Paused:
		return "the TalosCluster is paused. Remove its annotation crossplane.io/paused to continue"
	case !c.Ready.True() || c.Deleting:
		return "the next replacement starts when the TalosCluster is ready"
	case c.Disruption != "" || f.hasPendingRemoval():
		return "the next replacement starts after the current disruption or removal"
	}

	return ""
}

// hasPendingRemoval reports whether a machine is being removed or waits for its removal, or a group has an extra machine.
func (f *Facts) hasPendingRemoval() bool {
	for i := range f.Groups {
		if g := &f.Groups[i]; len(f.wanted(g)) > f.desiredVMs(g) {
			return true
		}
	}

	return slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Deleting || f.isRemovalRequested(m.Name) })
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
