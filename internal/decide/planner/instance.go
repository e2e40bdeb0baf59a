package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// An Instance is a machine that comes from a class. It has a VM, a TalosMachine or both, unless it is new.
type Instance struct {
	Placement

	Name string
	// Group is nil while the spec is invalid, or if the pool of the machine no longer exists or no longer uses a class.
	Group *Group
	// VM and Machine are the existing objects, or nil. Report is empty without a VM.
	VM      *VM
	Machine *Machine
	Report  Report
	// New is true if the VM is created now. Outdated is true if the class now renders a different VM.
	New, Outdated bool
	// IsReserving is true for a new machine whose VM waits until its address is reserved.
	IsReserving bool
	// Unwanted is true if the machine no longer counts toward the size of its group. Leaving is true if its TalosMachine is being deleted.
	Unwanted, Leaving bool
	// Predecessor names an outdated machine whose DaemonSets this one must run before it is ready for the first time, or is empty.
	Predecessor string
	// Conflict names another machine that has the address that the VM reports.
	Conflict string

	// Next is the history to record. KeepVM and KeepUsage are true if the VM and its Usage are desired.
	Next              History
	KeepVM, KeepUsage bool
	// OrphanVM is true if the VM must keep running when its object is deleted.
	OrphanVM bool
	// Waiting explains why a VM without a TalosMachine is not deleted yet, if that needs a user.
	Waiting string

	// history is the observed one.
	history History
	// isSuperseded is true if a new VM takes the place of its Talos upgrade.
	isSuperseded bool
	// repairStop is the reason why the machine cannot be repaired now, or is empty.
	repairStop string
}

func (m *Instance) isReady() bool   { return m.Machine != nil && m.Machine.Ready.True() }
func (m *Instance) isAllowed() bool { return m.Machine != nil && m.Machine.Allowed }

// HasJoined reports whether the machine has ever been a cluster member.
func (m *Instance) HasJoined() bool { return m.Machine != nil && m.Machine.HasJoined }

// IsUsable reports whether the class of the machine can be used.
func (m *Instance) IsUsable() bool { return m.Group != nil && m.Group.IsUsable }

// isProtected reports whether a user has excluded the machine from automatic changes.
func (m *Instance) isProtected() bool {
	return m.Machine != nil && (m.Machine.Held || m.Machine.Orphaned)
}

// wasReady reports whether the machine has ever been ready. A machine can join with a Node that never becomes Ready.
func (m *Instance) wasReady() bool {
	return m.history.WasReady || m.isReady() || (m.VM == nil && m.HasJoined())
}

// isUnused reports whether the machine has never been a cluster member, under any TalosMachine.
func (m *Instance) isUnused() bool { return !m.HasJoined() && !m.history.WasReady }

// HasLiveVM reports whether the VM exists and is not being deleted.
func (m *Instance) HasLiveVM() bool { return m.VM != nil && !m.VM.Deleting }

// MayBeUntracked reports whether the machine may be a cluster member although it has no approved TalosMachine to remove it.
func (m *Instance) MayBeUntracked() bool {
	return m.HasLiveVM() && m.history.Phase == Attached && (m.Machine == nil || !m.Machine.Approved)
}

// ChangedIdentity describes the identity that the VM reports instead of the approved one. It is empty if they match or are not known.
func (m *Instance) ChangedIdentity() string {
	if m.Machine == nil || !m.Machine.Approved {
		return ""
	}
	for _, field := range []struct{ name, reported, pinned string }{
		{"UUID", m.Report.UUID, m.Machine.PinnedUUID}, {"MAC address", m.Report.HardwareAddress, m.Machine.HardwareAddress},
	} {
		if field.reported != "" && field.pinned != "" && !strings.EqualFold(field.reported, field.pinned) {
			return fmt.Sprintf("the %s %s instead of %s", field.name, field.reported, field.pinned)
		}
	}
	return ""
}

// findInstances pairs the VMs with their TalosMachines.
func (p *planning) findInstances() {
	for i, vm := range p.VMs {
		m := &Instance{Name: vm.Name, VM: &p.VMs[i], Machine: p.machines[vm.Name], Report: vm.Report, history: vm.History}
		m.Group, m.Placement, m.Unwanted = p.group(vm.Role, vm.Pool), vm.Placement, m.Machine == nil && (vm.Deleting || vm.Phase == Retiring)
		p.addInstance(m)
	}
	for i, m := range p.Machines {
		if m.HasVM && p.vms[m.Name] == nil && !p.listed.has[m.Name] {
			reserved := p.Reservations[m.Name].Placement
			p.addInstance(&Instance{Name: m.Name, Machine: &p.Machines[i], Group: p.group(m.Role, m.Pool), Placement: reserved})
		}
	}
	slices.SortFunc(p.out.Instances, byName)
	p.countNames()
	p.markOutdated()
}

func byName(a, b *Instance) int { return cmp.Compare(a.Name, b.Name) }

func (p *planning) addInstance(m *Instance) {
	p.out.Instances, p.instances[m.Name] = append(p.out.Instances, m), m
}

// group returns the group of a machine, or nil.
func (p *planning) group(role Role, pool string) *Group {
	if i := slices.IndexFunc(p.Groups, func(g Group) bool { return g.Role == role && g.Pool == pool }); i >= 0 && p.out.SpecErr == nil {
		return &p.Groups[i]
	}
	return nil
}

// wanted returns the machines that count toward the size of a group.
func (p *planning) wanted(g *Group) []*Instance {
	return slices.DeleteFunc(slices.Clone(p.out.Instances), func(m *Instance) bool { return m.Group != g || m.Unwanted })
}
