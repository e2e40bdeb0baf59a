// Package preview computes how changed manifests would affect each machine before they are applied. Like the admission webhook, it
// renders configurations with sample secrets. It must never read the data of a stored Secret, or connect to a machine.
package preview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/validation"
)

// An Effect describes how a change affects a machine.
type Effect string

// Possible effects. The effects of configuration changes are ordered from least to most disruptive.
const (
	// NoRestart means that no component restarts.
	NoRestart Effect = "no restart"
	// Restarts means that Kubernetes components restart. Change.Restarted lists them.
	Restarts Effect = "restarts"
	// MayReboot means that Talos decides whether to reboot when it receives the change.
	MayReboot Effect = "may need a reboot"
	// Reboots means that each machine is drained and rebooted.
	Reboots Effect = "needs a reboot"
	// Removes means that the machine is no longer in the manifests. It stays in the cluster until its removal is requested.
	Removes Effect = "is no longer listed, and stays in the cluster until you request its removal"
	// Joins means that the machine is new.
	Joins Effect = "is new"
	// Wipes means that the manifests remove the machine from the cluster.
	Wipes Effect = "is drained, removed from the cluster and wiped"
	// Stays means that the manifests no longer request a removal that has started.
	Stays Effect = "stays in the cluster, because its removal is canceled"
	// CreatesVM means that the topology creates a VM, whose machine joins without a separate approval.
	CreatesVM Effect = "is a new VM"
	// DeletesVM means that the topology removes the machine and then deletes its VM.
	DeletesVM Effect = "is drained and removed from the cluster, and its VM is deleted"
	// DeletesUnusedVM means that the topology deletes a VM that is not a cluster member.
	DeletesUnusedVM Effect = "is not in the cluster, and its VM is deleted"
	// ReplacesVM means that the rendered template changes. A new machine joins, and then the old machine and its VM are removed.
	ReplacesVM Effect = "is replaced with a new VM, one at a time"
	// MayReplaceVM means that the parameters change, but the template is not available.
	MayReplaceVM Effect = "may be replaced with a new VM"
	// Approves means that an existing TalosMachine is approved.
	Approves Effect = "is approved, so Talos is installed and the machine joins the cluster"
	// Deferred means that the machine stores the change, which takes effect later. Change.Diff explains when.
	Deferred Effect = "no effect yet"
	// Refused means that the provider does not apply the change, because the machine could not boot with it.
	Refused Effect = "is refused if Talos is already installed"
	// Settings means that only fields change that are not part of the machine configuration.
	Settings Effect = "keeps its configuration"
)

// membershipEffects lists the effects that add or remove machines, in the order in which they precede all other changes.
var membershipEffects = []Effect{Wipes, DeletesVM, DeletesUnusedVM, ReplacesVM, MayReplaceVM, Stays, Removes, Joins, CreatesVM, Approves}

// A Diff lists the changes that new manifests would make to one cluster.
type Diff struct {
	Namespace string   `json:"namespace"`
	Cluster   string   `json:"cluster"`
	Changes   []Change `json:"changes"`
	// IsNew and IsDeleted report that the manifests add or drop the cluster itself.
	IsNew     bool `json:"new,omitempty"`
	IsDeleted bool `json:"deleted,omitempty"`
	// Fields lists the changed fields of the cluster that are not part of a machine configuration.
	Fields []string `json:"fields,omitempty"`
	// Path is nil unless the versions need several upgrades.
	Path *Path `json:"path,omitempty"`
	// Problems lists the reasons why the topology could not create or replace VMs.
	Problems []Problem `json:"problems,omitempty"`
	// Warnings lists the settings that are probably a mistake, or have a side effect.
	Warnings []string `json:"warnings,omitempty"`
	// Notes lists assumptions and hints for the reader.
	Notes []string `json:"notes,omitempty"`
}

// A Problem is a condition that the topology would report for a group of machines from a TalosMachineClass.
type Problem struct {
	// Group is controlPlanes, or a pool such as "pool workers".
	Group   string `json:"group"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// IsEmpty reports whether the manifests change nothing.
func (d Diff) IsEmpty() bool { return len(d.Changes)+len(d.Fields) == 0 && !d.IsNew && !d.IsDeleted }

// A Change describes an identical change to one or more machines.
type Change struct {
	Machines []string `json:"machines"`
	Effect   Effect   `json:"effect"`
	// Restarted lists the Kubernetes components that restart.
	Restarted []string `json:"restarted,omitempty"`
	// Diff is the redacted configuration diff, with one line per value.
	Diff string `json:"diff,omitempty"`
	// Unread lists the patches that are stored in Secrets and were not compared.
	Unread []string `json:"unread,omitempty"`
	// Unavailable lists the patches that were not compared because their ConfigMap key is not available.
	Unavailable []string `json:"unavailable,omitempty"`
}

// Compare validates the files as a change to the existing objects of one cluster, and returns their effects.
func (f *Files) Compare(ctx context.Context, key types.NamespacedName, before ClusterObjects) (Diff, error) {
	d, after := Diff{Namespace: key.Namespace, Cluster: key.Name}, f.overlay(before, key)
	if after.Cluster == nil && len(after.Machines) > 0 {
		return d, fmt.Errorf("TalosCluster %q was not found in namespace %q. Also specify the file that contains it", key.Name, key.Namespace)
	}
	before, after = f.selectForm(ctx, key, before, after)
	before.adoptVersions(&after)
	d.Problems, d.Notes = after.problems, after.notes
	err := cmp.Or(f.admit(ctx, before, after), f.admitConfigMaps(ctx, before, after))
	if err != nil {
		return d, err
	}
	report, err := f.review(ctx, before, after)
	if d.Warnings = report.Warnings(); err != nil {
		return d, err
	}
	d.Warnings = slices.Concat(d.Warnings, removalWarnings(before, after), f.secretWarnings(key.Namespace, after), formWarnings(before, after))
	if err := f.checkAddons(ctx, &d, before, after); err != nil {
		return d, err
	}
	if d.Path, err = after.Path(ctx, f.intermediateVersions(after.Cluster)); err != nil {
		return d, err
	}
	d.describeLifecycle(before, after)
	d.describeDowntime(before.Cluster, after.Cluster)
	d.Fields = append(changedClusterFields(before.Cluster, after.Cluster), f.changedEndpointResources(key, before, after)...)
	d.Changes, err = compareMachines(ctx, before, after, report)
	d.describeOrder(after.Cluster)
	return d, err
}

// describeOrder reports that the changes of a running cluster may wait for its predecessor.
func (d *Diff) describeOrder(c *v1alpha1.TalosCluster) {
	if c != nil && c.Spec.ForProvider.Rollout.After != nil && !d.IsNew && len(d.Changes) > 0 {
		after := c.Spec.ForProvider.Rollout.After.Cluster
		d.Notes = append(d.Notes, "Newer versions and shared patches wait until the cluster "+after+" has run them.")
	}
}

// describeDowntime reports an upgrade that would wait for a consent.
func (d *Diff) describeDowntime(before, after *v1alpha1.TalosCluster) {
	if before == nil || after == nil || before.DesiredVersions().Talos == after.DesiredVersions().Talos {
		return
	}
	if p := after.Spec.ForProvider; p.ControlPlane.Count == 1 && !p.Rollout.AcceptDowntime {
		d.Notes = append(d.Notes, "The only control plane reboots only with rollout.acceptDowntime: true.")
	}
}

// describeLifecycle reports whether the manifests add or drop the cluster.
func (d *Diff) describeLifecycle(before, after ClusterObjects) {
	if d.IsNew, d.IsDeleted = before.Cluster == nil && after.Cluster != nil, before.Cluster != nil && after.Cluster == nil; d.IsDeleted {
		d.Notes = append(
			d.Notes,
			"The cluster is no longer in the manifests. Its deletion requires the annotation "+v1alpha1.AnnotationAllowDelete+".",
		)
	}
	if d.IsNew && before.Stored != nil && after.Cluster.Spec.ForProvider.Endpoint == sampleEndpoint {
		d.IsNew = false // The topology exists, and continues to wait for its endpoint.
	}
}

// removalWarnings warns about the new names in spec.removals that match no machine. Previous files do not show the names of VMs and
// inventory machines.
func removalWarnings(before, after ClusterObjects) []string {
	was, is := cmp.Or(before.Stored, before.topology, &topology.TalosTopology{}), after.topology
	if before.Cluster == nil || is == nil {
		return nil
	}
	return roster.RemovalWarnings(is.GetName(), was.Spec.Removals, is.Spec.Removals, func(name string) bool {
		mayHave := func(p topology.Pool) bool {
			return p.From != nil && strings.HasPrefix(name, is.GetName()+"-"+roster.InventoryPrefix(p))
		}
		_, isVM := before.existingVMs(is.GetName())[name]
		isListed := slices.ContainsFunc(roster.List(is.Spec), func(m roster.Machine) bool { return is.GetName()+"-"+m.Name == name })
		return before.Machines[name] != nil || isVM || isListed || (before.isFromFiles && slices.ContainsFunc(roster.Pools(was.Spec), mayHave))
	})
}

// compareMachines returns the changes of all machines. Machines with identical changes are grouped.
func compareMachines(ctx context.Context, before, after ClusterObjects, report validation.Report) ([]Change, error) {
	all, compared := []Change{}, comparisons{}
	for _, name := range machineNames(before, after) {
		ofVM, c, err := compared.changesOf(name, before, after)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return nil, fmt.Errorf("machine %q: %w", name, err)
		}
		if report.Blocks(name) {
			c.Effect = Refused
		}
		all = addChange(addChange(all, name, ofVM), name, c)
	}
	rank := func(c Change) uint { return uint(slices.Index(membershipEffects, c.Effect)) } //nolint:gosec // Other effects sort last.
	slices.SortStableFunc(all, func(a, b Change) int { return cmp.Compare(rank(a), rank(b)) })
	return all, nil
}

// addChange adds a machine to the identical change in all, or appends the change. It ignores a change without an effect.
func addChange(all []Change, machine string, c Change) []Change {
	if c.Effect == "" {
		return all
	}
	same := slices.IndexFunc(all, func(o Change) bool {
		return o.Effect == c.Effect && o.Diff == c.Diff && slices.Equal(o.Unread, c.Unread) && slices.Equal(o.Unavailable, c.Unavailable)
	})
	if same < 0 {
		all, same = append(all, c), len(all)
	}
	all[same].Machines = append(all[same].Machines, machine)
	return all
}

// changesOf returns the change of the VM of a machine, and the change of the machine. Either effect may be empty.
func (all comparisons) changesOf(name string, before, after ClusterObjects) (ofVM, ofMachine Change, err error) {
	ofVM = Change{Effect: after.vms[name].effect, Diff: after.vms[name].cause}
	was := before.Machines[name]
	if ofVM.Effect == "" && cancelsRemoval(name, before, after) {
		ofVM.Effect = Stays
	}
	switch {
	case ofVM.Effect == CreatesVM:
		ofVM, err = all.changeOf(name, before, after)
		ofVM.Effect = CreatesVM
	case ofVM.Effect == DeletesVM, ofVM.Effect == DeletesUnusedVM:
	case was == nil && after.Machines[name] == nil: // The VM has no TalosMachine.
	case hasVM(was) && before.Cluster == nil && after.Machines[name] != nil: // The machine has no configuration to compare yet.
	case hasVM(was) && after.Cluster == nil && after.wiped[name]:
		ofVM.Effect = DeletesVM
	default:
		if ofMachine, err = all.changeOf(name, before, after); after.vms[name].isSuperseded && ofMachine.Effect != Refused {
			ofMachine = Change{}
		}
	}
	return ofVM, ofMachine, err
}

// cancelsRemoval reports whether the manifests no longer request a removal that is being prepared.
func cancelsRemoval(name string, before, after ClusterObjects) bool {
	was := before.Machines[name]
	return was != nil && was.IsPreparingRemoval() && after.topology != nil && !after.wiped[name]
}

// changeOf returns the change of one machine. The effect is empty if the machine would not change.
func (all comparisons) changeOf(name string, before, after ClusterObjects) (Change, error) {
	was, is := before.Machines[name], after.Machines[name]
	switch {
	case is == nil && after.wiped[name] && was.Spec.ForProvider.Approved:
		return Change{Effect: Wipes}, nil
	case is == nil:
		return Change{Effect: Removes}, nil
	case was == nil || before.Cluster == nil:
		_, err := render(after.source(name))
		_, unavailable := describeUnread(after.source(name))
		return Change{Effect: Joins, Unavailable: unavailable}, ignoreUnread(err)
	case !was.Spec.ForProvider.Approved && is.Spec.ForProvider.Approved:
		return Change{Effect: Approves}, nil
	}
	c, err := all.compareMachine(before.source(name), after.source(name))
	fields := changedMachineFields(was, is)
	if c.Effect == "" && !equality.Semantic.DeepEqual(was.Spec.ForProvider.Node, is.Spec.ForProvider.Node) {
		fields = append(fields, "node") // The provider sets some labels and taints on the Node directly.
	}
	if len(fields) > 0 {
		c.Effect, c.Diff = cmp.Or(c.Effect, Settings), strings.TrimSpace(c.Diff+"\n~ "+strings.Join(fields, "\n~ "))
	}
	return c, err
}

// machineNames returns all machine names in rollout order, with control plane nodes first.
func machineNames(d ...ClusterObjects) []string {
	roles := map[string]v1alpha1.MachineRole{}
	for _, one := range d {
		for name, v := range one.vms {
			if roles[name] = v1alpha1.RoleWorker; v.Pool == "" {
				roles[name] = v1alpha1.RoleControlPlane
			}
		}
		for name, m := range one.Machines {
			roles[name] = m.Spec.ForProvider.Role
		}
	}
	return slices.SortedFunc(maps.Keys(roles), func(a, b string) int { return cmp.Or(cmp.Compare(roles[a], roles[b]), cmp.Compare(a, b)) })
}
