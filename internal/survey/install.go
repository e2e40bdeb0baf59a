package survey

import (
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// RecordedInstall returns the install progress in the status of a TalosMachine.
func RecordedInstall(m *v1alpha1.TalosMachine) facts.Install {
	o := m.Status.AtProvider.Install
	if o == nil {
		return facts.Install{}
	}
	return facts.Install{Phase: facts.InstallPhase(o.Phase), Since: o.Since.Time, Restarts: o.Restarts}
}

// installOf returns the install progress of a machine. A new machine that was last seen in maintenance mode counts as starting: it may
// receive its configuration at any moment, and the status records that only afterwards.
func installOf(m *v1alpha1.TalosMachine, f *facts.Machine, now time.Time) facts.Install {
	if meta.IsPaused(m) { // The status of a paused object is not updated, so its phase would never become overdue.
		return facts.Install{}
	}
	isNew := f.Approved && f.Joined == "" && !f.Config.Frozen && m.Status.AtProvider.Stage == v1alpha1.StageMaintenance
	if isNew && m.Status.AtProvider.Install == nil {
		return facts.Install{Phase: facts.Starting, Since: now}
	}
	return RecordedInstall(m)
}
