package validation

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// A State is a cluster with some of its machines. Without machines, it stands for the settings of both roles.
type State struct {
	// Cluster is nil if it does not exist.
	Cluster  *v1alpha1.TalosCluster
	Machines []*v1alpha1.TalosMachine

	// samples stand for the machines from a class or an inventory.
	samples []*v1alpha1.TalosMachine
}

// isPinned reports whether a TalosMachine already belongs to a configured machine, as in a backup.
func (s State) isPinned(name string) bool {
	return slices.ContainsFunc(s.Machines, func(m *v1alpha1.TalosMachine) bool { return m.GetName() == name && meta.GetExternalName(m) != "" })
}

// Review applies the validation rules to a change. It skips invalid configurations, which the other methods refuse.
func (j *Validator) Review(ctx context.Context, before, after State) Report {
	previous, isRejected := map[string]*rules.Machine{}, map[string]bool{}
	for _, d := range cmp.Or(j.previous, j).describe(ctx, before) {
		previous[d.Name] = &d
	}
	for _, m := range before.Machines {
		isRejected[m.GetName()] = m.GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionFalse
	}
	var changes []rules.Change
	for _, d := range j.describe(ctx, after) {
		c := rules.Change{Machine: d, Previous: previous[d.Name], IsUncertain: mayHaveSettings(after.Cluster, len(previous) > 0)}
		c.IsUncertain = c.IsUncertain || after.isPinned(d.Name)
		if c.Previous != nil {
			c.IsRunning = isRunning(before.Cluster) && (c.Previous.IsApproved || d.IsSample)
			c.IsUncertain, c.AllowsNetworkChange = !isRolledOut(before.Cluster) || isRejected[d.Name], spec.AllowsNetworkChange(after.Cluster)
		}
		changes = append(changes, c)
	}
	return rules.Check(changes...)
}

// ReviewTopology is like Review for a topology. existing is its TalosCluster, or nil. If before is nil, stored are its TalosMachines.
func (j *Validator) ReviewTopology(
	ctx context.Context, existing *v1alpha1.TalosCluster, stored []*v1alpha1.TalosMachine, before, now *topology.TalosTopology,
	classes ...*v1alpha1.TalosMachineClass,
) Report {
	approved, from := indexApproved(classes), State{Cluster: existing, Machines: stored}
	if before != nil {
		from = approved.stateOf(existing, before)
	}
	report := j.Review(ctx, from, approved.stateOf(existing, now))
	names := newFieldNames(now, slices.Concat(roster.List(now.Spec), approved.allSamples(now)))
	for i, f := range report {
		report[i].Message = names.translate(f.Machine, f.Message)
	}
	return report
}

// stateOf returns the objects that a topology composes.
func (classes approvedClasses) stateOf(existing *v1alpha1.TalosCluster, t *topology.TalosTopology) State {
	s := State{Cluster: classes.clusters(existing, t)[0]}
	for _, m := range roster.List(t.Spec) {
		if !slices.Contains(t.Spec.Removals, m.Name) {
			s.Machines = append(s.Machines, machineOf(s.Cluster, m))
		}
	}
	for _, m := range classes.allSamples(t) {
		s.samples = append(s.samples, machineOf(s.Cluster, m))
	}
	return s
}

// DependsOnUnread reports whether a configuration is invalid, unless a patch that was not read corrects it.
func (j *Validator) DependsOnUnread(ctx context.Context, s State) bool {
	return slices.ContainsFunc(j.describe(ctx, s), func(d rules.Machine) bool { return d.Invalid != "" })
}

// describe renders the machines of a state. Machines with the same patches share one rendering.
func (j *Validator) describe(ctx context.Context, s State) []rules.Machine {
	switch {
	case s.Cluster == nil:
		return nil
	case len(s.Machines)+len(s.samples) == 0:
		return j.describeRoles(ctx, s.Cluster)
	}
	var all []rules.Machine
	var rendered []*v1alpha1.TalosMachine
	var results []renderResult
	for _, m := range s.Machines {
		i := slices.IndexFunc(rendered, func(o *v1alpha1.TalosMachine) bool { return hasSamePatchInputs(o, m) })
		if i < 0 {
			i, rendered, results = len(rendered), append(rendered, m), append(results, j.validateMachine(ctx, s.Cluster, m))
		}
		if v := results[i]; v.isDescribed() {
			all = append(all, spec.Redescribe(v.machine, m, v.usesAddress))
		}
	}
	for _, m := range s.samples {
		if v := j.renderSample(ctx, s.Cluster, m, ""); v.isDescribed() {
			all = append(all, asSample(v.machine, m.GetName()))
		}
	}
	return all
}

// describeRoles returns the settings that a cluster gives to each role. The patches of a machine can still add its addresses.
func (j *Validator) describeRoles(ctx context.Context, c *v1alpha1.TalosCluster) []rules.Machine {
	var all []rules.Machine
	for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
		if v := j.validateRole(ctx, c, role); v.isDescribed() {
			v.machine.Network.HasDefaultDHCP = true
			all = append(all, asSample(v.machine, fmt.Sprintf("each %s machine", role)))
		}
	}
	return all
}

func (v renderResult) isDescribed() bool {
	return v.err == nil && (v.machine.Name != "" || v.machine.Invalid != "")
}

func asSample(d rules.Machine, name string) rules.Machine {
	d.Name, d.IsSample, d.Address = name, true, netip.Addr{}
	return d
}

func isRunning(c *v1alpha1.TalosCluster) bool {
	return c.Status.AtProvider.BootstrappedBy != "" || len(c.Status.AtProvider.Versions.Kubernetes) > 0
}

// isRolledOut reports whether the machines run the spec, so that it can stand for their configurations.
func isRolledOut(c *v1alpha1.TalosCluster) bool {
	condition := c.GetCondition(v1alpha1.TypeRolledOut)
	return condition.Status == corev1.ConditionTrue && condition.ObservedGeneration == c.GetGeneration()
}

// mayHaveSettings reports whether running machines may already have the settings of a new object. That is so if the cluster is being
// imported or restored, or if its other machines are not known.
func mayHaveSettings(c *v1alpha1.TalosCluster, knowsMachines bool) bool {
	isImported := (c.Spec.ForProvider.SecretsRef != nil || c.Spec.ForProvider.RestoreFrom != nil) && !isRolledOut(c)
	isRestored := meta.GetExternalName(c) != "" && c.Status.AtProvider.ClusterID == ""
	return isImported || isRestored || (isRunning(c) && !knowsMachines)
}
