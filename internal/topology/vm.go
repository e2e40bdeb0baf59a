package topology

import (
	"slices"
	"strings"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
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
		v.KeepUsage = hasUsage || m.Machine != nil || slices.ContainsFunc(p.Machines, func(planned Planned) bool { return planned.Name == m.Name })

		return v
	}

	switch {
	case m.Record.Role == v1alpha1.RoleControlPlane && f.mayBeEtcdMember(m.Name):
		v.KeepUsage = hasUsage
		v.Waiting = "the TalosCluster still reports an etcd member that may be this machine. Resumes automatically when that member is removed"
	case hasUsage || m.VM.InUse:
	default:
		v.KeepVM = false
	}

	// Crossplane has already deleted a retiring VM that it no longer references, even if its cache does not show that yet.
	v.KeepVM = v.KeepVM && m.VM.Referenced

	return v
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

// mayBeEtcdMember reports whether the TalosCluster lists a member of the named machine, or a member that belongs to no TalosMachine. That
// happens if a TalosMachine was deleted without its removal, for example by removing its finalizer.
func (f Facts) mayBeEtcdMember(name string) bool {
	return slices.Contains(f.Cluster.EtcdMachines, "") || slices.Contains(f.Cluster.EtcdMachines, machineName(f, name))
}

// renderVMs adds the VMs and the Usages that keep each of them until its TalosMachine is gone.
func renderVMs(f Facts, p Plan, objects map[string]object) error {
	for _, v := range p.VMs {
		if !v.KeepVM {
			if v.KeepUsage {
				objects[prefixVMUsage+v.Name] = object{renderKeptUsage(f, f.Usages[prefixVMUsage+v.Name]), true}
			}

			continue
		}

		record, name := v.Record, machineName(f, v.Name)
		record.Phase = v.Phase

		u, err := renderRecorded(f, name, record, map[string]string{topology.LabelMachine: v.Name})
		if err != nil {
			return err
		}

		objects[prefixVM+v.Name] = object{u, v.VM != nil && v.Report.Waiting == ""}

		if v.KeepUsage {
			usage := renderDependency(f, name+"-vm", u, record, v1alpha1.TalosMachineKind, name)
			objects[prefixVMUsage+v.Name] = object{usage, f.isProtected(v.Member)}
		}
	}

	return nil
}

// resource identifies the VM as <kind>/<name>.
func (m *Member) resource(f Facts) string {
	if m.VM == nil && !m.New {
		return m.Machine.VM
	}

	return m.Record.kind().Kind + "/" + machineName(f, m.Name)
}
