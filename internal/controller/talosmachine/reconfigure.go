package talosmachine

import (
	"cmp"
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/versions"
)

const purposeConfig = "new configuration"

// reconfigure advances a configuration change or a Talos upgrade by one step. The lock is held until the machine is healthy with it.
func (e *external) reconfigure(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	if e.observed.drift.Images != nil {
		_, _ = e.fetchImages(ctx, mg) // The registry may recover while this change waits. The status records a failure.
	}
	w, c := e.newWork(mg, purposeConfig), e.observed.drift.Config
	running, _ := e.observed.Config.Get()
	w.MaxConcurrent = e.observed.maxConcurrent
	w.Change = act.Change{
		Before: e.observed.drift.Previous, Runs: running.Active, TryFor: e.drift.TryFor, Screen: e.observed.drift.Screen,
		Keys: e.observed.drift.Keys, ChangedKeys: c.ChangedKeys(),
		Record: v1alpha1.ChangeRecord{
			Change: c.ID(), Retry: mg.GetAnnotations()[v1alpha1.AnnotationRetry], Kubernetes: e.observed.drift.Kubernetes,
			ClusterGeneration: e.cluster.GetGeneration(), Generation: mg.GetGeneration(), Deferred: e.observed.drift.Deferred,
			Repeated: c.IsRepetition(),
		},
	}
	if c.Last.Phase.IsOpen() {
		w.Change.Record.Postponements, w.Change.Record.Blockers = c.Last.Postponements, string(c.Last.Blockers)
		w.Drain.First = c.Last.Blockers.List()
		c.BlockersRemain = c.SincePostponed < c.Backoff && e.blockersRemain(ctx, mg, w.Drain)
	}
	if configure.Verdict(c) != configure.InSync { // Otherwise it was read from disk, and a confirmation has nothing to apply.
		w.Change.Config = e.observed.drift.Desired
	}
	if c.IsUpgrade() {
		// The spec can change while the lock is held, so every reconcile registers the schematic. An error must not stop a change in progress.
		version := versions.Pinned(versions.Step(e.cluster), mg).Talos
		if err := e.registerSchematic(ctx, mg, version); err != nil && !e.observed.locked && !c.Last.Phase.IsOpen() {
			markError(mg, err)
			return err
		}
		w.Change.Record.Deferred = ""
		w.Change.Talos = act.Upgrade{Image: c.Upgrade.Image, WithReboot: c.Upgrade.WithReboot}
		w.Change.Record = w.Change.Record.WithTalosVersion(c.Upgrade.Version)
	}
	err := e.run(ctx, mg, w, configWorkflow{e, mg, c})
	if err != nil {
		e.retryInstallerPull(mg)
	}
	return err
}

// configWorkflow is the workflow of a configuration change or a Talos upgrade. It implements disruption.Rollout.
type configWorkflow struct {
	*external
	mg     *v1alpha1.TalosMachine
	config configure.Config
}

var _ disruption.Rollout = configWorkflow{}

// Exempt lets a change continue once it has started, and lets it start if the removal of a control plane may be waiting for it.
func (v configWorkflow) Exempt(bool) disruption.Exemption {
	switch m, _ := v.observed.facts.Machine(idOf(v.mg)); {
	case v.observed.locked:
		return disruption.Underway
	case v.observed.facts.IsAwaited(m):
		return disruption.EndsTransition
	}
	return disruption.NotExempt
}

func (v configWorkflow) Next(f facts.Cluster) step.Decision {
	return configure.Next(f, idOf(v.mg), v.config)
}
func (v configWorkflow) Turn(f facts.Cluster) step.Decision {
	return configure.CheckOrder(f, idOf(v.mg), v.config)
}
func (v configWorkflow) IsQueued() bool         { return v.config.IsPending() }
func (configWorkflow) IsLocal(s step.Step) bool { return s == step.Try || s == step.Confirm }

// IsMonitoring is false for a control plane, because only one of them is changed at a time.
func (v configWorkflow) IsMonitoring() bool {
	return v.config.Recent && v.mg.Spec.ForProvider.Role == v1alpha1.RoleWorker
}

// Admit checks a pending change with uncached reads. A change that is already on the disk is always completed.
func (v configWorkflow) Admit(ctx context.Context) (maxConcurrent int, err error) {
	if v.config.IsPending() {
		if err := cmp.Or(v.checkMayReceive(ctx, v.mg), v.checkDropIsRecorded(v.mg)); err != nil {
			return 0, err
		}
	}
	if v.observed.locked || configure.Verdict(v.config) == configure.InSync {
		return v.observed.maxConcurrent, nil
	}
	f, err := v.survey.Objects(ctx, v.mg.ClusterKey())
	if err != nil {
		return 0, fmt.Errorf("cannot read the machines of the cluster: %w", err)
	}
	m, _ := f.Machine(idOf(v.mg))
	return min(v.observed.maxConcurrent, f.Rollout.MaxConcurrentFor(m)), checkUniqueHostname(v.mg, f)
}
