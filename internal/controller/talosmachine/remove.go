package talosmachine

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

const purposeRemoval = "removal"

// remove takes a removal one step further.
func (e *external) remove(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if err := e.recordFailedChange(ctx, mg); err != nil {
		return err
	}
	w := e.work(mg, purposeRemoval)
	w.Access = facts.Delete
	return e.run(ctx, mg, w, removing{e, mg})
}

// removing is the verb of a machine that goes.
type removing struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt is a removal that makes the number of control planes odd again, one that takes them all, and one that can only go on.
func (v removing) Exempt(irreversible bool) disruption.Exemption {
	record, err := v.mg.RemovalRecord()
	switch {
	case v.tearingDown(v.mg):
		return disruption.Teardown
	case irreversible, err == nil && record != nil && (record.Reset || record.KeptOut):
		return disruption.Underway
	case v.cluster != nil && v.mg.IsApprovedControlPlane(v.cluster.GetName()):
		return disruption.EndsTransition
	}
	return disruption.NotExempt
}

// Next step of the removal.
func (v removing) Next(f facts.Cluster) step.Decision { return removal.Next(f, idOf(v.mg)) }

func (v removing) report(o step.Outcome) {
	if _, looked := o.Seen.Machine(idOf(v.mg)); looked {
		v.showTarget(v.mg, o.Seen)
	}
	switch o.Result {
	case step.Underway:
		v.marker.underWay(v.mg)
	case step.Acted:
		again := v.marker.isAt(v.mg, o.Step)
		o.Message += v.remark(o, again)
		v.marker.acted(v.mg, o)
		if again && o.Step == step.Reset {
			v.wait(v.mg) // What keeps the machine from a reset does not end sooner for being asked each second.
		}
	case step.Waits:
		if o.Reason == reasons.DrainBlocked {
			o.Message += v.marker.overdue(v.mg, o.Step, v.drainTimeout(v.mg))
		}
		if o.Reason == reasons.WaitingForLock {
			// The step was not taken, and a lock that somebody took away does not say any more whether there is only forward.
			o.Irreversible = removal.Irreversible(o.Seen, idOf(v.mg)) || pastReturn(v.mg)
		}
		v.marker.waiting(v.mg, o)
	case step.Refused:
		v.marker.refused(v.mg, o)
	case step.Rejected, step.Failed:
		if o.Step != "" {
			v.marker.failing(v.mg, o)
		}
	case step.Finished:
		v.marker.removed(v.mg)
	}
}

// remark says what the facts cannot: that a step was taken before and has not helped yet, and what a person can do.
func (v removing) remark(o step.Outcome, again bool) string {
	name := v.mg.GetName()
	switch {
	case o.Step == step.Drain:
		late := v.marker.overdue(v.mg, o.Step, v.drainTimeout(v.mg))
		if late == "" {
			return ""
		}
		return late + ". See why these pods do not end. If the containers of a pod are gone for good, delete it: kubectl delete pod --force"
	case o.Step == step.LeaveEtcd && o.Before != nil:
		return fmt.Sprintf(". The last attempt failed: %s. If it fails again, see the etcd service of %s "+
			"and of the other control planes", o.Before, name)
	case o.Step == step.Reset && again:
		return fmt.Sprintf(". The last reset did not begin, because Talos was busy with something else. "+
			"If it does not begin now, see the console of %s and power-cycle it", name)
	}
	return ""
}

// pastReturn reports whether a removal was past the point of no return when that was last known.
func pastReturn(mg *v1alpha1.TalosMachine) bool {
	was := mg.Status.AtProvider.Removal
	record, err := mg.RemovalRecord()
	return (was != nil && was.Irreversible) || (err == nil && record != nil && record.Reset)
}
