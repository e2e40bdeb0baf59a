package talosmachine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

const purposeConfig = "new configuration"

// reconfigure takes the machine one step closer to its declared configuration, whether Talos needs a reboot for it or not. The lock is
// given back when the machine works with it: until then no other machine of the cluster is given any.
func (e *external) reconfigure(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if e.clients == nil || (e.seen.Live.Mode != facts.Configured && !e.seen.ours) {
		return nil // Nothing to update: with policies that leave Create out, a blank machine ends up here.
	}
	w := e.work(mg, purposeConfig)
	if configure.Verdict(e.seen.config) == configure.InSync {
		e.seen.desired = nil // It was read from disk, so a confirmation has nothing to apply.
	}
	w.Together = e.seen.together
	w.Watched = e.seen.config.Recent && mg.Spec.ForProvider.Role == v1alpha1.RoleWorker // There is one control plane at a time.
	if s := configure.Verdict(e.seen.config); s == configure.Drifted || s == configure.NeedsReboot {
		w.Turn = func(f facts.Cluster) step.Decision { return configure.Turn(f, idOf(mg), e.seen.config) }
	}
	w.Allowed = func(ctx context.Context) (int, error) { return e.mayReconfigure(ctx, mg) }
	runs, _ := e.seen.Config.Get()
	w.Change = act.Change{
		Talos: e.seen.talos, Config: e.seen.desired, Before: e.seen.before, Runs: runs.Active, TryFor: e.tryFor,
		Record: v1alpha1.ChangeRecord{
			Change: e.seen.config.Change, Retry: mg.GetAnnotations()[v1alpha1.AnnotationRetry], Talos: e.seen.config.Talos,
			Kubernetes:        e.cluster.Spec.ForProvider.Versions.Kubernetes,
			ClusterGeneration: e.cluster.GetGeneration(), Generation: mg.GetGeneration(),
		},
	}
	return e.run(ctx, mg, w, configuring{e, mg})
}

// mayReconfigure returns an error unless the machine may be given what is declared. What it has on its disk already is finished. It also
// returns how many may be changed at the same time, by what the cluster declares at this moment.
func (e *external) mayReconfigure(ctx context.Context, mg *v1alpha1.TalosMachine) (together int, err error) {
	v := configure.Verdict(e.seen.config)
	if v == configure.Drifted || v == configure.NeedsReboot {
		if err := e.mayReceive(ctx, mg); err != nil {
			return 0, err
		}
		if err := e.checkDropIsRecorded(mg); err != nil {
			return 0, err
		}
	}
	if e.seen.ours || v == configure.InSync {
		return e.seen.together, nil
	}
	f, err := e.survey.Objects(ctx, clusterOf(mg))
	if err != nil {
		return 0, errors.Wrap(err, "cannot read the machines of the cluster")
	}
	return min(e.seen.together, max(f.Pace.Together, 1)), namesake(mg, f)
}

// configuring is the verb of a machine that is given another configuration.
type configuring struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt is a change that was begun: it goes on, or steps aside.
func (v configuring) Exempt(bool) disruption.Exemption {
	if v.seen.ours {
		return disruption.Underway
	}
	return disruption.NotExempt
}

// Next step of the change.
func (v configuring) Next(f facts.Cluster) step.Decision {
	return configure.Next(f, idOf(v.mg), v.seen.config)
}

func (v configuring) report(o step.Outcome) {
	switch o.Result {
	case step.Acted:
		reason, done := reasons.Rebooting, eventReboot
		switch o.Step {
		case step.Confirm:
			reason, done = reasons.Verifying, eventConfigChanged
			v.tookTurn()
		case step.Try, step.TakeBack, step.Discard, step.UpdateNode:
			reason, done = reasons.Verifying, eventConfigChanged
		case step.GiveUp:
			reason, done = v.reverted(), eventConfigReverted
		case step.Postpone:
			reason, done = reasons.NeedsReboot, eventRebootWaits
		case step.InstallTalos:
			reason, done = reasons.Upgrading, eventUpgrade
		default: // What a reboot takes.
		}
		v.show(reason, o.Message)
		v.marker.record.Event(v.mg, event.Normal(done, o.Message))
	case step.Waits:
		v.show(v.reason(o), o.Message)
		if o.Reason != reasons.WaitingForTurn || o.Next { // Thousands wait, and their conditions say so.
			v.marker.record.Event(v.mg, event.Normal(eventRebootWaits, o.Message))
		}
	case step.Refused:
		v.show(v.due(), o.Message)
	case step.Rejected:
		v.show(reasons.ConfigRejected, o.Message)
	case step.Failed:
		if o.Step != "" {
			v.show(v.due(), o.Message)
		}
	case step.Finished:
		v.markConfig(v.mg, false)
	case step.Underway:
		v.show(reasons.Upgrading, fmt.Sprintf("The machine installs %s beside the version that it runs. That takes some minutes",
			v.seen.config.Talos))
	}
}

// tookTurn writes down how long the change took since the machine got the lock for it.
func (v configuring) tookTurn() {
	if now := v.marker.clock.Now(); !v.seen.since.IsZero() {
		at := metav1.NewTime(now).Rfc3339Copy()
		c := &v.mg.Status.AtProvider.Config
		c.Changed, c.Took = &at, &metav1.Duration{Duration: now.Sub(v.seen.since).Round(time.Second)}
	}
}

func (v configuring) show(reason, message string) {
	mark(v.mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, xpv2.ConditionReason(reason), message)
}

// othersFirst are the reasons for which a machine waits that could be changed.
var othersFirst = []reasons.Reason{
	reasons.WaitingForLock, reasons.WaitingForTurn, reasons.RolloutPaused, reasons.OutsideWindow, reasons.CheckUnmet,
	reasons.Held, reasons.ClusterTransitioning, reasons.NamespaceTerminating, reasons.RolloutStopped,
}

// reason of a wait: what the whole cluster waits for, or else what is due.
func (v configuring) reason(o step.Outcome) string {
	switch {
	case v.seen.cordoned:
		return reasons.Rebooting
	case o.Reason == reasons.DrainBlocked:
		return reasons.NeedsReboot
	case o.Reason == reasons.ImageUnavailable, o.Reason == reasons.WaitingForSnapshot:
		return string(o.Reason)
	case slices.Contains(othersFirst, o.Reason):
		return string(o.Reason)
	}
	return v.due()
}

// due is the reason for which a machine that does not run what is declared, or does not work with it yet, is changed.
func (v configuring) due() string {
	switch s := configure.Verdict(v.seen.config); {
	case v.seen.config.IsUnbootable():
		return reasons.ConfigRejected
	case s == configure.Drifted:
		return reasons.Drifted
	case s == configure.InSync, s == configure.Trying, s == configure.Unknown && v.seen.ours:
		return reasons.Verifying
	case s == configure.Reverted:
		return v.reverted()
	case v.seen.config.Talos != "":
		return reasons.Upgrading
	}
	return reasons.NeedsReboot
}

// reverted is the reason for which a machine has what it had before.
func (v configuring) reverted() string {
	if v.seen.config.Talos != "" {
		return reasons.RolledBack
	}
	return reasons.Reverted
}
