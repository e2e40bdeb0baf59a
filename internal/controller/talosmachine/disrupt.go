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

// run takes a disruption of the machine one step further, and shows what became of it.
func (e *external) run(ctx context.Context, mg *v1alpha1.TalosMachine, w disruption.Work, v workflow) error {
	o, err := e.runner.Run(ctx, w, v)
	e.pace(mg, o)
	showCordon(mg, o)
	mg.Status.AtProvider.BlockedDrain = act.BlockedDrain(o.Cause)
	markError(mg, err)
	v.report(o)
	if o.Elsewhere && err == nil && !meta.WasDeleted(mg) {
		return errors.New(o.Message) // An update that went well is repeated at the pace of the poll, and not after a backoff.
	}
	return err
}

// patient are the reasons for which hundreds of machines may wait at the same time, for hours. Whoever is done, or changes the cluster,
// wakes those who may be next; if all looked for that at a fixed pace, it would take ever longer.
var patient = []reasons.Reason{
	reasons.WaitingForTurn, reasons.OutsideWindow, reasons.CheckUnmet, reasons.RolloutPaused, reasons.RolloutStopped,
}

// pace says when the next pass follows: soon after a step, at a fixed pace in a wait. A pass that failed is repeated after its backoff.
// So is one whose lock went to another process that does the same work, as two that run at once have it: at a fixed pace they would
// take the lock from each other before either is done.
func (e *external) pace(mg *v1alpha1.TalosMachine, o step.Outcome) {
	switch {
	case o.Elsewhere:
		e.hints.TakeBack(client.ObjectKeyFromObject(mg))
	case o.Result == step.Acted:
		e.soon(mg)
	case slices.Contains(patient, o.Reason) && !o.Next && !meta.WasDeleted(mg): // A deletion without a pace is repeated after a backoff.
	case o.Result == step.Waits, o.Result == step.Refused, o.Result == step.Underway:
		e.wait(mg)
	}
}

// work is what a disruption of the machine has to know.
func (e *external) work(mg *v1alpha1.TalosMachine, purpose string) disruption.Work {
	w := disruption.Work{Cluster: clusterOf(mg), By: holderOf(mg, purpose), ConnectErr: e.connectErr, Inputs: act.Inputs{Object: mg}}
	if e.clients != nil {
		w.Clients, w.Drain = e.clients, eviction.OptionsOf(mg.Spec.ForProvider.Drain, e.clients.Drain())
	}
	return w
}

// holderOf is the identity of a disruption of this machine: the object that it is for, not the process that works on it,
// so that a restarted provider goes on with its own.
func holderOf(mg *v1alpha1.TalosMachine, purpose string) clusterlock.Holder {
	return clusterlock.Holder{Kind: v1alpha1.TalosMachineKind, Name: mg.GetName(), UID: mg.GetUID(), Purpose: purpose}
}

// drainTimeout is how long a drain may take before it shows as overdue.
func (e *external) drainTimeout(mg *v1alpha1.TalosMachine) time.Duration {
	return eviction.Timeout(mg.Spec.ForProvider.Drain, e.clients.Drain())
}

func disruptionOf(mg *v1alpha1.TalosMachine, purpose string) facts.Disruption {
	return disruption.Work{By: holderOf(mg, purpose)}.Disruption()
}
