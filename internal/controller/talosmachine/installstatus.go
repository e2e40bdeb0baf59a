package talosmachine

import (
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

// bootErrors are the error classes of a machine that is restarting its API or booting.
var bootErrors = []talos.Class{talos.Unreachable, talos.Timeout, talos.NotReady, talos.NotFound}

// startInstall records that the machine has received its first configuration.
func (e *external) startInstall(mg *v1alpha1.TalosMachine) {
	recordInstall(mg, install.Start(survey.RecordedInstall(mg), e.marker.clock.Now()))
}

// recoverInstallRecord restores the record of startInstall if its status update was lost, which is always the case after Create. It must
// run before the status receives a new observation.
func (e *external) recoverInstallRecord(mg *v1alpha1.TalosMachine, o survey.Observation) {
	at := mg.Status.AtProvider
	wasSent := at.Stage == v1alpha1.StageMaintenance && meta.GetExternalName(mg) != "" && o.Live.Mode != facts.Maintenance
	if at.Install == nil && wasSent && mg.GetAnnotations()[v1alpha1.AnnotationJoined] == "" {
		e.startInstall(mg)
	}
}

func recordInstall(mg *v1alpha1.TalosMachine, progress facts.Install) {
	mg.Status.AtProvider.Install = nil
	if progress.Phase != "" {
		mg.Status.AtProvider.Install = &v1alpha1.MachineInstallObservation{
			Phase: string(progress.Phase), Since: metav1.NewTime(progress.Since.Truncate(time.Second)), Restarts: progress.Restarts,
		}
	}
}

// trackInstall records the install phase of the machine, and returns the facts with that record. The facts must hold the state that
// this reconcile has read from the machine.
func (e *external) trackInstall(mg *v1alpha1.TalosMachine, f facts.Cluster) facts.Cluster {
	now := f
	now.TakenAt = e.marker.clock.Now()
	return withMachine(f, idOf(mg), func(m *facts.Machine) {
		m.Install = survey.RecordedInstall(mg)
		m.Install = install.Advance(now, *m)
		recordInstall(mg, m.Install)
	})
}

// installReport returns the install progress of the machine, from facts that trackInstall has returned.
func installReport(mg *v1alpha1.TalosMachine, f facts.Cluster) install.Report {
	m, _ := f.Machine(idOf(mg))
	return install.Check(f, m)
}

// markInstall reports the phase of an install in the Ready condition.
func markInstall(mg *v1alpha1.TalosMachine, r install.Report, detail string) {
	if r.Stalled {
		setCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.InstallStalled, "The machine "+r.Text+detail)
		return
	}
	setCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The machine "+r.Text)
}

// markNotInstalled reports a configuration that the machine has received and has not booted with yet.
func markNotInstalled(mg *v1alpha1.TalosMachine) {
	setCondition(
		mg,
		v1alpha1.TypeConfigApplied,
		corev1.ConditionFalse,
		reasons.NotApplied,
		"The configuration takes effect when Talos has started",
	)
}

// isBeforeFirstBoot reports whether the machine has not yet booted from its disk with its first configuration.
func isBeforeFirstBoot(mg *v1alpha1.TalosMachine) bool {
	return slices.Contains([]facts.InstallPhase{facts.Starting, facts.Installing, facts.Rebooting}, survey.RecordedInstall(mg).Phase)
}

// reportUnreachable reports a machine that did not respond, and returns true if its install phase explains that. The cached facts are
// empty if they could not be read.
func (e *external) reportUnreachable(mg *v1alpha1.TalosMachine, cached facts.Cluster, err error) (expected bool) {
	var report install.Report
	if mg.Status.AtProvider.Install != nil {
		unreachable := withMachine(cached, idOf(mg), func(m *facts.Machine) { m.Live = facts.Unknown[facts.Live](err.Error()) })
		report = installReport(mg, e.trackInstall(mg, unreachable))
	}
	e.setSurveyStatus(mg, cached) // Removable depends on the other machines, and matters most for a machine that is down.
	if report.IsNormal() && slices.Contains(bootErrors, talos.ClassOf(err)) {
		mg.Status.AtProvider.Stage = v1alpha1.StageUnknown
		markInstall(mg, report, "")
		markNotInstalled(mg)
		setCondition(
			mg,
			v1alpha1.TypeReachable,
			corev1.ConditionFalse,
			reasons.Booting,
			"The Talos API is not expected to respond in this install phase",
		)
		return true
	}
	if report.Stalled {
		markInstall(mg, report, "")
	} else {
		setCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, conditions.Sentence(err))
	}
	markUnreachable(mg, err) // This comes last, because the cached facts may be from a time when the machine responded.
	return false
}
