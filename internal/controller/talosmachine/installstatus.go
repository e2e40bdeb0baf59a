package talosmachine

import (
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

// bootErrors are the error classes of a machine that is restarting its API or booting.
var bootErrors = []talos.Class{talos.Unreachable, talos.Timeout, talos.NotReady, talos.NotFound}

// runsInstaller includes the stage in which Talos before 1.14 installs itself.
func runsInstaller(l facts.Live) bool { return l.IsInstalling() || l.Stage == "installing" }

// awaitsFirstBoot reports whether the comparison of a new machine describes only its boot medium.
func awaitsFirstBoot(mg *v1alpha1.TalosMachine, l facts.Live, v configStatus) bool {
	return l.IsInstalling() || (status.IsBeforeFirstBoot(mg) && (v.status == corev1.ConditionTrue || runsInstaller(l)))
}

// startInstall records that the machine has received its first configuration.
func (e *external) startInstall(mg *v1alpha1.TalosMachine) {
	status.RecordInstall(mg, install.Start(survey.RecordedInstall(mg), e.marker.clock.Now()))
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

// trackInstall records the install phase of the machine, and returns the facts with that record. The facts must hold the state that
// this reconcile has read from the machine.
func (e *external) trackInstall(mg *v1alpha1.TalosMachine, f facts.Cluster) facts.Cluster {
	now := f
	now.TakenAt = e.marker.clock.Now()
	return f.WithMachine(idOf(mg), func(m *facts.Machine) {
		m.Install = survey.RecordedInstall(mg)
		m.Install = install.Advance(now, *m)
		status.RecordInstall(mg, m.Install)
	})
}

// reportUnreachable reports a machine that did not respond, and returns true if its install phase explains that. The cached facts are
// empty if they could not be read.
func (e *external) reportUnreachable(mg *v1alpha1.TalosMachine, cached facts.Cluster, err error) (expected bool) {
	var report install.Report
	if mg.Status.AtProvider.Install != nil {
		unreachable := cached.WithMachine(idOf(mg), func(m *facts.Machine) { m.Live = facts.Unknown[facts.Live](err.Error()) })
		report = status.InstallReport(mg, e.trackInstall(mg, unreachable))
	}
	// Removable depends on the other machines, and matters most for a machine that is down.
	status.SetSurveyed(mg, cached, e.marker.clock.Now())
	if report.IsNormal() && slices.Contains(bootErrors, talos.ClassOf(err)) {
		mg.Status.AtProvider.Stage = v1alpha1.StageUnknown
		status.MarkInstall(mg, report, "")
		status.MarkNotInstalled(mg)
		status.SetCondition(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.Booting,
			"The Talos API is not expected to respond in this install phase")
		return true
	}
	if report.Stalled {
		status.MarkInstall(mg, report, "")
	} else {
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, conditions.Sentence(err))
	}
	m, _ := cached.Machine(idOf(mg))
	node, _ := m.Node.Get()
	status.MarkUnreachable(mg, node, err) // This comes last, because the cached facts may be from a time when the machine responded.
	return false
}
