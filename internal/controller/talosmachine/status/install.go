package status

import (
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/survey"
)

// RecordInstall stores the progress of the first installation.
func RecordInstall(mg *v1alpha1.TalosMachine, progress facts.Install) {
	mg.Status.AtProvider.Install = nil
	if progress.Phase != "" {
		mg.Status.AtProvider.Install = &v1alpha1.MachineInstallObservation{
			Phase: string(progress.Phase), Since: metav1.NewTime(progress.Since.Truncate(time.Second)), Restarts: progress.Restarts,
		}
	}
}

// InstallReport returns the install progress of the machine, from facts with its recorded install phase.
func InstallReport(mg *v1alpha1.TalosMachine, f facts.Cluster) install.Report {
	m, _ := f.Machine(idOf(mg))
	return install.Check(f, m)
}

// MarkInstall reports the phase of an install in the Ready condition.
func MarkInstall(mg *v1alpha1.TalosMachine, r install.Report, detail string) {
	if r.Stalled {
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.InstallStalled, "The machine "+r.Text+detail)
		return
	}
	SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The machine "+r.Text)
}

// MarkNotInstalled reports a configuration that the machine has received and has not booted with yet.
func MarkNotInstalled(mg *v1alpha1.TalosMachine) {
	SetCondition(
		mg,
		v1alpha1.TypeConfigApplied,
		corev1.ConditionFalse,
		reasons.NotApplied,
		"The configuration takes effect when Talos has started",
	)
}

// IsBeforeFirstBoot reports whether the machine has not yet booted from its disk with its first configuration.
func IsBeforeFirstBoot(mg *v1alpha1.TalosMachine) bool {
	return survey.RecordedInstall(mg).PrecedesFirstBoot()
}
