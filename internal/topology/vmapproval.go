package topology

import (
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// listMember adds the machine to the listed machines, if it has a TalosMachine or is ready for one.
//
// The address comes from the VM, or from a TalosMachine that is already approved. A tenant can edit an unapproved TalosMachine, so its
// address is never approved.
func (f *Facts) listMember(m *Member) {
	entry := topology.Machine{Name: m.Name}
	if seen := m.Machine; seen != nil {
		entry.Approved, entry.Address = seen.Approved, seen.forProvider("address")
		entry.UUID, entry.HardwareAddress = seen.forProvider("uuid"), seen.forProvider("hardwareAddress")
	}

	switch {
	case !f.acceptsReport(m):
	case entry.Approved && m.Machine.Disposable && f.isRemovalRequested(m.Name):
		// Admission may refuse the new address, and with it the allow-delete annotation. A disposable machine is removed without it.
	case entry.Approved:
		entry.Address = m.Report.Address
	default:
		entry.Address, entry.UUID, entry.HardwareAddress = m.Report.Address, m.Report.UUID, m.Report.HardwareAddress
		// Without an effective Usage, deleting the topology could delete the VM of a cluster member.
		entry.Approved = m.Record.Phase == Attached && f.isVMProtected(m) && (!m.Unwanted || m.Record.WasReady)
	}

	if entry.Address == "" {
		return
	}

	install, destroysDisk := m.Record.Install, m.Record.DestroysDisk
	if m.VM == nil {
		install, destroysDisk = m.Machine.Install, m.Machine.Disposable
	}

	f.Listed = append(f.Listed, roster.FromClass(m.Group.Group, entry, install, destroysDisk))
}

// isVMProtected reports whether Crossplane refuses to delete the VM while its TalosMachine exists.
func (f Facts) isVMProtected(m *Member) bool {
	usage := f.Usages[prefixVMUsage+m.Name]

	return m.VM != nil && m.VM.InUse && usage != nil && usage.GetDeletionTimestamp() == nil &&
		usage.Status.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue
}

// acceptsReport reports whether the address of the VM may be given to its TalosMachine.
func (f *Facts) acceptsReport(m *Member) bool {
	if !m.isUsable() || !m.hasLiveVM() || m.Report.Waiting != "" || m.changedIdentity() != "" || (m.Unwanted && m.Machine == nil) {
		return false
	}

	at := address.Normalize(m.Report.Address)

	for _, other := range f.Machines {
		if other.Name != m.Name && address.Normalize(other.forProvider("address")) == at {
			m.Conflict = other.Name
		}
	}

	for _, other := range f.Listed {
		if address.Normalize(other.Parameters.Address) == at {
			m.Conflict = other.Name
		}
	}

	return m.Conflict == ""
}
