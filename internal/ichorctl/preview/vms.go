package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/machineclass"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A vm is a VM from a class. Its revision is empty if it is not known.
type vm struct {
	topology.VMStatus

	// effect is CreatesVM, DeletesVM, ReplacesVM, MayReplaceVM or empty. cause describes why the VM is replaced.
	effect Effect
	cause  string
	// isSample is true if the address and identity of its machine are samples.
	isSample bool
}

// earlierTemplate is the cause of a replacement that was already pending before the change.
const earlierTemplate = "# The VM was created from an earlier template"

func hasVM(m *v1alpha1.TalosMachine) bool {
	return m != nil && m.GetAnnotations()[topology.AnnotationVM] != ""
}

// sourceTopology returns the topology that composed the objects, or nil if it is not known.
func (d *ClusterObjects) sourceTopology() *topology.TalosTopology {
	return cmp.Or(d.topology, d.Stored)
}

// existingVMs returns the VMs of a cluster by the name of their TalosMachine. A machine supplies a VM that the topology does not report.
func (d *ClusterObjects) existingVMs(cluster string) map[string]vm {
	all := map[string]vm{}
	for name, m := range d.Machines {
		if hasVM(m) {
			all[name] = vm{VMStatus: topology.VMStatus{Machine: strings.TrimPrefix(name, cluster+"-"), Pool: m.GetLabels()[topology.LabelPool]}}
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

// composeVMs adds the VMs and machines of the groups that use a class, with the rules of the composition function.
func (d *ClusterObjects) composeVMs(t *topology.TalosTopology, before ClusterObjects) {
	d.vms = before.existingVMs(t.GetName())
	groups := roster.ClassGroups(t.Spec)
	for name, v := range d.vms {
		hasGroup := slices.ContainsFunc(groups, func(g roster.Group) bool { return g.Pool == v.Pool })
		switch m := before.Machines[name]; {
		case v.State == topology.ReasonDeleting || m != nil && m.GetDeletionTimestamp() != nil:
			v.State = topology.ReasonDeleting // The manifests cannot change a removal that is in progress.
			if m != nil {
				d.Machines[name] = m
			}
		case slices.Contains(t.Spec.Removals, v.Machine), !hasGroup && m == nil && v.State != topology.ReasonVMKept:
			d.deleteVM(name, &v)
		}
		d.vms[name] = v
	}
	for _, g := range groups {
		c := &groupComposer{ClusterObjects: d, before: before, owner: t, group: g, use: d.resolveClass(t, g)}
		c.composeGroup()
	}
	d.checkLimits(t)
}

func (d *ClusterObjects) deleteVM(name string, v *vm) {
	v.effect, v.cause, d.wiped[name] = DeletesVM, "", true
	delete(d.Machines, name)
}

// A groupComposer composes the VMs of one pool or of the control plane.
type groupComposer struct {
	*ClusterObjects

	before ClusterObjects
	owner  *topology.TalosTopology
	group  roster.Group
	// use is nil if the class is unavailable or cannot be used.
	use *machineclass.Use
}

func (c *groupComposer) composeGroup() {
	if c.use != nil {
		if _, err := c.use.RenderVM(c.classMachine(c.group.MachineName(1))); err != nil {
			c.addProblem(c.group, topology.ReasonTemplateInvalid, err.Error())
			c.use = nil
		}
	}
	names, want := c.evaluateExisting(), max(c.group.Count-c.countOtherMachines(), 0)
	if _, isAvailable := c.Classes[c.group.From.Class]; isAvailable && c.use == nil {
		want = len(names) // The function leaves the VMs of an unusable class unchanged.
	}
	for i, name := range names {
		v := c.vms[name]
		if i >= want {
			c.deleteVM(name, &v)
		} else if was := c.before.Machines[name]; was != nil {
			c.addMachine(name, v, was)
		}
		c.vms[name] = v
	}
	if want > len(names) {
		c.createVMs(want - len(names))
	}
}

// evaluateExisting marks the outdated VMs of the group. It returns the names of the remaining VMs in reverse order of removal.
func (c *groupComposer) evaluateExisting() []string {
	var names []string
	for name, v := range c.vms {
		if v.Pool == c.group.Pool && v.State != topology.ReasonDeleting && v.effect != DeletesVM {
			v.effect, v.cause = c.evaluateRevision(v)
			c.vms[name], names = v, append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return roster.CompareRemoval(c.candidate(b), c.candidate(a)) })
	return names
}

func (c *groupComposer) candidate(name string) roster.Candidate {
	out := roster.Candidate{Name: name, Outdated: c.vms[name].effect == ReplacesVM}
	if m := c.before.Machines[name]; m != nil {
		out.HasMachine, out.Created = true, m.CreationTimestamp.Time
		out.Allowed, out.Protected = m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true", roster.IsHeld(m) || roster.IsOrphaned(m)
		out.Ready = m.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue
		out.Joined = out.Ready || m.GetAnnotations()[v1alpha1.AnnotationJoined] != ""
	}
	return out
}

// countOtherMachines returns the number of listed and kept machines of the group.
func (c *groupComposer) countOtherMachines() int {
	all := maps.Clone(c.Machines)
	for name, m := range c.before.Machines {
		if all[name] == nil && !c.wiped[name] && m.GetLabels()[topology.LabelTopology] != "" {
			all[name] = m
		}
	}
	maps.DeleteFunc(all, func(name string, m *v1alpha1.TalosMachine) bool {
		isLeaving := m.GetDeletionTimestamp() != nil || slices.Contains(c.owner.Spec.Removals, strings.TrimPrefix(name, c.owner.GetName()+"-"))
		return isLeaving || hasVM(m) || m.Spec.ForProvider.Role != v1alpha1.MachineRole(c.group.Role) || m.GetLabels()[topology.LabelPool] != c.group.Pool
	})
	return len(all)
}

func (c *groupComposer) classMachine(name string) machineclass.Machine {
	return machineclass.Machine{Name: name, Role: v1alpha1.MachineRole(c.group.Role), Pool: c.group.Pool}
}

// render returns the VM of a machine and its revision. The revision is empty if the VM cannot be rendered.
func (c *groupComposer) render(use *machineclass.Use, machine string) (object map[string]any, revision string) {
	if use == nil {
		return nil, ""
	}
	object, err := use.RenderVM(c.classMachine(machine))
	if err != nil {
		return nil, ""
	}
	return object, machineclass.Revision(use.Class.GetName(), object)
}

// previousSource returns the class and parameters that the group had before, if they are known.
func (c *groupComposer) previousSource() (topology.ClassSource, bool) {
	if t := c.before.sourceTopology(); t != nil {
		for _, g := range roster.ClassGroups(t.Spec) {
			if g.Pool == c.group.Pool {
				return g.From, true
			}
		}
	}
	return topology.ClassSource{}, false
}

// evaluateRevision returns whether an existing VM would be replaced, and why.
func (c *groupComposer) evaluateRevision(v vm) (effect Effect, cause string) {
	from := c.group.From
	was, isKnown := c.previousSource()
	object, revision := c.render(c.use, v.Machine)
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
func (c *groupComposer) describeTemplateChange(v vm, was topology.ClassSource, object map[string]any) string {
	use, _ := machineclass.Resolve(c.before.Classes[was.Class], was, c.owner.GetNamespace(), c.owner.GetName())
	previous, revision := c.render(use, v.Machine)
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

// createVMs adds VMs under the lowest free numbers.
func (c *groupComposer) createVMs(count int) {
	for n := 1; count > 0; n++ {
		machine := c.group.MachineName(n)
		name := c.owner.GetName() + "-" + machine
		if _, isTaken := c.vms[name]; isTaken || cmp.Or(c.Machines[name], c.before.Machines[name]) != nil ||
			slices.Contains(c.owner.Spec.Removals, machine) {
			continue
		}
		v := vm{VMStatus: topology.VMStatus{Machine: machine, Pool: c.group.Pool, Class: c.group.From.Class}, effect: CreatesVM, isSample: true}
		_, v.Revision = c.render(c.use, machine)
		sample := &v1alpha1.TalosMachine{}
		sample.Spec.ForProvider = v1alpha1.TalosMachineParameters{ // The sample values define the built-in variables.
			Approved: true, Address: "192.0.2.1", HardwareAddress: "00:00:5e:00:53:01", Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
		}
		c.vms[name] = v
		c.addMachine(name, v, sample)
		count--
	}
}

// addMachine adds the machine of a VM, with the identity of was. An outdated VM, or a VM whose class cannot be used, also keeps the
// install disk and reset.disposable of was.
func (c *groupComposer) addMachine(name string, v vm, was *v1alpha1.TalosMachine) {
	p := was.Spec.ForProvider
	install, destroysDisk := p.Install, p.Reset.Disposable
	if c.use != nil && v.effect != ReplacesVM {
		install, destroysDisk = c.use.Class.Spec.Install, c.use.Class.Spec.VM.DestroysDisk
	}
	m := machineFor(c.owner, name, roster.FromClass(c.group, topology.Machine{
		Name: v.Machine, Address: p.Address, Approved: p.Approved, UUID: p.UUID, HardwareAddress: p.HardwareAddress,
	}, install, destroysDisk))
	m.SetAnnotations(map[string]string{topology.AnnotationVM: cmp.Or(v.Resource, name)})
	c.Machines[name] = m
}

// checkVMNames returns an error if a listed machine has the name of an existing VM.
func checkVMNames(t *topology.TalosTopology, before ClusterObjects) error {
	existing := before.existingVMs(t.GetName())
	for _, m := range roster.List(t.Spec) {
		if _, ok := existing[t.GetName()+"-"+m.Name]; ok {
			return fmt.Errorf("machine %q is listed, but a VM from a class has that name: list it under another name", m.Name)
		}
	}
	return nil
}

// checkLimits records a problem if the VMs of the topology alone would exceed maxMachines of their class.
func (d *ClusterObjects) checkLimits(t *topology.TalosTopology) {
	groups := roster.ClassGroups(t.Spec)
	for _, g := range groups {
		class := d.Classes[g.From.Class]
		total, created, replaced := 0, 0, 0
		for _, v := range d.vms {
			usesClass := func(o roster.Group) bool { return o.Pool == v.Pool && o.From.Class == g.From.Class }
			if v.effect == DeletesVM || v.State == topology.ReasonDeleting || !slices.ContainsFunc(groups, usesClass) {
				continue
			}
			if total++; v.Pool == g.Pool && v.effect == CreatesVM {
				created++
			} else if v.Pool == g.Pool && v.effect == ReplacesVM && v.Class == g.From.Class {
				replaced = 1 // A replacement needs one more VM.
			}
		}
		d.checkLimit(g, class, total+replaced, created+replaced > 0)
	}
}

func (d *ClusterObjects) checkLimit(g roster.Group, class *v1alpha1.TalosMachineClass, needed int, createsVMs bool) {
	if class != nil && createsVMs && needed > class.Spec.MaxMachines {
		d.addProblem(g, topology.ReasonLimitReached, fmt.Sprintf("The topology needs %d VMs of TalosMachineClass %q, including one for a "+
			"replacement if a VM is outdated, and the limit is %d. Use fewer machines, or have an administrator raise spec.maxMachines",
			needed, class.GetName(), class.Spec.MaxMachines))
	}
}

// vmChange returns the creation, deletion or replacement of the VM of a machine. The effect is empty if there is none.
func (d *ClusterObjects) vmChange(name string, before ClusterObjects) Change {
	v := d.vms[name]
	if v.effect == DeletesVM && (before.Machines[name] == nil || !before.Machines[name].Spec.ForProvider.Approved) {
		return Change{Effect: DeletesUnusedVM}
	}
	return Change{Effect: v.effect, Diff: v.cause}
}
