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
			"The machine is pulling the images for Kubernetes "+version+". The upgrade starts when all machines have them")
	}
}

// A configStatus holds the configuration state of a machine and its ConfigApplied condition.
type shown struct {
	state   v1alpha1.ConfigState
	status  corev1.ConditionStatus
	reason  xpv2.ConditionReason
	message string
}

// outOfSyncStatuses holds the status for each state in which a machine does not run the desired configuration.
var differences = map[configure.State]shown{
	configure.Drifted: {v1alpha1.ConfigDrifted, corev1.ConditionFalse, reasons.Drifted, "The running configuration differs from the " +
		"spec; it will be updated without a reboot, one machine at a time"},
	configure.Trying: {v1alpha1.ConfigTrying, corev1.ConditionFalse, reasons.Verifying, "The machine is running the desired " +
		"configuration in try mode"},
	configure.Reverted: {v1alpha1.ConfigReverted, corev1.ConditionFalse, reasons.Reverted, "The machine was unhealthy with the " +
		"desired configuration and was reverted to its previous configuration"},
	configure.Staged: {v1alpha1.ConfigStaged, corev1.ConditionFalse, reasons.Staged, "The configuration is staged and takes effect " +
		"after a reboot"},
	configure.NeedsReboot: {v1alpha1.ConfigNeedsReboot, corev1.ConditionFalse, reasons.NeedsReboot, "The desired configuration " +
		"requires a reboot"},
}

// markConfig sets the configuration state and the ConfigApplied condition. Update reports the progress of an unfinished change, because a
// machine that runs the desired configuration may still turn out to be unhealthy.
func (e *external) markConfig(mg *v1alpha1.TalosMachine, unfinished bool) {
	s := configure.Verdict(e.seen.drift.Config)
	v, differs := differences[s]
	switch {
	case s == configure.InSync:
		v = e.inSync()
	case !differs:
		v = shown{v1alpha1.ConfigUnknown, corev1.ConditionUnknown, reasons.ConfigUnknown,
			"Cannot compare the running configuration with the spec: " + e.seen.drift.Config.Active.Why()}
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

// inSyncStatus returns the status of a machine with the desired configuration. A machine that runs other versions is never in sync.
func (e *external) inSync() shown {
	if newer := e.seen.drift.VersionNotice; newer != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.VersionDiffers, newer}
	}
	if e.seen.drift.KubeletNotice != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.WaitingForTurn, e.seen.drift.KubeletNotice}
	}
	return shown{v1alpha1.ConfigInSync, corev1.ConditionTrue, reasons.InSync, "The machine runs the desired configuration"}
}

// upgradeProgress describes a Talos upgrade before Update has run.
func (e *external) upgradeProgress(s configure.State) (reason xpv2.ConditionReason, message string) {
	running, _ := e.seen.Live.TalosVersion.Get()
	switch version := e.seen.drift.Config.Upgrade.Version; s {
	case configure.Staged:
		return reasons.Upgrading, "Talos " + version + " is installed alongside the running version and takes effect after a reboot"
	case configure.Reverted:
		return reasons.RolledBack, "The machine was unhealthy with Talos " + version + " and was rolled back to the previous version"
	default:
		return reasons.Upgrading, fmt.Sprintf("The machine runs Talos %s and will be upgraded to Talos %s in rollout order, with a "+
			"reboot", running, version)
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
		default: // The remaining steps belong to a reboot.
		}
		v.show(reason, o.Message)
		v.marker.record.Event(v.mg, event.Normal(done, o.Message))
	case step.Waits:
		v.show(v.reason(o), o.Message)
		if o.Reason != reasons.WaitingForTurn || o.Next { // Thousands may be queued, so only the next one gets an event.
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
		v.show(reasons.Upgrading, fmt.Sprintf("The machine is installing Talos %s alongside the running version. This takes several "+
			"minutes",
			v.config.Upgrade.Version))
	}
}

// recordDuration records how long the change took from the time the machine acquired the lock.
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

// clusterWaitReasons are the reasons for which a machine waits although it is ready to be changed.
var othersFirst = []reasons.Reason{
	reasons.WaitingForLock, reasons.WaitingForTurn, reasons.RolloutPaused, reasons.OutsideWindow, reasons.CheckUnmet,
	reasons.Held, reasons.ClusterTransitioning, reasons.NamespaceTerminating, reasons.RolloutStopped,
}

// waitReason returns the condition reason for a wait: the external cause if there is one, and otherwise the pending change.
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

// pendingReason returns the condition reason for a change that is not yet applied or verified.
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

func (v configuring) reverted() string {
	if v.config.IsUpgrade() {
		return reasons.RolledBack
	}
	return reasons.Reverted
}
