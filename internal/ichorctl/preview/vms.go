package preview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A vm is a VM from a class. Its revision is empty if it is not known.
type vm struct {
	topology.VMStatus

	// effect is empty if the VM stays. cause describes why it is replaced.
	effect Effect
	cause  string
	// isSuperseded is true if the replacement takes the place of a Talos upgrade.
	isSuperseded bool
	// isSample is true if the address and identity of its machine are samples.
	isSample bool
}

// earlierTemplate is the cause of a replacement that was already pending before the change.
const earlierTemplate = "# The VM was created from an earlier template"

// otherPlacement is the cause of a replacement with an unchanged template.
const otherPlacement = "# The class no longer has the failure domain, the address or the Talos version of the VM"

func (v vm) placement() planner.Placement {
	return planner.Placement{FailureDomain: v.FailureDomain, AssignedAddress: v.AssignedAddress, TalosVersion: v.TalosVersion}
}

// lastNumbers returns the highest numbers that the VMs of the stored topology have had.
func (d *ClusterObjects) lastNumbers() map[string]int {
	return cmp.Or(d.Stored, &topology.TalosTopology{}).Status.LastNumbers
}

func hasVM(m *v1alpha1.TalosMachine) bool {
	return m != nil && m.GetAnnotations()[topology.AnnotationVM] != ""
}

// existingVMs returns the VMs of a cluster by the name of their TalosMachine. A machine supplies a VM that the topology does not report.
func (d *ClusterObjects) existingVMs(cluster string) map[string]vm {
	all := map[string]vm{}
	for name, m := range d.Machines {
		if hasVM(m) {
			all[name] = vm{Machine: strings.TrimPrefix(name, cluster+"-"), Pool: m.GetLabels()[topology.LabelPool]}
		}
	}
	if d.Stored != nil {
		for _, s := range d.Stored.Status.VMs {
			all[cluster+"-"+s.Machine] = vm{VMStatus: s}
		}
	}
	for name, v := range d.vms { // These VMs come from previous manifests.
		all[name] = vm{VMStatus: v.VMStatus, isSample: v.isSample}
	}
	return all
}

// A groupClass is the class of one pool or of the control plane, before and after the change.
type groupClass struct {
	*ClusterObjects

	before ClusterObjects
	owner  *topology.TalosTopology
	group  roster.Group
	// use is nil if the class is unavailable or cannot be used.
	use *machineclass.Use
}

// render returns the VM of a machine and its revision. The revision is empty if the VM cannot be rendered.
func (c *groupClass) render(use *machineclass.Use, v vm) (object map[string]any, revision string) {
	if use == nil {
		return nil, ""
	}
	object, err := use.RenderVM(c.group.Machine(v.Machine, v.placement()))
	if err != nil {
		return nil, ""
	}
	return object, machineclass.Revision(use.Class.GetName(), object)
}

// previousGroup returns the group before the change, if it is known.
func (c *groupClass) previousGroup() (roster.Group, bool) {
	if t := cmp.Or(c.before.topology, c.before.Stored); t != nil {
		for _, g := range roster.ClassGroups(t.Spec) {
			if g.Pool == c.group.Pool {
				return g, true
			}
		}
	}
	return roster.Group{}, false
}

// previousSettings returns the settings that the group had before. It assumes no change if they are not known.
func (c *groupClass) previousSettings() *topology.Settings {
	g, isKnown := c.previousGroup()
	if !isKnown {
		return &c.group.Settings
	}
	return &g.Settings
}

// evaluateRevision returns whether an existing VM would be replaced, and why.
func (c *groupClass) evaluateRevision(v vm) (effect Effect, cause string) {
	before, isKnown := c.previousGroup()
	from, was := c.group.From, before.From
	object, revision := c.render(c.use, v)
	_, isAvailable := c.Classes[from.Class]
	switch {
	case isAvailable && revision == "":
	case v.Class != "" && v.Class != from.Class:
		return ReplacesVM, fmt.Sprintf("~ from.class: %s -> %s", v.Class, from.Class)
	case revision != "" && v.Revision != "":
		if revision != v.Revision {
			return ReplacesVM, c.describeTemplateChange(v, was, object)
		}
	case !isKnown:
		c.addNote("The topology is not available, so the existing VMs were not compared with their template.")
	case !equality.Semantic.DeepEqual(was.Parameters, from.Parameters):
		return MayReplaceVM, "~ from.parameters"
	case v.Outdated:
		return ReplacesVM, earlierTemplate
	case isAvailable:
		c.addNote(fmt.Sprintf("The previous template of TalosMachineClass %q is not available, so it was not compared.", from.Class))
	}
	return "", ""
}

// describeTemplateChange lists the changed fields of a VM. It omits their values, because a template may contain secrets.
func (c *groupClass) describeTemplateChange(v vm, was topology.Source, object map[string]any) string {
	use, _ := machineclass.Resolve(c.before.Classes[was.Class], was, c.owner.GetNamespace(), c.owner.GetName())
	previous, revision := c.render(use, v)
	if revision != v.Revision {
		return earlierTemplate
	}
	return "~ VM " + strings.Join(changedPaths("", previous, object), "\n~ VM ")
}

func changedPaths(prefix string, a, b map[string]any) []string {
	var all []string
	for _, key := range changedKeys(a, b) {
		from, isMap := a[key].(map[string]any)
		if to, isAlsoMap := b[key].(map[string]any); isMap && isAlsoMap {
			all = append(all, changedPaths(prefix+key+".", from, to)...)
		} else {
			all = append(all, prefix+key)
		}
	}
	return all
}

// observe returns the input of the planner for a VM. The status of a topology lacks the phase, so that is inferred. c is nil if the VM
// has no group.
func (v vm) observe(c *groupClass, hasMachine bool) planner.VM {
	o := planner.VM{
		Name: v.Machine, Class: v.Class, Pool: v.Pool, Role: planner.Worker, Phase: planner.Pending, At: v.Machine,
		Report: sampleReport, Outdated: v.effect == ReplacesVM, Referenced: true, Controlled: true, Deleting: v.State == topology.ReasonDeleting,
		Placement: v.placement(),
	}
	if v.Pool == "" {
		o.Role = planner.ControlPlane
	}
	if hasMachine || v.State == topology.ReasonVMKept {
		o.Phase = planner.Attached
	}
	if c != nil {
		was, _ := c.previousGroup()
		_, problem := machineclass.Resolve(c.before.Classes[was.From.Class], was.From, c.owner.GetNamespace(), c.owner.GetName())
		// With a usable class, a VM is only kept after its removal, until etcd confirms it.
		o.Class, o.Deleting = cmp.Or(v.Class, c.group.Class), o.Deleting || (v.State == topology.ReasonVMKept && problem == nil)
	}
	return o
}

// markVMs sets the effects of the created and deleted VMs of a group. The last outdated VMs are the ones that were replaced, and the last
// new VMs are their replacements.
func (d *ClusterObjects) markVMs(t *topology.TalosTopology, pool string, c *groupClass, out outcome) {
	isOfOtherPool := func(vm planner.VM) bool { return vm.Pool != pool }
	created := slices.DeleteFunc(slices.Clone(out.created), isOfOtherPool)
	for _, deleted := range slices.Backward(slices.DeleteFunc(slices.Clone(out.deleted), isOfOtherPool)) {
		name := t.GetName() + "-" + deleted.Name
		v := d.vms[name]
		switch {
		case deleted.Outdated && len(created) > 0 && !slices.Contains(t.Spec.Removals, deleted.Name):
			created, v.effect, v.isSuperseded = created[:len(created)-1], ReplacesVM, deleted.SupersededBy != ""
			if v.isSuperseded {
				v.cause = strings.TrimSpace(fmt.Sprintf("%s\n~ Talos: %s -> %s", v.cause, v.TalosVersion, deleted.SupersededBy))
			}
			v.cause = cmp.Or(v.cause, otherPlacement)
		case out.wiped[deleted.Name]:
			v.effect, v.cause = DeletesVM, ""
		default:
			v.effect, v.cause = DeletesUnusedVM, ""
		}
		d.vms[name] = v
	}
	for _, added := range created {
		v := vm{Machine: added.Name, Pool: pool, Class: added.Class, effect: CreatesVM, isSample: true}
		v.FailureDomain, v.AssignedAddress, v.TalosVersion = added.FailureDomain, added.AssignedAddress, added.TalosVersion
		_, v.Revision = c.render(c.use, v)
		d.vms[t.GetName()+"-"+added.Name] = v
	}
}
