package planner

import (
	"cmp"
)

// listInstance lists a machine from a class, if it has a TalosMachine or is ready for one.
//
// The address comes from the VM, or from a TalosMachine that is already approved. A tenant can edit an unapproved TalosMachine, so its
// address is never approved.
func (p *planning) listInstance(m *Instance) {
	if m.Group == nil {
		return
	}
	e := Entry{Name: m.Name, Pool: m.Group.Pool, Role: m.Group.Role, Source: FromClass}
	if seen := m.Machine; seen != nil {
		e.Approved, e.Address, e.At, e.UUID, e.HardwareAddress = seen.Approved, seen.Address, seen.At, seen.UUID, seen.HardwareAddress
	}
	switch {
	case !p.acceptsReport(m):
	case e.Approved && m.Machine.Disposable && p.isRequested[m.Name]:
		// Admission may refuse the new address, and with it the allow-delete annotation. A disposable machine is removed without it.
	case e.Approved:
		e.Address, e.At = m.Report.Address, m.VM.At
	default:
		e.Address, e.At, e.UUID, e.HardwareAddress = m.Report.Address, m.VM.At, m.Report.UUID, m.Report.HardwareAddress
		// Without an effective Usage, deleting the topology could delete the VM of a cluster member.
		e.Approved = m.history.Phase == Attached && m.VM.InUse && p.Usages[m.Name] && (!m.Unwanted || m.history.WasReady)
	}
	if e.Address != "" {
		p.listed.add(e)
	}
}

// acceptsReport reports whether the address of the VM may be given to its TalosMachine.
func (p *planning) acceptsReport(m *Instance) bool {
	if !m.IsUsable() || !m.HasLiveVM() || m.Report.Waiting != "" || m.ChangedIdentity() != "" || (m.Unwanted && m.Machine == nil) {
		return false
	}
	for _, other := range p.machinesAt[m.VM.At] {
		if other != m.Name {
			m.Conflict = other
		}
	}
	m.Conflict = cmp.Or(p.listed.at[m.VM.At], m.Conflict)
	return m.Conflict == ""
}
