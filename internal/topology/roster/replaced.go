package roster

import (
	"slices"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// CountReplaced returns how many of the current VMs of a topology the given classes would replace, with the parameters in its spec.
func CountReplaced(t *topology.TalosTopology, vms []topology.VMStatus, classes ...*v1alpha1.TalosMachineClass) (n int) {
	for _, g := range ClassGroups(t.Spec) {
		i := slices.IndexFunc(classes, func(c *v1alpha1.TalosMachineClass) bool { return c.GetName() == g.Class })
		if i < 0 {
			continue
		}
		use, problem := g.Resolve(classes[i], t.GetNamespace(), t.GetName())
		if problem != nil {
			continue // The VMs stay unchanged.
		}
		g.Group = WithClass(g.Group, classes[i])
		for _, vm := range vms {
			if vm.Pool == g.Pool && !vm.Outdated && vm.State != topology.ReasonDeleting && g.replaces(use, vm) {
				n++
			}
		}
	}
	return n
}

func (g Group) replaces(use *machineclass.Use, vm topology.VMStatus) bool {
	at := planner.Placement{FailureDomain: vm.FailureDomain, AssignedAddress: vm.AssignedAddress, TalosVersion: vm.TalosVersion}
	object, err := use.RenderVM(g.Machine(vm.Machine, at))
	return !g.Offers(at) || (err == nil && vm.Revision != "" && machineclass.Revision(g.Class, object) != vm.Revision)
}
