package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

func (s source) isComposed() bool {
	return s.topology != nil || s.GetLabels()[topology.LabelTopology] != ""
}

// forUser returns a message of the provider with the field names that the user has written.
func (s source) forUser(message string) string {
	if s.isComposed() {
		return state.ForTopology(message)
	}
	return message
}

func clusterOf(s source, beats Heartbeats) Cluster {
	c, machines, operations := s.TalosCluster, s.Machines, s.Operations
	at, desired := c.Status.AtProvider, c.Spec.ForProvider
	v := Cluster{
		Namespace: c.GetNamespace(), Name: c.GetName(), Endpoint: desired.Endpoint, Paused: desired.Rollout.Paused,
		Talos: c.DesiredVersions().Talos, Kubernetes: c.DesiredVersions().Kubernetes, Deleting: c.GetDeletionTimestamp() != nil,
		Etcd: etcdOf(c), Lock: lockOf(c), Rollout: rolloutOf(c), Operations: operationsOf(operations),
		ControlPlanes: []Machine{}, CredentialsExpireAt: utcTime(at.CredentialsExpireAt), IsComposed: s.isComposed(),
		Resume: s.resumeCommand(),
	}
	if v.Labels = c.GetLabels(); s.topology != nil {
		v.Labels = labels.Merge(v.Labels, s.topology.GetLabels())
	}
	v.setState(s, beats)
	if r := at.Rollout; r != nil {
		v.Talos, v.Kubernetes = cmp.Or(r.Talos, v.Talos), cmp.Or(r.Kubernetes, v.Kubernetes)
	}
	if at.Snapshot != nil {
		v.SnapshotAt = utcTime(&at.Snapshot.TakenAt)
	}
	slices.SortFunc(machines, func(a, b *v1alpha1.TalosMachine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	pools, operated := map[string]*Pool{}, state.Operated(operations)
	for _, m := range machines {
		machine := v.machineOf(s, m, operated[m.GetName()])
		if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			v.ControlPlanes = append(v.ControlPlanes, machine)
			continue
		}
		name := cmp.Or(m.GetLabels()[topology.LabelPool], "workers")
		if pools[name] == nil {
			pools[name] = &Pool{Name: name}
		}
		pools[name].Machines = append(pools[name].Machines, machine)
	}
	for _, p := range pools {
		v.Pools = append(v.Pools, *p)
	}
	slices.SortFunc(v.Pools, func(a, b Pool) int { return cmp.Compare(a.Name, b.Name) })
	v.addVMs(s.topology, machines)
	return v
}

func etcdOf(c *v1alpha1.TalosCluster) Etcd {
	at := c.Status.AtProvider.Etcd
	e := Etcd{Says: string(c.GetCondition(v1alpha1.TypeEtcdHealthy).Reason), Leader: at.Leader, Term: at.Term}
	for _, m := range at.Members {
		e.Members = append(e.Members, Member{
			ID: m.ID, Machine: m.Machine, Leader: at.Leader != "" && (m.Machine == at.Leader || m.ID == at.Leader),
			Learner: m.Learner, Healthy: m.Healthy, Alarms: m.Alarms, DatabaseMiB: m.DatabaseMiB,
		})
		if m.Learner {
			continue
		}
		if e.Voters++; m.Healthy == "yes" {
			e.Healthy++
		}
	}
	if e.Voters > 0 {
		e.Quorum = e.Voters/2 + 1
	}
	return e
}

func lockOf(c *v1alpha1.TalosCluster) *Lock {
	d, r := c.Status.AtProvider.Disruption, c.Status.AtProvider.Rollout
	if d == nil {
		return nil
	}
	l := &Lock{Holder: d.Holder, For: d.For, Since: utcTime(d.Since)}
	if r != nil && len(r.Changing) > 0 && l.For == "new configuration" && strings.Contains(r.Talos+r.Kubernetes, "->") {
		l.For = "upgrade" // Both kinds of change hold the lock for the same purpose.
	}
	return l
}

func rolloutOf(c *v1alpha1.TalosCluster) *Rollout {
	r, cond := c.Status.AtProvider.Rollout, c.GetCondition(v1alpha1.TypeRolledOut)
	if r == nil || r.Machines == 0 || cond.Status == corev1.ConditionTrue ||
		(r.Since == nil && c.Status.AtProvider.Promotion.Pending != "") { // The change has not started.
		return nil
	}
	return &Rollout{
		Updated: r.Updated, Machines: r.Machines, Changing: r.Changing, Failed: r.Failed, Message: cond.Message, Since: utcTime(r.Since),
		Path: r.Path, Step: r.Step,
	}
}

// operationsOf returns the unfinished operations, oldest first, followed by the most recently finished operation.
func operationsOf(all []*v1alpha1.TalosOperation) []Operation {
	var found []Operation
	last := (*v1alpha1.TalosOperation)(nil)
	slices.SortFunc(all, func(a, b *v1alpha1.TalosOperation) int {
		return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time), cmp.Compare(a.GetName(), b.GetName()))
	})
	for _, o := range all {
		switch at := o.Status.FinishedAt; {
		case at == nil:
			found = append(found, operationOf(o))
		case last == nil || last.Status.FinishedAt.Before(at):
			last = o
		}
	}
	if last != nil {
		found = append(found, operationOf(last))
	}
	return found
}

func operationOf(o *v1alpha1.TalosOperation) Operation {
	v := Operation{
		Name: o.GetName(), Kind: string(o.Spec.Kind), Phase: string(cmp.Or(o.Status.Phase, v1alpha1.OperationPending)),
		Progress: o.Status.Progress, Message: o.Status.Message, Since: utcTime(&o.CreationTimestamp), Turns: turnsOf(o),
		Plan: (*Plan)(o.Status.Plan.DeepCopy()),
	}
	if paused := o.Status.GetCondition(v1alpha1.TypePaused); paused.Status == corev1.ConditionTrue {
		v.Reason = string(paused.Reason)
	}
	if o.Spec.Paused && o.Status.FinishedAt == nil {
		v.Resume = resumeOperation(o.GetName())
	}
	if o.Status.FinishedAt != nil {
		v.Since = utcTime(o.Status.FinishedAt)
	}
	return v
}

func (c *Cluster) machineOf(s source, m *v1alpha1.TalosMachine, isOperated bool) Machine {
	at := m.Status.AtProvider
	v := Machine{
		Name: m.GetName(), Role: string(m.Spec.ForProvider.Role), Address: m.Address(), Approved: m.Spec.ForProvider.Approved,
		Ready: m.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue, Stage: at.Stage, Talos: at.TalosVersion, Node: at.NodeName,
		Config: string(at.Config.State), Removal: removalOf(m), Removable: removableOf(m),
		MaintenanceAddress: m.Spec.ForProvider.MaintenanceAddress, HardwareAddress: m.PinnedHardwareAddress(),
		HardwareAddresses: at.HardwareAddresses, Schematic: at.Schematic, Extensions: at.Extensions, VM: VMResource(m),
	}
	if at.Etcd != nil {
		v.Etcd = at.Etcd.State
	}
	if v.Removable != nil {
		v.Removable.Message = s.forUser(v.Removable.Message)
	}
	f := findingOf(m, isOperated, s.now)
	v.ShortName, v.Doing, v.Message, v.Stuck = ShortName(m), f.Reason, s.forUser(f.Message), c.isStuck(f)
	v.Since = utcTime(&metav1.Time{Time: f.Since})
	switch {
	case f.Reason == reasons.OutOfService:
		v.Work = reasons.OutOfService
	case f.IsSettled():
	case f.IsPlanned:
		v.Work = "Advancing"
	case f.Class <= reasons.Delayed || f.Class == reasons.Paused:
		v.Work = "Waiting"
	}
	return v
}

// ShortName returns the name of a machine within its topology, or an empty string.
func ShortName(m *v1alpha1.TalosMachine) string {
	if short, ok := strings.CutPrefix(m.GetName(), m.GetLabels()[topology.LabelTopology]+"-"); ok {
		return short
	}
	return ""
}

// findingOf returns the finding of a machine. A removal that its topology has not started yet is included if it waits for local volumes.
func findingOf(m *v1alpha1.TalosMachine, isOperated bool, now time.Time) state.Finding {
	f, r := state.OfMachine(m, isOperated, now), m.GetCondition(v1alpha1.TypeRemovable)
	isRequested := m.GetAnnotations()[topology.AnnotationCheckVolumes] == topology.CheckRequested
	waits := []xpv2.ConditionReason{reasons.LocalVolumes, reasons.WaitingForWorkloads, reasons.VolumesUnknown}
	if f.IsSettled() && isRequested && slices.Contains(waits, r.Reason) {
		f = state.Finding{Reason: string(r.Reason), Message: r.Message, Class: reasons.ClassOf(r.Reason), Since: r.LastTransitionTime.Time}
	}
	return f
}

// utcTime converts an API timestamp to UTC. It returns nil if the timestamp is not set.
func utcTime(t *metav1.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	at := t.UTC()
	return &at
}
