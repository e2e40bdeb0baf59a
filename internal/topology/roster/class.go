package roster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// A Group is the control plane or a pool whose machines come from a TalosMachineClass.
type Group struct {
	planner.Group

	Settings topology.Settings
	From     topology.Source
	Repair   *topology.Repair

	// installer is the one that the machines of the group inherit. talos is the version in the spec, which may be empty.
	installer *v1alpha1.Installer
	talos     string
	updates   v1alpha1.WorkerUpdates
	site      v1alpha1.SiteName
}

// ClassGroups returns the groups that use a class: the control plane first, then the pools in spec order.
func ClassGroups(s topology.TalosTopologySpec) []Group {
	var out []Group
	add := func(g Group, role planner.Role, pool string, count int) {
		if g.Group = (planner.Group{Pool: pool, Class: g.From.Class, Role: role, Count: count}); g.Repair != nil {
			g.RepairAfter, g.MaxUnhealthy = g.Repair.After.Duration, g.Repair.MaxUnhealthy
		}
		g.installer, g.talos, g.site = cmp.Or(g.Settings.Installer, s.Installer), s.Versions.Normalized().Talos, s.Site
		g.PinnedTalos = v1alpha1.NormalizeVersion(g.updates.Versions.Talos)
		out = append(out, g)
	}
	if c := s.ControlPlanes; c.Class() != "" {
		add(Group{Settings: c.Settings, From: *c.From}, planner.ControlPlane, "", c.Count)
	}
	for _, p := range s.Pools {
		if p.From != nil && p.From.Class != "" {
			add(
				Group{Settings: p.Settings, From: *p.From, Repair: p.Repair, updates: p.WorkerUpdates},
				planner.Worker,
				p.Name,
				ptr.Deref(p.Replicas, 0),
			)
		}
	}
	return out
}

// highestNumber has as many digits as the names of the machines from a class must have room for.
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
	if class.Spec.Site != g.site {
		return nil, &machineclass.Problem{Reason: topology.ReasonClassNotAllowed, Message: fmt.Sprintf("TalosMachineClass %q has the site %q, "+
			"but the topology has %q. Give both the same spec.site", g.Class, class.Spec.Site, g.site)}
	}
	if len(class.Spec.Extensions) > 0 && g.installer != nil && g.installer.Image+g.installer.Schematic != "" {
		return nil, &machineclass.Problem{Reason: topology.ReasonTemplateInvalid, Message: fmt.Sprintf("TalosMachineClass %q requires "+
			"extensions, which cannot be added to an image or a schematic. Set installer.extensions instead", g.Class)}
	}
	sample := g.Machine(g.MachineName(1), g.SamplePlacement(class))
	_, rangeErr := machineclass.Addresses(class)
	_, templateErr := use.RenderVM(sample)
	if _, err := use.Settings(sample); cmp.Or(rangeErr, templateErr, err) != nil {
		return nil, machineclass.Invalid(cmp.Or(rangeErr, templateErr, err))
	}
	return use, nil
}

// SamplePlacement returns values that a VM of a class can get.
func (g Group) SamplePlacement(class *v1alpha1.TalosMachineClass) (at planner.Placement) {
	at.TalosVersion, _ = compat.Newest()
	if class.Spec.Versions != nil {
		at.TalosVersion = class.Spec.Versions.Normalized().Talos
	}
	if at.TalosVersion = cmp.Or(g.talos, at.TalosVersion); len(class.Spec.FailureDomains) > 0 {
		at.FailureDomain = class.Spec.FailureDomains[0]
	}
	if len(class.Spec.Addresses) > 0 {
		at.AssignedAddress, _, _ = strings.Cut(class.Spec.Addresses[0], "-")
	}
	return at
}

// WithClass returns the input of the planner for a group whose class is resolved.
func WithClass(g planner.Group, class *v1alpha1.TalosMachineClass) planner.Group {
	s := class.Spec
	g.IsUsable, g.Limit, g.Domains = true, s.MaxMachines, s.FailureDomains
	g.HasImage, g.ReplacesOnUpgrade = machineclass.HasImage(class), s.VM.TalosUpgrade == v1alpha1.TalosUpgradeReplace
	g.Addresses, _ = machineclass.Addresses(class) // Resolve has checked the ranges.
	return g
}

// Machine returns the variables of a machine of the group.
func (g Group) Machine(name string, at planner.Placement) machineclass.Machine {
	return machineclass.Machine{
		Name: name, Role: v1alpha1.MachineRole(g.Role), Pool: g.Pool,
		FailureDomain: at.FailureDomain, Address: at.AssignedAddress, TalosVersion: at.TalosVersion,
	}
}

// FromClass returns the machine for a VM. The group can override the install disk of the class, but not its patches and extensions.
func FromClass(g Group, m topology.Machine, class machineclass.Settings) Machine {
	settings := g.Settings
	settings.Install, m.ConfigPatches = cmp.Or(settings.Install, &class.Install), class.ConfigPatches
	if len(class.Extensions) > 0 {
		m.Installer = &v1alpha1.Installer{Extensions: &class.Extensions}
	}
	if class.DestroysDisk {
		settings.Unreachable = cmp.Or(settings.Unreachable, &v1alpha1.MachineUnreachable{Policy: v1alpha1.UnreachableRemoveMember})
	}

	p := parameters(settings, m, v1alpha1.MachineRole(g.Role))
	p.Reset.Disposable, p.WorkerUpdates = p.Reset.Disposable || class.DestroysDisk, g.updates

	return Machine{Name: m.Name, Role: p.Role, Pool: g.Pool, Class: g.Class, Parameters: p}
}

// Network returns the networks of a topology. If its control plane uses a class, they default to those of the existing cluster, or else
// to those of the class. class and existing may be nil.
func Network(s topology.TalosTopologySpec, class *v1alpha1.TalosMachineClass, existing *v1alpha1.TalosCluster) *v1alpha1.ClusterNetwork {
	switch {
	case s.Network != nil || s.ControlPlanes.Class() == "":
	case existing != nil:
		return existing.Spec.ForProvider.Network
	case class != nil:
		return class.Spec.Network
	}
	return s.Network
}

// Addons returns the add-ons of a topology: those of the class of its control plane, and then its own. A running cluster gets no
// further entry from the class, because it may have that software from elsewhere. class and existing may be nil.
func Addons(s topology.TalosTopologySpec, class *v1alpha1.TalosMachineClass, existing *v1alpha1.TalosCluster) []v1alpha1.Addon {
	var all, has []v1alpha1.Addon
	isRunning := false
	if existing != nil {
		at := &existing.Status.AtProvider // An imported cluster has only versions.
		has, isRunning = existing.Spec.ForProvider.Addons, at.BootstrappedBy != "" || len(at.Versions.Kubernetes) > 0
	}
	switch {
	case s.ControlPlanes.Class() == "":
	case class == nil: // The entries of the class must outlast its absence.
		all = slices.Clone(has)
	default:
		all = slices.DeleteFunc(slices.Clone(class.Spec.Addons), func(a v1alpha1.Addon) bool { return isRunning && indexOf(has, a) < 0 })
	}
	for _, own := range s.Addons {
		if i := indexOf(all, own); i >= 0 {
			all[i] = own
		} else {
			all = append(all, own)
		}
	}
	return all
}

func indexOf(all []v1alpha1.Addon, a v1alpha1.Addon) int {
	return slices.IndexFunc(all, func(o v1alpha1.Addon) bool { return o.Name == a.Name })
}
