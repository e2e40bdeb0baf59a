package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// desireVMs decides for each machine from a class whether its VM and its Usage stay.
func (p *planning) desireVMs() {
	isDesired := map[string]bool{}
	for _, m := range p.out.Machines {
		isDesired[m.Name] = true
	}
	slices.SortFunc(p.out.Instances, byName)
	for _, m := range p.out.Instances {
		m.Leaving = m.Machine != nil && p.isLeaving(m.Machine)
		p.recordHistory(m)
		p.desireVM(m, isDesired[m.Name])
		// No function runs in a teardown, so the VM must be orphaned before the topology may be deleted.
		if m.OrphanVM = m.HasLiveVM() && m.Machine != nil && m.Machine.Orphaned; m.OrphanVM && !m.VM.IsOrphaned {
			p.out.Endangered = append(p.out.Endangered, m.Name)
		}
	}
}

// recordHistory sets the history to record on a VM.
func (p *planning) recordHistory(m *Instance) {
	phase := p.nextPhase(m)
	m.Next = History{
		Phase: phase, WasAttached: m.history.WasAttached || phase == Attached, WasReady: m.wasReady(), MachineUID: m.history.MachineUID,
	}
	if m.Machine != nil && m.Machine.Approved {
		m.Next.MachineUID = m.Machine.UID
	}
	if phase == Retiring && p.isUnconfirmed(m) {
		m.Next.Unconfirmed = cmp.Or(m.history.Unconfirmed, p.Now.UTC().Truncate(time.Second))
	}
	p.trackRepair(m)
	p.trackSupersession(m)
}

// confirmationTime is how long a VM waits for the confirmation of its removal. Crossplane may observe the TalosCluster later than the
// end of the TalosMachine.
const confirmationTime = 30 * time.Second

// isUnconfirmed reports whether the TalosMachine of a VM was approved and is gone, but the provider has not confirmed a removal. That
// happens after a canceled removal, a restore, or the removal of a finalizer. The machine may still run pods.
func (p *planning) isUnconfirmed(m *Instance) bool {
	h := m.history
	return m.Machine == nil && (h.MachineUID != "" || h.WasReady) && !slices.Contains(p.Cluster.Removed, h.MachineUID) &&
		(!slices.Contains(p.Abandoned, m.Name) || !slices.Contains(p.Removals, m.Name))
}

// desireVM deletes in three reconciles: the TalosMachine until it is gone, then the Usage, then the VM. Crossplane removes the composite
// label from a resource that is no longer desired, and a Usage without that label does not wait for the TalosMachine.
func (p *planning) desireVM(m *Instance, getsMachine bool) {
	_, hasUsage := p.Usages[m.Name]
	switch m.KeepVM = (m.New && !m.IsReserving) || m.HasLiveVM(); {
	case !m.HasLiveVM():
		// Desiring a deleted VM would create it again, with an empty disk. A VM is also not found if its reference and its class are both
		// lost, so its Usage stays.
		m.KeepUsage = hasUsage && m.VM == nil && m.Machine != nil
		return
	case m.Machine != nil || m.VM.Phase != Retiring || !m.VM.IsMachineGone:
		m.KeepUsage = hasUsage || m.Machine != nil || getsMachine
		return
	case p.isUnconfirmed(m):
		m.KeepUsage = hasUsage
		p.reportUnconfirmed(m)
		return
	case p.mayBeEtcdMember(m.VM):
		m.KeepUsage, m.Waiting = hasUsage, "the TalosCluster does not confirm that the machine has left etcd. If the cluster reports an etcd "+
			"member without a TalosMachine, remove it with talosctl etcd remove-member"
	default:
		m.KeepVM = hasUsage || m.VM.InUse
	}
	// Crossplane has already deleted a retiring VM that it no longer references, even if its cache does not show that yet. The
	// exception is a VM without an owner reference, which regains it by being desired.
	m.KeepVM = (m.KeepVM && m.VM.Referenced) || !m.VM.Controlled
}

func (p *planning) reportUnconfirmed(m *Instance) {
	if m.Next.Phase == Retiring && p.isConfirmationOverdue(m) {
		m.Waiting = fmt.Sprintf("its TalosMachine is gone without a completed removal, so it may still run pods. To manage the machine "+
			"again, remove %s from spec.removals. To delete the VM without a drain, annotate the topology with "+
			"topology.ichor.maesh.dev/delete-vms: %[1]s", m.Name)
	}
}

// nextPhase returns the phase to record on a VM.
func (p *planning) nextPhase(m *Instance) Phase {
	switch seen := m.Machine; {
	case p.isUnconfirmed(m) && p.isConfirmationOverdue(m) && !slices.Contains(p.Removals, m.Name):
		return Attached // A new TalosMachine keeps the machine, or removes it with a drain.
	case seen == nil && m.Unwanted:
		return Retiring
	case seen == nil:
		return m.history.Phase
	case seen.Orphaned:
		return Attached // Deleting its TalosMachine leaves the machine in the cluster.
	case m.Leaving, p.out.Removal.Machine == m.Name:
		return Retiring
	}
	return Attached
}

func (p *planning) isConfirmationOverdue(m *Instance) bool {
	return !m.history.Unconfirmed.IsZero() && p.Now.Sub(m.history.Unconfirmed) >= confirmationTime
}

// mayBeEtcdMember reports whether the etcd members are unknown, or include the machine or a member without a TalosMachine. That happens
// if a TalosMachine disappears without its removal, for example in a restore or because its finalizer was removed.
func (p *planning) mayBeEtcdMember(vm *VM) bool {
	c := p.Cluster
	if vm.Role != ControlPlane || !vm.WasAttached || (c.Exists && !c.Bootstrapped) {
		return false
	}
	return len(c.EtcdMachines) == 0 || slices.Contains(c.EtcdMachines, "") || slices.Contains(c.EtcdMachines, p.ObjectName(vm.Name))
}
