package preview

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/decide/planner"
)

// An outcome is the stable state that the planner reaches, and the way to it.
type outcome struct {
	// Result is the last plan.
	planner.Result

	// desired holds the last desired state of each machine, including the removed ones.
	desired map[string]planner.Entry
	// wiped holds the removed machines that were approved.
	wiped map[string]bool
	// created and deleted list VMs in the order of these events.
	created, deleted []planner.VM
}

// sampleReport stands for the report of a VM that has not booted. It defines the built-in variables.
var sampleReport = planner.Report{Address: "192.0.2.1", HardwareAddress: "00:00:5e:00:53:01"}

var isTrue = planner.Condition{Status: string(corev1.ConditionTrue)}

// maxRounds exceeds what the replacement of the largest topology needs.
const maxRounds = 20_000

// settle runs the planner until its result is stable, on the assumption that every step succeeds. A requested removal completes at once,
// unless its replacement cannot be created. It therefore includes removals that wait at the gate or for the provider's guards.
func settle(o planner.Observed) outcome {
	out := outcome{desired: map[string]planner.Entry{}, wiped: map[string]bool{}}
	for range maxRounds {
		out.Result = planner.Plan(o)
		out.Requested = slices.DeleteFunc(out.Requested, func(name string) bool { return slices.Contains(out.Unreplaceable, name) })
		machines := out.applyMachines(o)
		vms, usages := out.applyVMs(o.Now)
		reservations := out.applyReservations()
		if out.SpecErr != nil || (slices.Equal(machines, o.Machines) && slices.Equal(vms, o.VMs) && maps.Equal(usages, o.Usages) &&
			maps.Equal(reservations, o.Reservations)) {
			return out
		}
		o.Reservations, o.LastNumbers = reservations, out.LastNumbers
		o.Machines, o.VMs, o.Usages, o.ClassVMs = machines, vms, usages, classVMs(o.Spec, vms)
	}
	out.SpecErr = errors.New("its machines reach no stable state")
	return out
}

// applyMachines returns the TalosMachines after Crossplane and the provider have carried out the last plan.
func (out *outcome) applyMachines(o planner.Observed) []planner.Machine {
	all := make([]planner.Machine, 0, len(out.Machines))
	for _, m := range o.Machines {
		if !m.Deleting && slices.Contains(out.Requested, m.Name) {
			out.wiped[m.Name] = m.Approved
		}
	}
	for _, d := range out.Machines {
		m := *cmp.Or(d.Observed, &planner.Machine{Created: o.Now, Referenced: true, HasVM: d.Source == planner.FromClass})
		if out.desired[d.Name] = d.Entry; slices.Contains(out.Requested, d.Name) {
			continue
		}
		if m.Entry, m.Preparing = d.Entry, false; m.Approved {
			m.Ready, m.Joined, m.HasJoined = isTrue, true, true
		}
		m.Source = planner.Kept
		all = append(all, m)
	}
	return all
}

// applyVMs is like applyMachines for the VMs and their Usages.
func (out *outcome) applyVMs(now time.Time) (all []planner.VM, usages map[string]bool) {
	all, usages = make([]planner.VM, 0, len(out.Instances)), map[string]bool{}
	for _, m := range out.Instances {
		if !m.KeepVM {
			if m.HasLiveVM() {
				out.deleted = append(out.deleted, *m.VM)
			}
			continue
		}
		vm := *cmp.Or(m.VM, &planner.VM{Name: m.Name, Report: sampleReport, At: m.Name, Created: now, Referenced: true, Controlled: true})
		vm.History, vm.Placement, vm.Outdated = m.Next, m.Placement, m.Outdated
		vm.InUse, vm.IsMachineGone = m.KeepUsage, m.Machine == nil
		if _, isRemoved := out.wiped[m.Name]; isRemoved { // These phases need no reconciles of their own.
			vm.History, vm.InUse, vm.IsMachineGone = planner.History{Phase: planner.Retiring, SupersededBy: m.Next.SupersededBy}, false, true
		} else if m.New {
			vm.Class, vm.Pool, vm.Role, vm.Phase, vm.InUse = m.Group.Class, m.Group.Pool, m.Group.Role, planner.Attached, true
			out.created = append(out.created, vm)
		}
		if all = append(all, vm); vm.InUse {
			usages[m.Name] = true
		}
	}
	return all, usages
}

// applyReservations returns the reserved addresses. Those of other topologies are not known.
func (out *outcome) applyReservations() map[string]planner.Reservation {
	all := map[string]planner.Reservation{}
	for _, m := range out.Instances {
		if m.IsReserving {
			all[m.Name] = planner.Reservation{Placement: m.Placement, IsListed: true}
		}
	}
	return all
}

// classVMs returns the VMs of each class. The VMs of other topologies are not known.
func classVMs(s planner.Spec, vms []planner.VM) map[string][]string {
	all := map[string][]string{}
	for _, vm := range vms {
		all[vm.Class] = append(all[vm.Class], s.ObjectName(vm.Name))
	}
	return all
}
