package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// faultBlackhole makes a machine accept connections but never respond.
	faultBlackhole = "api-blackhole"
	// observationPeriod is how long the demo checks that nothing changes. It covers several poll intervals.
	observationPeriod = 10 * time.Second
)

// deleteUnreachableMachine makes a machine unreachable, and checks its status before and after the TalosMachine is deleted.
func (d *Demo) deleteUnreachableMachine(ctx context.Context) error {
	known, err := d.addLastWorker(ctx)
	if err != nil {
		return err
	}
	if d.unreachable, err = d.trackRemoval(ctx, lastWorker); err != nil {
		return err
	}
	d.printf("        %s becomes unreachable\n", lastWorker)
	if err := d.lab.Fleet.SetFault(ctx, d.unreachable.Before.Name, faultBlackhole, true); err != nil {
		return err
	}
	err = d.await(ctx, "Observe fails and reports the cause", func(ctx context.Context) error {
		return d.checkUnreachable(ctx, known)
	})
	if err != nil {
		return err
	}
	if err := d.remove(ctx, lastWorker); err != nil {
		return err
	}
	err = d.await(ctx, "the removal reports that the machine is unreachable", func(ctx context.Context) error {
		_ = d.unreachable.Gone(ctx, d.kube, d.out) // Print the progress of the removal.
		return d.checkCondition(ctx, lastWorker, string(v1alpha1.TypeRemoval), string(reasons.MachineUnreachable))
	})
	if err != nil {
		return err
	}
	return d.checkRemovalWaits(ctx, known)
}

// checkUnreachable checks that a TalosMachine reports that its machine is unreachable, and keeps its last observed identity.
func (d *Demo) checkUnreachable(ctx context.Context, known *v1alpha1.TalosMachine) error {
	m, err := d.machine(ctx, known.GetName())
	if err != nil {
		return err
	}
	if c := m.GetCondition(v1alpha1.TypeReachable); c.Status != corev1.ConditionFalse || c.Reason != reasons.Unreachable {
		return fmt.Errorf("condition Reachable is %s (%s)", c.Status, c.Reason)
	}
	if c := m.GetCondition("Synced"); c.Status != corev1.ConditionFalse {
		return fmt.Errorf("condition Synced is %s (%s)", c.Status, c.Reason)
	}
	return checkIdentityKept(m, known)
}

// checkIdentityKept checks that a TalosMachine still has its finalizer and all fields that identify its machine.
func checkIdentityKept(m, known *v1alpha1.TalosMachine) error {
	is, was := m.Status.AtProvider, known.Status.AtProvider
	if meta.GetExternalName(m) != meta.GetExternalName(known) || is.UUID != was.UUID || is.BootID != was.BootID ||
		is.NodeName != was.NodeName {
		return fmt.Errorf("%s lost its observed identity: it had UUID %s, boot ID %s, Node %s, and has UUID %s, boot ID %s, Node %s",
			m.GetName(), was.UUID, was.BootID, was.NodeName, is.UUID, is.BootID, is.NodeName)
	}
	if !slices.Contains(m.GetFinalizers(), v1alpha1.FinalizerMachine) {
		return fmt.Errorf("%s has lost its finalizer", m.GetName())
	}
	return nil
}

// checkRemovalWaits checks that the TalosMachine of an unreachable machine remains for observationPeriod, and that the machine receives
// no mutating call.
func (d *Demo) checkRemovalWaits(ctx context.Context, known *v1alpha1.TalosMachine) error {
	until := time.NewTimer(observationPeriod)
	defer until.Stop()
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for {
		m, err := d.machine(ctx, known.GetName())
		if err != nil {
			return fmt.Errorf("%s is gone although its machine is unreachable: %w", known.GetName(), err)
		}
		if err := checkIdentityKept(m, known); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-until.C:
			return d.checkUntouched(ctx, d.unreachable)
		case <-ticker.C:
		}
	}
}

func (d *Demo) reconnectMachine(ctx context.Context) error {
	d.printf("        %s is reachable again\n", lastWorker)
	if err := d.lab.Fleet.SetFault(ctx, d.unreachable.Before.Name, faultBlackhole, false); err != nil {
		return err
	}
	return d.awaitRemoval(ctx, d.unreachable)
}
