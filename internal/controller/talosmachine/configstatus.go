package talosmachine

import (
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// showDrift writes the result of the comparison into the status.
func (e *external) showDrift(mg *v1alpha1.TalosMachine) {
	c, annotations := &mg.Status.AtProvider.Config, e.cluster.GetAnnotations()
	c.ClusterGeneration = e.cluster.GetGeneration()
	c.Kubelets, c.Rotation = annotations[v1alpha1.AnnotationKubelets], annotations[v1alpha1.AnnotationRotation]
	if contract, known := e.seen.drift.Contract.Get(); known {
		c.Contract = contract
	}
	if diff, known := e.seen.drift.Diff.Get(); known {
		c.Diff = diff
	}
}

func showPull(mg *v1alpha1.TalosMachine, version string, done bool, err error) {
	switch {
	case err != nil:
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ImageUnavailable, conditions.Sentence(err))
	case done:
		mg.Status.AtProvider.Config.Images = version
	default:
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.Upgrading,
			"The machine fetches the images of Kubernetes "+version+". No machine is upgraded before all have them")
	}
}

// A shown is how the configuration of a machine is told.
type shown struct {
	state   v1alpha1.ConfigState
	status  corev1.ConditionStatus
	reason  xpv2.ConditionReason
	message string
}

// differences are how a machine is shown that does not run what is declared.
var differences = map[configure.State]shown{
	configure.Drifted: {v1alpha1.ConfigDrifted, corev1.ConditionFalse, reasons.Drifted, "The running configuration differs; it is " +
		"changed without a reboot, one machine at a time"},
	configure.Trying: {v1alpha1.ConfigTrying, corev1.ConditionFalse, reasons.Verifying, "The machine tries the declared configuration"},
	configure.Reverted: {v1alpha1.ConfigReverted, corev1.ConditionFalse, reasons.Reverted, "The machine did not work with what is " +
		"declared, and has its earlier configuration again"},
	configure.Staged: {v1alpha1.ConfigStaged, corev1.ConditionFalse, reasons.Staged, "The configuration on disk waits for a reboot"},
	configure.NeedsReboot: {v1alpha1.ConfigNeedsReboot, corev1.ConditionFalse, reasons.NeedsReboot, "The declared configuration needs a " +
		"reboot"},
}

// markConfig says how what the machine runs compares to what is declared, in one word and for people. Of a change that is
// unfinished Update says how far it is: a machine that has what is declared may still be broken by it.
func (e *external) markConfig(mg *v1alpha1.TalosMachine, unfinished bool) {
	s := configure.Verdict(e.seen.drift.Config)
	v, differs := differences[s]
	switch {
	case s == configure.InSync:
		v = e.inSync()
	case !differs:
		v = shown{v1alpha1.ConfigUnknown, corev1.ConditionUnknown, reasons.ConfigUnknown,
			"The running configuration could not be compared: " + e.seen.drift.Config.Active.Why()}
	case e.seen.drift.Config.IsUpgrade():
		v.reason, v.message = e.upgradeProgress(s)
	}
	if unfinished && s == configure.InSync {
		v.state = e.unfinishedState()
	}
	mg.Status.AtProvider.Config.State = v.state
	if unfinished && s == configure.InSync && mg.GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionFalse {
		return
	}
	if config, _ := e.seen.Config.Get(); s == configure.InSync && !unfinished {
		mg.Status.AtProvider.Config.APIServer = machineconfig.APIServerVersion(config.Active)
	}
	if v.status == corev1.ConditionTrue && isBeforeFirstBoot(mg) {
		markNotInstalled(mg)
		return
	}
	mark(mg, v1alpha1.TypeConfigApplied, v.status, v.reason, v.message)
}

// unfinishedState returns the state of a machine that has the desired configuration and is not done yet. Other machines wait for it.
func (e *external) unfinishedState() v1alpha1.ConfigState {
	if e.seen.locked || e.seen.cordoned || e.seen.drift.Config.Last.Open() {
		return v1alpha1.ConfigTrying
	}
	return v1alpha1.ConfigDrifted // Only the labels or taints of its Node differ, and nothing was sent yet.
}

// inSync is how a machine is shown that has the declared configuration. One that runs other versions is never shown as in sync.
func (e *external) inSync() shown {
	if newer := e.seen.drift.VersionNotice; newer != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.VersionDiffers, newer}
	}
	if e.seen.drift.KubeletNotice != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.WaitingForTurn, e.seen.drift.KubeletNotice}
	}
	return shown{v1alpha1.ConfigInSync, corev1.ConditionTrue, reasons.InSync, "The machine runs the declared configuration"}
}

// upgradeProgress describes a Talos upgrade before Update has run.
func (e *external) upgradeProgress(s configure.State) (reason xpv2.ConditionReason, message string) {
	running, _ := e.seen.Live.TalosVersion.Get()
	switch version := e.seen.drift.Config.Upgrade.Version; s {
	case configure.Staged:
		return reasons.Upgrading, "Talos " + version + " is installed beside the version that runs. It waits for a reboot"
	case configure.Reverted:
		return reasons.RolledBack, "The machine did not work with Talos " + version + ", and runs the earlier version again"
	default:
		return reasons.Upgrading, fmt.Sprintf("The machine runs Talos %s, and gets Talos %s in its turn, with a reboot", running, version)
	}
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
		v.show(reasons.Upgrading, fmt.Sprintf("The machine installs Talos %s beside the version that it runs. That takes some minutes",
			v.config.Upgrade.Version))
	}
}

// tookTurn writes down how long the change took since the machine got the lock for it.
func (v configuring) tookTurn() {
	if now := v.marker.clock.Now(); !v.seen.lockedSince.IsZero() {
		at := metav1.NewTime(now).Rfc3339Copy()
		c := &v.mg.Status.AtProvider.Config
		c.Changed, c.Took = &at, &metav1.Duration{Duration: now.Sub(v.seen.lockedSince).Round(time.Second)}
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
	case o.Reason == reasons.ImageUnavailable, o.Reason == reasons.WaitingForSnapshot, slices.Contains(othersFirst, o.Reason):
		return string(o.Reason)
	}
	return v.due()
}

// due is the reason for which a machine that does not run what is declared, or does not work with it yet, is changed.
func (v configuring) due() string {
	switch s := configure.Verdict(v.config); {
	case v.config.IsUnbootable():
		return reasons.ConfigRejected
	case s == configure.Drifted:
		return reasons.Drifted
	case s == configure.InSync, s == configure.Trying, s == configure.Unknown && v.seen.locked:
		return reasons.Verifying
	case s == configure.Reverted:
		return v.reverted()
	case v.config.IsUpgrade():
		return reasons.Upgrading
	}
	return reasons.NeedsReboot
}

// reverted is the reason for which a machine has what it had before.
func (v configuring) reverted() string {
	if v.config.IsUpgrade() {
		return reasons.RolledBack
	}
	return reasons.Reverted
}
