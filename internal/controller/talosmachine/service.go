package talosmachine

import (
	"context"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/service"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

const purposeService = "out of service"

// observeOutOfService replaces the action for a machine that is out of service. Only a try continues, which Talos would otherwise revert.
func (e *external) observeOutOfService(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	o := &e.observed
	f, _ := e.cache.ForMachine(ctx, mg.ClusterKey(), idOf(mg), e.idleMaxAge) // Without facts, the workflow reports the cause.
	m, _ := f.Machine(idOf(mg))
	e.cache.RefreshNode(mg.ClusterKey(), &m, mg)
	node, _ := m.Node.Get()
	switch o.absent = false; {
	case o.locked && o.phase == phaseConfigured && o.drift.Config.Last.Phase == phase.Tried:
		markService(mg, reasons.LeavingService, "The Node is drained when its configuration change has finished")
		return nil
	case !o.locked && !node.Exists && mg.GetCondition(v1alpha1.TypeInService).Reason == reasons.OutOfService:
		o.action = noAction // An outage of the Kubernetes API does not undo the drain, and neither does a deleted Node.
	case o.locked || !service.IsOut(m):
		o.action = actionTakeOut
		markService(mg, reasons.LeavingService, "The machine must stay on until its Node is drained")
	default:
		o.action = noAction
		markOutOfService(mg)
	}
	return e.recordFailedChange(ctx, mg)
}

// observeReturn selects the last step for a machine that was out of service, once the other workflows have nothing left to do.
func (e *external) observeReturn(mg *v1alpha1.TalosMachine, hasFailed bool) {
	o := &e.observed
	m, _ := o.facts.Machine(idOf(mg))
	switch node, known := m.Node.Get(); {
	case known && node.Service == facts.InService:
		dropCondition(mg, v1alpha1.TypeInService)
	case known || mg.GetCondition(v1alpha1.TypeInService).Reason != "":
		markService(mg, reasons.ReturningToService, "The Node is uncordoned when the machine is ready and up to date")
		isCurrent := configure.Verdict(o.drift.Config) == configure.InSync && o.drift.VersionNotice == "" && o.drift.KubeletNotice == ""
		if !hasFailed && o.action == noAction && isCurrent && service.MayReturn(m) {
			o.action = actionReturn
		}
	}
}

func (e *external) returnToService(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	kube, err := e.clients.Kubernetes()
	if err != nil {
		return err
	}
	m, _ := e.observed.facts.Machine(idOf(mg))
	node, _ := m.Node.Get()
	defer e.cache.Invalidate(mg.ClusterKey())
	e.requeueSoon(mg)
	return act.ReturnToService(ctx, kube, node.Name)
}

func markService(mg *v1alpha1.TalosMachine, reason xpv2.ConditionReason, message string) {
	status.SetCondition(mg, v1alpha1.TypeInService, corev1.ConditionFalse, reason, message)
}

func markOutOfService(mg *v1alpha1.TalosMachine) {
	markService(mg, reasons.OutOfService, "The machine may be turned off. To return it, remove spec.forProvider.outOfService")
}

// serviceWorkflow takes a machine out of service.
type serviceWorkflow struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt lets a machine that holds the lock release it.
func (v serviceWorkflow) Exempt(bool) disruption.Exemption {
	if v.observed.locked {
		return disruption.Underway
	}
	return disruption.NotExempt
}

func (v serviceWorkflow) Next(f facts.Cluster) step.Decision { return service.Next(f, idOf(v.mg)) }

func (v serviceWorkflow) report(o step.Outcome) {
	switch m, _ := o.Observed.Machine(idOf(v.mg)); {
	case o.Result == step.Finished && !m.OutOfService: // The facts are older than the spec.
		v.cache.Invalidate(v.mg.ClusterKey())
		v.requeueSoon(v.mg)
	case o.Result == step.Finished:
		markOutOfService(v.mg)
	case o.Reason != "":
		markService(v.mg, xpv2.ConditionReason(o.Reason), o.Message)
	case o.Message != "":
		markService(v.mg, reasons.LeavingService, o.Message)
	}
}
