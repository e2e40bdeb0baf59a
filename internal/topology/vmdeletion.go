package topology

import (
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A PlannedVM is the desired state of the VM of a machine.
type PlannedVM struct {
	*Member

	// Phase is the phase to record.
	Phase Phase
	// KeepVM and KeepUsage are true if the VM and its Usage are desired.
	KeepVM, KeepUsage bool
	// Waiting explains why a VM without a TalosMachine is not deleted yet, if that needs a user.
	Waiting string
}

// planVMs returns the desired state of the VMs for the given plan of the machines.
func planVMs(f Facts, p Plan) []PlannedVM {
	out := make([]PlannedVM, 0, len(f.Members))
	for _, m := range f.Members {
		out = append(out, planVM(f, p, m))
	}

	slices.SortFunc(out, func(a, b PlannedVM) int { return strings.Compare(a.Name, b.Name) })

	return out
}

// planVM deletes in three reconciles: the TalosMachine until it is gone, then the Usage, then the VM. Crossplane removes the composite
// label from a resource that is no longer desired, and a Usage without that label does not wait for the TalosMachine.
func planVM(f Facts, p Plan, m *Member) PlannedVM {
	v := PlannedVM{Member: m, Phase: nextPhase(f, p, m), KeepVM: m.New || m.hasLiveVM()}
	hasUsage := f.Usages[prefixVMUsage+m.Name] != nil

	if !m.hasLiveVM() {
		// Desiring a deleted VM would create it again, with an empty disk. A VM is also not found if its reference and its class are both
		// lost, so its Usage stays.
		v.KeepUsage = hasUsage && m.VM == nil && m.Machine != nil

		return v
	}

	if m.Machine != nil || m.Record.Phase != Retiring || !f.Gone[m.Name] {
		v.KeepUsage = hasUsage || m.Machine != nil || p.hasMachine(m.Name)

		return v
	}

	switch {
	case f.mayBeEtcdMember(m):
		v.KeepUsage, v.Waiting = hasUsage, "the TalosCluster does not confirm that the machine has left etcd. If the cluster reports an etcd "+
			"member without a TalosMachine, remove it with talosctl etcd remove-member"
	case hasUsage || m.VM.InUse:
	default:
		v.KeepVM = false
	}

	// Crossplane has already deleted a retiring VM that it no longer references, even if its cache does not show that yet. The
	// exception is a VM without an owner reference, which regains it by being desired.
	v.KeepVM = (v.KeepVM && m.VM.Referenced) || !m.VM.Controlled

	return v
}

func (p Plan) hasMachine(name string) bool {
	return slices.ContainsFunc(p.Machines, func(m Planned) bool { return m.Name == name })
}

// nextPhase returns the phase to record on a VM.
func nextPhase(f Facts, p Plan, m *Member) Phase {
	switch seen := m.Machine; {
	case seen == nil && m.Unwanted:
		return Retiring
	case seen == nil:
		return m.Record.Phase
	case seen.Orphaned:
		return Attached // Deleting its TalosMachine leaves the machine in the cluster.
	case f.isLeaving(*seen), p.Removal.Machine == m.Name:
		return Retiring
	}

	return Attached
}

// mayBeEtcdMember reports whether the etcd members are unknown, or include the machine or a member without a TalosMachine. That happens
// if a TalosMachine disappears without its removal, for example in a restore or because its finalizer was removed.
func (f Facts) mayBeEtcdMember(m *Member) bool {
	c := f.Cluster
	if m.Record.Role != v1alpha1.RoleControlPlane || !m.Record.WasAttached || (c.Exists && !c.Bootstrapped) {
		return false
	}

	return len(c.EtcdMachines) == 0 || slices.Contains(c.EtcdMachines, "") || slices.Contains(c.EtcdMachines, machineName(f, m.Name))
}
