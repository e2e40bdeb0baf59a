package topology

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/schedule"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A Plan is the result of the planner, together with the objects that it refers to.
type Plan struct {
	planner.Result

	// Planned and VMs have the order of Result.Machines and Result.Instances.
	Planned  []Planned
	VMs      []PlannedVM
	Endpoint Endpoint
	// CanComposeCluster is true if the endpoint and the versions are known. They may be missing if they come from a class.
	CanComposeCluster bool
}

// Planned is a desired machine.
type Planned struct {
	planner.Desired

	// Existing is its TalosMachine, or nil.
	Existing *Machine
}

// Ready reports whether the machine's Ready condition is true.
func (p Planned) Ready() bool { return p.Existing != nil && p.Existing.Ready.True() }

// A PlannedVM is the desired state of the VM of a machine.
type PlannedVM struct {
	*planner.Instance

	// Record is the record to write, without its history. It is empty if the machine has no VM.
	Record Record
}

// plan runs the planner.
func (in *Input) plan() (Plan, error) {
	p, o := Plan{Endpoint: in.endpoint()}, in.observed()
	p.CanComposeCluster = p.Endpoint.URL != "" && in.Spec.Versions.Talos != ""
	o.CanComposeCluster, o.IsEndpointStuck = p.CanComposeCluster, p.Endpoint.Waiting != "" || p.Endpoint.Problem != nil
	if p.Result = planner.Plan(o); p.SpecErr != nil {
		p.Endpoint = in.keptEndpoint()
	}
	for _, m := range p.Machines {
		p.Planned = append(p.Planned, Planned{Desired: m, Existing: in.Machines[m.Name]})
	}
	for _, m := range p.Instances {
		v, err := PlannedVM{Instance: m}, error(nil)
		switch {
		case m.New:
			v.Record, err = in.group(m.Group.Role, m.Group.Pool).record(m.Name, m.Placement)
		case m.VM != nil && m.Group != nil:
			v.Record = in.VMs[m.Name].Updated
		case m.VM != nil:
			v.Record = in.VMs[m.Name].Record
		}
		if p.VMs = append(p.VMs, v); err != nil {
			return p, err
		}
	}
	return p, nil
}

// observed returns the input of the planner, except for the state of the endpoint.
func (in *Input) observed() planner.Observed {
	o := planner.Observed{
		Spec: in.Roster.Spec, SpecErr: in.SpecErr, Now: in.Now, Cluster: in.Cluster.Cluster, IsComplete: in.Complete, ClassVMs: in.ClassVMs,
		HasPredecessor: len(in.Earlier) > 0, HasOtherResources: in.Secret != nil || len(in.EndpointResources) > 0,
		Usages: map[string]bool{}, Taken: maps.Clone(in.VMNames), LastNumbers: in.LastNumbers, Abandoned: in.Owner.Abandoned,
	}
	in.observeReservations(&o)
	o.Groups, o.Paused = nil, in.Spec.Rollout.Paused
	for _, g := range in.Groups {
		o.Groups = append(o.Groups, g.Group.Group)
	}
	if len(o.Groups) > 0 {
		o.Size = roster.Size(in.Owner.Base(), in.Spec)
	}
	if opens, invalid := schedule.NextWindow(in.Spec.Rollout.Windows, in.Now); invalid != nil {
		o.WindowErr = invalid.Error()
	} else {
		o.Opens = opens
	}
	for _, name := range slices.Sorted(maps.Keys(in.Machines)) {
		m := in.Machines[name].Machine
		m.AwaitsReplacement = in.awaitsReplacement(in.Machines[name])
		o.Machines = append(o.Machines, m)
	}
	for _, name := range slices.Sorted(maps.Keys(in.VMs)) {
		o.VMs, o.Size = append(o.VMs, in.VMs[name].VM), o.Size+in.VMs[name].Updated.size()
	}
	for name := range in.Foreign {
		o.Taken[o.ObjectName(name)] = true
	}
	for name, usage := range in.Usages {
		if machine, isOfVM := strings.CutPrefix(name, prefixVMUsage); isOfVM {
			o.Usages[machine] = isEffective(usage)
		}
	}
	return o
}

// awaitsReplacement reports whether the provider has checked a machine for an upgrade to the Talos version of the current step.
func (in *Input) awaitsReplacement(m *Machine) bool {
	c := in.Cluster.Object
	return m.Configured.False() && m.Configured.Reason == reasons.AwaitingReplacement && c != nil &&
		versions.Step(c).Talos == in.Roster.Spec.Talos && m.Object.Status.AtProvider.Config.Path == versions.Revision(versions.Recorded(c)) &&
		m.Object.Status.AtProvider.Config.ClusterGeneration == c.GetGeneration()
}

// isEffective reports whether a Usage exists, is ready, and is not being deleted.
func isEffective(u *protection.Usage) bool {
	return u != nil && u.GetDeletionTimestamp() == nil && u.Status.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue
}

// vm returns the VM of a machine from a class.
func (p Plan) vm(name string) (PlannedVM, bool) {
	if i, found := slices.BinarySearchFunc(p.VMs, name, func(v PlannedVM, name string) int { return cmp.Compare(v.Name, name) }); found {
		return p.VMs[i], true
	}
	return PlannedVM{}, false
}

// staying returns the desired machines whose removal has not started.
func (p Plan) staying() []Planned {
	return slices.DeleteFunc(slices.Clone(p.Planned), func(m Planned) bool { return m.Prepare })
}

// inService returns the staying machines that count for readiness and rollouts.
func (p Plan) inService() []Planned {
	return slices.DeleteFunc(p.staying(), func(m Planned) bool { return m.Existing != nil && m.Existing.Object.Spec.ForProvider.OutOfService })
}

// composesNothing reports whether there is nothing to keep or protect.
func (p Plan) composesNothing() bool { return p.AwaitsTeardown || (p.SpecErr != nil && p.IsNew) }

// isSettled reports whether no change is in progress.
func (in *Input) isSettled(p Plan) bool {
	return in.isUsable() && !in.Owner.AllowDelete && !in.Owner.Unsynced && len(in.Refusals) == 0 &&
		!slices.ContainsFunc(p.VMs, func(v PlannedVM) bool { return v.Unwanted || v.Machine == nil || !v.Machine.Approved }) &&
		p.Removal.Reason == topology.ReasonNothingToRemove &&
		!slices.ContainsFunc(p.inService(), func(m Planned) bool { return m.Approved && !m.Ready() })
}
