package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A Member is a machine that comes from a class. It has a VM, a TalosMachine or both, unless it is new.
type Member struct {
	Name string
	// Group is nil if the pool of the machine no longer exists or no longer uses a class.
	Group *Group
	// VM and Machine are the existing objects, or nil.
	VM      *Resource
	Machine *Machine
	// Record is the desired record of the VM. Its phase is the observed one.
	Record Record
	// Report is the state that the VM reports.
	Report machineclass.Report
	// New is true if the VM is created in this reconcile.
	New bool
	// Outdated is true if the class now renders a different VM.
	Outdated bool
	// Unwanted is true if the machine no longer counts toward the size of its group.
	Unwanted bool
	// Conflict names another machine that has the address that the VM reports.
	Conflict string
}

func (m *Member) isReady() bool   { return m.Machine != nil && m.Machine.Ready.True() }
func (m *Member) hasJoined() bool { return m.Machine != nil && m.Machine.HasJoined }
func (m *Member) isAllowed() bool { return m.Machine != nil && m.Machine.Allowed }
func (m *Member) isUsable() bool  { return m.Group != nil && m.Group.Use != nil }

// isProtected reports whether a user has excluded the machine from automatic changes.
func (m *Member) isProtected() bool {
	return m.Machine != nil && (m.Machine.Held || m.Machine.Orphaned)
}

// wasReady reports whether the machine has ever been ready. A machine can join with a Node that never becomes Ready.
func (m *Member) wasReady() bool {
	return m.Record.WasReady || m.isReady() || (m.VM == nil && m.hasJoined())
}

// hasLiveVM reports whether the VM exists and is not being deleted.
func (m *Member) hasLiveVM() bool { return m.VM != nil && !m.VM.Deleting }

// mayBeUntracked reports whether the machine may be a cluster member although it has no approved TalosMachine to remove it.
func (m *Member) mayBeUntracked() bool {
	return m.hasLiveVM() && m.Record.Phase == Attached && (m.Machine == nil || !m.Machine.Approved)
}

func (m *Member) candidate() roster.Candidate {
	c := roster.Candidate{
		Name: m.Name, Outdated: m.Outdated, HasMachine: m.Machine != nil,
		Allowed: m.isAllowed(), Protected: m.isProtected(), Joined: m.hasJoined(), Ready: m.isReady(),
	}
	if m.Machine != nil {
		c.Created = m.Machine.Created
	}

	return c
}

// changedIdentity describes the identity that the VM reports instead of the approved one. It is empty if they match or are not known.
func (m *Member) changedIdentity() string {
	if m.Machine == nil || !m.Machine.Approved {
		return ""
	}

	for _, field := range []struct{ name, reported, pinned string }{
		{"UUID", m.Report.UUID, m.Machine.UUID}, {"MAC address", m.Report.HardwareAddress, m.Machine.forProvider("hardwareAddress")},
	} {
		if field.reported != "" && field.pinned != "" && !strings.EqualFold(field.reported, field.pinned) {
			return fmt.Sprintf("the %s %s instead of %s", field.name, field.reported, field.pinned)
		}
	}

	return ""
}

// observeMembers finds the machines that come from a class, sorted by name.
func (f *Facts) observeMembers() {
	for i := range f.VMs {
		vm := &f.VMs[i]
		m := &Member{Name: vm.Name, VM: vm, Record: vm.Record, Group: f.group(vm.Record.Role, vm.Record.Pool)}

		if machine, exists := f.machine(vm.Name); exists {
			m.Machine = &machine
		}

		if m.isUsable() {
			m.compareWithClass()
		}

		m.Unwanted = m.Machine == nil && (vm.Deleting || vm.Record.Phase == Retiring)
		m.Report = machineclass.Read(m.Record.Expressions, vm.Object)
		f.Members = append(f.Members, m)
	}

	for _, machine := range f.Machines {
		if machine.VM != "" && f.vm(machine.Name) == nil && !f.isListed(machine.Name) {
			f.Members = append(f.Members, &Member{Name: machine.Name, Machine: &machine, Group: f.group(machine.Role, machine.Pool)})
		}
	}

	slices.SortFunc(f.Members, func(a, b *Member) int { return strings.Compare(a.Name, b.Name) })
}

// compareWithClass determines whether the VM is outdated. Corrected expressions apply to all VMs of the same class and kind. The install
// disk and destroysDisk describe the template, so an outdated VM keeps its own.
func (m *Member) compareWithClass() {
	object, err := m.Group.render(m.Name)
	if err != nil {
		return // The VM is left unchanged. The error is reported if a new VM is needed.
	}

	now := m.Group.record(object)
	now.History = m.Record.History

	switch m.Outdated = now.revision() != m.Record.revision(); {
	case !m.Outdated:
		m.Record = now
	case now.Class == m.Record.Class && now.kind() == m.Record.kind():
		m.Record.Expressions = now.Expressions
	}
}

func (r Record) revision() string { return machineclass.Revision(r.Class, r.Object) }

// group returns the group of a machine, or nil. Until the spec is known to be valid, no machine has a group.
func (f *Facts) group(role v1alpha1.MachineRole, pool string) *Group {
	for i := range f.Groups {
		if g := &f.Groups[i]; g.Role == role && g.Pool == pool && f.SpecErr == nil {
			return g
		}
	}

	return nil
}
