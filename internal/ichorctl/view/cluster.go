package view

import (
	"cmp"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func clusterOf(c *v1alpha1.TalosCluster, machines []*v1alpha1.TalosMachine, operations []*v1alpha1.TalosOperation) Cluster {
	at, desired := c.Status.AtProvider, c.Spec.ForProvider
	v := Cluster{
		Namespace: c.GetNamespace(), Name: c.GetName(), Endpoint: desired.Endpoint, Paused: desired.Rollout.Paused,
		Talos: c.DesiredVersions().Talos, Kubernetes: c.DesiredVersions().Kubernetes, Deleting: c.GetDeletionTimestamp() != nil,
		Etcd: etcdOf(c), Lock: lockOf(at.Disruption), Rollout: rolloutOf(c), Operations: operationsOf(operations),
		ControlPlanes: []Machine{}, CredentialsExpireAt: utcTime(at.CredentialsExpireAt),
	}
	if r := at.Rollout; r != nil {
		v.Talos, v.Kubernetes = cmp.Or(r.Talos, v.Talos), cmp.Or(r.Kubernetes, v.Kubernetes)
	}
	if at.Snapshot != nil {
		v.SnapshotAt = utcTime(&at.Snapshot.TakenAt)
	}
	slices.SortFunc(machines, func(a, b *v1alpha1.TalosMachine) int { return cmp.Compare(a.GetName(), b.GetName()) })
	pools := map[string]*Pool{}
	for _, m := range machines {
		if m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			v.ControlPlanes = append(v.ControlPlanes, machineOf(m))
			continue
		}
		name := cmp.Or(m.GetLabels()[topology.LabelPool], "workers")
		if pools[name] == nil {
			pools[name] = &Pool{Name: name}
		}
		pools[name].Machines = append(pools[name].Machines, machineOf(m))
	}
	for _, p := range pools {
		v.Pools = append(v.Pools, *p)
	}
	slices.SortFunc(v.Pools, func(a, b Pool) int { return cmp.Compare(a.Name, b.Name) })
	v.Problems = problemsOf(c, machines, operations)
	v.State = clusterState(c, v)
	return v
}

// clusterState returns the state of a cluster. A cluster that has not been observed is never reported as healthy.
func clusterState(c *v1alpha1.TalosCluster, v Cluster) State {
	busy := slices.ContainsFunc(v.Operations, func(o Operation) bool { return !isFinished(o.Phase) }) ||
		slices.ContainsFunc(v.Machines(), func(m Machine) bool { return m.Doing != "" }) || v.Etcd.Says == reasons.MemberJoining
	switch {
	case v.Etcd.Says == reasons.QuorumLost:
		return Down
	case len(v.Problems) > 0:
		return Degraded
	case len(c.Status.Conditions) == 0:
		return Unknown
	case v.Deleting, v.Rollout != nil, v.Lock != nil, busy, c.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue:
		return Changing
	}
	return Healthy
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

func lockOf(d *v1alpha1.DisruptionObservation) *Lock {
	if d == nil {
		return nil
	}
	return &Lock{Holder: d.Holder, For: d.For, Since: utcTime(d.Since)}
}

func rolloutOf(c *v1alpha1.TalosCluster) *Rollout {
	r, cond := c.Status.AtProvider.Rollout, c.GetCondition(v1alpha1.TypeRolledOut)
	if r == nil || cond.Status == corev1.ConditionTrue {
		return nil
	}
	return &Rollout{
		Updated: r.Updated, Machines: r.Machines, Changing: r.Changing, Failed: r.Failed, Message: cond.Message, Since: utcTime(r.Since),
	}
}

// isFinished reports whether an operation phase is terminal.
func isFinished(phase string) bool {
	return slices.Contains([]v1alpha1.OperationPhase{
		v1alpha1.OperationSucceeded, v1alpha1.OperationCancelled, v1alpha1.OperationFailed, v1alpha1.OperationRejected,
	}, v1alpha1.OperationPhase(phase))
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
		Progress: o.Status.Progress, Message: o.Status.Message, Since: utcTime(&o.CreationTimestamp), Plan: planOf(o), Turns: turnsOf(o),
	}
	if paused := o.Status.GetCondition(v1alpha1.TypePaused); paused.Status == corev1.ConditionTrue {
		v.Reason = string(paused.Reason)
	}
	if o.Status.FinishedAt != nil {
		v.Since = utcTime(o.Status.FinishedAt)
	}
	return v
}

func machineOf(m *v1alpha1.TalosMachine) Machine {
	at := m.Status.AtProvider
	v := Machine{
		Name: m.GetName(), Role: string(m.Spec.ForProvider.Role), Address: m.Spec.ForProvider.Address, Approved: m.Spec.ForProvider.Approved,
		Ready: m.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue, Stage: at.Stage, Talos: at.TalosVersion, Node: at.NodeName,
		Config: string(at.Config.State), Removal: removalOf(m), Removable: removableOf(m),
		MaintenanceAddress: m.Spec.ForProvider.MaintenanceAddress, HardwareAddress: m.PinnedHardwareAddress(),
		HardwareAddresses: at.HardwareAddresses, Schematic: at.Schematic, Extensions: at.Extensions, VM: VMResource(m),
	}
	if at.Etcd != nil {
		v.Etcd = at.Etcd.State
	}
	if active := activeCondition(m); active.Type != "" {
		v.Doing, v.Message, v.Since = string(active.Reason), active.Message, utcTime(&active.LastTransitionTime)
		v.Stuck = needsIntervention(active)
	}
	return v
}

// activeCondition returns the condition that describes the current activity of a machine. The result has no type if the machine is idle.
func activeCondition(m *v1alpha1.TalosMachine) xpv2.Condition {
	if removal := m.GetCondition(v1alpha1.TypeRemoval); m.IsLeaving() && removal.Reason != "" {
		return removal
	}
	for _, t := range []xpv2.ConditionType{v1alpha1.TypeReachable, v1alpha1.TypeConfigApplied, xpv2.TypeReady} {
		if c := m.GetCondition(t); c.Status == corev1.ConditionFalse {
			return c
		}
	}
	if awaitsWorkloads(m) {
		return m.GetCondition(v1alpha1.TypeRemovable)
	}
	return xpv2.Condition{}
}

// awaitsWorkloads reports whether the requested removal of a machine waits for its local volumes.
func awaitsWorkloads(m *v1alpha1.TalosMachine) bool {
	kind, isRequested := v1alpha1.TypeRemoval, m.IsLeaving()
	if !isRequested {
		kind, isRequested = v1alpha1.TypeRemovable, m.GetAnnotations()[topology.AnnotationCheckVolumes] == topology.CheckRequested
	}
	waits := []xpv2.ConditionReason{reasons.LocalVolumes, reasons.WaitingForWorkloads, reasons.VolumesUnknown}
	return isRequested && slices.Contains(waits, m.GetCondition(kind).Reason)
}

// utcTime converts an API timestamp to UTC. It returns nil if the timestamp is not set.
func utcTime(t *metav1.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	at := t.UTC()
	return &at
}
