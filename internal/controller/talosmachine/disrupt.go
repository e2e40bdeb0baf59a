package talosmachine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// A workflow is a disruption.Workflow that reports its outcome in the status.
type workflow interface {
	disruption.Workflow
	report(o step.Outcome)
}

// run advances a disruption of the machine by one step and reports the outcome.
func (e *external) run(ctx context.Context, mg *v1alpha1.TalosMachine, w disruption.Work, v workflow) error {
	o, err := e.runner.Run(ctx, w, v)
	e.scheduleRequeue(mg, o)
	status.SetCordoned(mg, o)
	mg.Status.AtProvider.BlockedDrain = act.BlockedDrain(o.Cause)
	markError(mg, err)
	v.report(o)
	if o.Elsewhere && err == nil && !meta.WasDeleted(mg) {
		return errors.New(o.Message) // Without an error, the retry would wait for the next poll instead of the backoff.
	}
	return err
}

// longWaitReasons are the reasons for which hundreds of machines may wait for hours. Polling them all at the wait interval would not
// scale, so a finished machine or a change to the cluster enqueues the next ones.
var longWaitReasons = []reasons.Reason{
	reasons.WaitingForTurn, reasons.OutsideWindow, reasons.CheckUnmet, reasons.RolloutPaused, reasons.RolloutStopped,
}

// scheduleRequeue requeues soon after a step, and at the wait interval during a wait. A failed reconcile uses the backoff. So does one
// that lost its lock to another process with the same work: at a fixed interval, the two would keep taking the lock from each other.
func (e *external) scheduleRequeue(mg *v1alpha1.TalosMachine, o step.Outcome) {
	switch {
	case o.Elsewhere:
		e.hints.Clear(client.ObjectKeyFromObject(mg))
	case o.Result == step.Acted:
		e.requeueSoon(mg)
	case slices.Contains(longWaitReasons, o.Reason) && !o.Next && !mg.IsLeaving(): // Nothing else would enqueue a removal.
	case o.Result == step.Waits, o.Result == step.Refused, o.Result == step.Underway:
		e.requeueAfterWait(mg)
		e.pollChange(mg, o)
	}
}

// newWork returns the runner's inputs for a disruption of the machine.
func (e *external) newWork(mg *v1alpha1.TalosMachine, purpose string) disruption.Work {
	w := disruption.Work{Cluster: mg.ClusterKey(), By: holderOf(mg, purpose), ConnectErr: e.connectErr, Object: mg}
	if e.clients != nil {
		w.Clients, w.Drain = e.clients, eviction.OptionsOf(mg.Spec.ForProvider.Drain, e.clients.Drain())
	}
	return w
}

// holderOf returns the lock holder for the machine. It identifies the object, not the process, so a restarted provider keeps its lock.
func holderOf(mg *v1alpha1.TalosMachine, purpose string) clusterlock.Holder {
	return clusterlock.Holder{Kind: v1alpha1.TalosMachineKind, Name: mg.GetName(), UID: mg.GetUID(), Purpose: purpose}
}

// drainTimeout returns how long a drain may take before it is reported as overdue.
func (e *external) drainTimeout(mg *v1alpha1.TalosMachine) time.Duration {
	return eviction.Timeout(mg.Spec.ForProvider.Drain, e.clients.Drain())
}

func disruptionOf(mg *v1alpha1.TalosMachine, purpose string) facts.Disruption {
	return disruption.Work{By: holderOf(mg, purpose)}.Disruption()
}
