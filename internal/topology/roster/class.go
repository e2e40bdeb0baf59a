package roster

import (
	"cmp"
	"fmt"

	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// A Group is the control plane or a pool whose machines come from a TalosMachineClass.
type Group struct {
	planner.Group

	Settings topology.Settings
	From     topology.ClassSource
	Repair   *topology.Repair
}

// ClassGroups returns the groups that use a class: the control plane first, then the pools in spec order.
func ClassGroups(s topology.TalosTopologySpec) []Group {
	var out []Group
	add := func(g Group, role planner.Role, pool string, count int) {
		if g.Group = (planner.Group{Pool: pool, Class: g.From.Class, Role: role, Count: count}); g.Repair != nil {
			g.RepairAfter, g.MaxUnhealthy = g.Repair.After.Duration, g.Repair.MaxUnhealthy
		}
		out = append(out, g)
	}
	if c := s.ControlPlanes; c.From != nil {
		add(Group{Settings: c.Settings, From: *c.From}, planner.ControlPlane, "", c.Count)
	}
	for _, p := range s.Pools {
		if p.From != nil && p.From.Class != "" {
			from := topology.ClassSource{Class: p.From.Class, Parameters: p.From.Parameters}
			add(Group{Settings: p.Settings, From: from, Repair: p.Repair}, planner.Worker, p.Name, ptr.Deref(p.Replicas, 0))
		}
	}
	return out
}

// highestNumber has as many digits as the number of any machine from a class.
const highestNumber = 999

// CheckGroups returns the problems of the names and the repair settings of the groups of a topology.
func CheckGroups(topologyName string, groups []Group) []error {
	var all []error
	for i, g := range groups {
		if first := g.MachineName(1); i > 0 && first == groups[0].MachineName(1) {
			all = append(
				all,
				fmt.Errorf("%s: its machines would have the same names as the control plane nodes, such as %s. Rename the pool", g, first),
			)
		}
		if name := topologyName + "-" + g.MachineName(highestNumber); len(name) > maxMachineName {
			all = append(all, fmt.Errorf("%s: machine names such as %s would exceed %d characters. Shorten the name of the topology or the pool",
				g, name, maxMachineName))
		}
		if g.Repair != nil && g.RepairAfter <= 0 {
			all = append(all, fmt.Errorf("%s: cannot use repair.after %q: it must be a positive duration, such as 10m or 1h30m", g, g.RepairAfter))
		}
	}
	return all
}

// Resolve returns the class of a group in a topology, after it has checked that it can render a VM. class is nil if it does not exist.
func (g Group) Resolve(class *v1alpha1.TalosMachineClass, namespace, topologyName string) (*machineclass.Use, *machineclass.Problem) {
	use, problem := machineclass.Resolve(class, g.From, namespace, topologyName)
	if problem != nil {
		return nil, problem
	}
	if _, err := g.RenderVM(use, g.MachineName(1)); err != nil {
		return nil, machineclass.Invalid(err)
	}
	return use, nil
}

// RenderVM returns the VM of a machine of the group.
func (g Group) RenderVM(use *machineclass.Use, machine string) (map[string]any, error) {
	return use.RenderVM(machineclass.Machine{Name: machine, Role: v1alpha1.MachineRole(g.Role), Pool: g.Pool})
}

// FromClass returns the machine for a VM. install and destroysDisk come from its class, and the settings of the group take precedence.
func FromClass(g Group, m topology.Machine, install v1alpha1.MachineInstall, destroysDisk bool) Machine {
	settings := g.Settings
	settings.Install = cmp.Or(settings.Install, &install)

	if destroysDisk {
		settings.Unreachable = cmp.Or(settings.Unreachable, &v1alpha1.MachineUnreachable{Policy: v1alpha1.UnreachableRemoveMember})
	}

	p := parameters(settings, m, v1alpha1.MachineRole(g.Role))
	p.Reset.Disposable = p.Reset.Disposable || destroysDisk

	return Machine{Name: m.Name, Role: p.Role, Pool: g.Pool, Parameters: p}
}
