package talosmachine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/survey/drift"
	"github.com/maesh/provider-ichor/internal/talos"
)

// errClusterStarting means that a machine was not configured because etcd or the Kubernetes API of a new cluster is still starting.
var errClusterStarting = errors.New("cannot configure the machine: the cluster is still starting")

// errLeftMaintenance means that a machine needs no configuration anymore. Talos stays in maintenance mode for a moment after it has
// accepted one, so Observe can still find it there.
var errLeftMaintenance = errors.New("cannot configure the machine: it has left maintenance mode")

// install sends the first configuration without the lock, if an uncached survey confirms that no member is affected.
func (e *external) install(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	f, err := e.surveyCluster(ctx, mg)
	if err != nil {
		return err
	}
	m, exists := f.Machine(idOf(mg))
	if live, _ := m.Live.Get(); exists && !m.Untouched && !m.Removed && m.Joined == "" && live.Mode != facts.Maintenance {
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The machine has left maintenance mode")
		e.requeueAfterWait(mg)
		e.pollIfJoining(mg)
		return errLeftMaintenance
	}
	d := rejoin.Next(f, idOf(mg))
	if send, ok := d.(step.Act); !ok || !send.Free {
		p, detail := waitingPhase(mg, f, d)
		e.requeueAfterWait(mg)
		e.pollIfJoining(mg)
		if markPhase(mg, p, detail); p == phaseClusterStarting {
			return errClusterStarting
		}
		return fmt.Errorf("the state of TalosMachine %q changed before its configuration was applied; retrying", mg.GetName())
	}
	if e.requeueAfterWait(mg); rejoin.Lost(f, idOf(mg)) {
		if refusal := e.checkOverwrite(ctx, mg, f); refusal != nil {
			return refusal
		}
	}
	in, err := e.firstConfig(ctx, mg, f)
	if markError(mg, err); err != nil {
		return err
	}
	if e.subject(mg).JoinsWithTaint() {
		in.OutdatedNode = rejoin.NodeName(f, m)
	}
	if err := e.actor.FirstConfig(ctx, mg, e.clients, in); err != nil {
		if slices.Contains(bootErrors, talos.ClassOf(err)) {
			e.pollIfJoining(mg)
		}
		return err
	}
	e.startInstall(mg)
	e.pollIfJoining(mg)
	return nil
}

// correctInstall sends the first configuration again. The installer of Talos 1.14 retries with the active configuration, and never
// returns to maintenance mode.
func (e *external) correctInstall(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	e.requeueAfterWait(mg)
	f, err := e.surveyCluster(ctx, mg)
	if err != nil {
		return err
	}
	switch d := rejoin.Correct(f, idOf(mg)).(type) {
	case step.Refuse:
		return d.Refusal
	case step.Wait:
		status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, xpv2.ConditionReason(d.Reason), d.Message)
		return nil
	case step.Done:
		return nil
	case step.Act:
	}
	in, err := e.firstConfig(ctx, mg, f)
	if markError(mg, err); err != nil {
		return err
	}
	if err := act.CorrectFirstConfig(ctx, mg, e.clients, in); err != nil {
		return err
	}
	status.RecordInstall(mg, facts.Install{Phase: facts.Installing, Since: e.marker.clock.Now()})
	e.requeueSoon(mg)
	return nil
}

// firstConfig renders the first configuration, after the checks for sending it have passed. surveyed holds the state of etcd.
func (e *external) firstConfig(ctx context.Context, mg *v1alpha1.TalosMachine, surveyed facts.Cluster) (act.Install, error) {
	if e.clients == nil || (e.observed.Live.Mode != facts.Maintenance && !e.observed.Live.IsInstalling()) {
		return act.Install{}, errors.New("cannot confirm that the machine is in maintenance mode")
	}
	if err := e.checkMayConfigure(ctx, mg); err != nil {
		return act.Install{}, err
	}
	f, err := e.checkIsUnique(ctx, mg)
	if err != nil {
		return act.Install{}, err
	}
	if err := e.checkMayReceive(ctx, mg); err != nil {
		return act.Install{}, err
	}
	subject := e.subject(mg).WithPeers(f)
	if err := e.registerSchematic(ctx, mg, subject.JoinVersion()); err != nil {
		return act.Install{}, err
	}
	config, screen, err := subject.FirstConfig(ctx)
	if errors.As(err, new(drift.RefusedError)) {
		err = &conditionError{error: err, config: reasons.ConfigRejected}
	}
	if err != nil {
		return act.Install{}, err
	}
	if mg.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
		err = e.checkEtcdUpgrade(ctx, mg, surveyed, subject.NewMember(config))
	}
	return act.Install{UUID: cmp.Or(mg.PinnedUUID(), strings.ToLower(e.observed.Live.UUID)), Config: config.Bytes, Screen: screen}, err
}

func (e *external) checkEtcdUpgrade(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster, m upgrade.NewMember) error {
	switch needsSnapshot, err := m.Check(f); {
	case err != nil:
		return &conditionError{error: err, config: reasons.ConfigRejected}
	case needsSnapshot && e.clients.KeepsSnapshots():
		return &conditionError{error: e.actor.AwaitSnapshot(ctx, mg), config: reasons.WaitingForSnapshot}
	}
	return nil
}

// checkMayConfigure repeats the checks for a first configuration with uncached reads.
func (e *external) checkMayConfigure(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	now := &v1alpha1.TalosMachine{}
	if err := e.reader.Get(ctx, client.ObjectKeyFromObject(mg), now); err != nil {
		return fmt.Errorf("cannot get the TalosMachine: %w", err)
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := e.reader.Get(ctx, mg.ClusterKey(), cluster); err != nil {
		return fmt.Errorf("cannot get the TalosCluster: %w", err)
	}
	return identify.Recipient(now).CheckFirst(identify.Recipient(mg), e.observed.Sighting().Qualified, meta.WasDeleted(cluster))
}

// checkIsUnique returns uncached facts, or an error if another TalosMachine has the identity or the hostname of this one.
func (e *external) checkIsUnique(ctx context.Context, mg *v1alpha1.TalosMachine) (facts.Cluster, error) {
	f, err := e.survey.Objects(ctx, mg.ClusterKey())
	if err != nil {
		return f, fmt.Errorf("cannot read the machines of the cluster: %w", err)
	}
	m, ok := f.Machine(idOf(mg))
	if !ok {
		return f, fmt.Errorf("cannot configure TalosMachine %q: it no longer exists", mg.GetName())
	}
	return f, cmp.Or(checkNoDuplicate(mg, m.SameMachine), checkUniqueHostname(mg, f))
}
