package talosmachine

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
)

// setReplacedStatus updates the status of a machine whose address belongs to a different machine. Only the state of its Node and the
// removal checks still apply to it.
func (e *external) setReplacedStatus(ctx context.Context, mg *v1alpha1.TalosMachine) {
	f, _ := e.cache.Cluster(ctx, mg.ClusterKey(), 0) // The identity mismatch matters more.
	f = e.withLiveState(f, mg, e.observed.Live).WithMachine(idOf(mg), func(m *facts.Machine) { survey.SetSpecFacts(m, mg) })
	f = e.withLocalVolumes(ctx, mg, f)
	m, ok := f.Machine(idOf(mg))
	if status.SetNodeNotReadySince(mg, m, e.marker.clock.Now()); ok {
		status.MarkRemovable(mg, f, m)
	}
}

// withLiveState returns the facts with the current state of the machine and its Node, because the cached survey is older and does not
// query workers. The state and message of the etcd service, and the Node name of a control plane, are available only from the cached
// survey.
func (e *external) withLiveState(f facts.Cluster, mg *v1alpha1.TalosMachine, live facts.Live) facts.Cluster {
	return f.WithMachine(idOf(mg), func(m *facts.Machine) {
		if before, ok := m.Live.Get(); ok {
			live.EtcdService, live.EtcdLastEvent, live.EtcdData = before.EtcdService, before.EtcdLastEvent, before.EtcdData
			if !live.Nodename.IsKnown() {
				live.Nodename = before.Nodename
			}
		}
		m.Live = facts.Of(live)
		e.cache.RefreshNode(mg.ClusterKey(), m, mg)
	})
}

// setTargetStatus updates the status from the survey of a removal, which has queried the machine directly.
func (e *external) setTargetStatus(mg *v1alpha1.TalosMachine, f facts.Cluster) {
	status.SetSurveyed(mg, f, e.marker.clock.Now())
	m, _ := f.Machine(idOf(mg))
	live, reachable := m.Live.Get()
	switch mismatch := checkUUID(mg, live.UUID); {
	case f.Outage == facts.ProxyDown:
		status.MarkStateUnknown(mg, reasons.ProxyFailed, conditions.Sentence(errors.New(m.Live.Why())))
	case !reachable && mg.GetCondition(v1alpha1.TypeReachable).Status == corev1.ConditionFalse:
		mg.Status.AtProvider.Stage = v1alpha1.StageUnknown // Reachable already reports the cause, with a more specific reason.
	case !reachable:
		status.MarkStateUnknown(mg, reasons.Unreachable, conditions.Sentence(errors.New(m.Live.Why())))
	case mismatch != nil:
		status.MarkStateUnknown(mg, reasons.IdentityMismatch, mismatch.Error())
	default:
		status.MarkReachable(mg, live.Mode)
		if live.Mode == facts.Maintenance {
			status.MarkUnconfigured(mg)
		}
	}
}
