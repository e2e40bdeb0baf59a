package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const rebootWorker = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata: {name: reboot-worker, namespace: default}
spec:
  kind: Reboot
  clusterRef: {name: demo}
  targets: {machines: [worker-1]}
`

func (d *Demo) operation(ctx context.Context, name string) (*v1alpha1.TalosOperation, error) {
	op := &v1alpha1.TalosOperation{}
	return op, d.object(ctx, name, op)
}

// awaitPhase waits until an operation is in the given phase.
func (d *Demo) awaitPhase(ctx context.Context, name string, phase v1alpha1.OperationPhase) error {
	return d.await(ctx, fmt.Sprintf("TalosOperation %s is %s", name, phase), func(ctx context.Context) error {
		op, err := d.operation(ctx, name)
		if err != nil {
			return err
		}
		if op.Status.Phase != phase {
			return fmt.Errorf("the phase is %s (%s): %s", op.Status.Phase, op.Status.Progress, op.Status.Message)
		}
		return nil
	})
}

// restartProviderDuring waits until an operation has started on a machine, then kills the provider and starts a new one.
func (d *Demo) restartProviderDuring(ctx context.Context, name string) error {
	err := d.await(ctx, fmt.Sprintf("TalosOperation %s has started", name), func(ctx context.Context) error {
		op, err := d.operation(ctx, name)
		if err == nil && len(op.Status.Turns) == 0 {
			err = fmt.Errorf("the phase is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return err
	})
	if err != nil {
		return err
	}
	d.printf("      $ kill -9 <provider>   # during %s\n", name)
	return errors.Join(d.lab.KillProvider(), d.lab.StartProvider(ctx))
}

// rebootControlPlanes reboots the control planes with the example operation. A rebootWatch checks each reboot.
func (d *Demo) rebootControlPlanes(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "apply", "-f", example("reboot.yaml")); err != nil {
		return err
	}
	op, err := d.operation(ctx, "reboot-control-planes")
	if err != nil {
		return err
	}
	w, err := d.watchReboots(ctx, names, op.GetUID())
	if err != nil {
		return err
	}
	defer w.Stop()
	if err := d.restartProviderDuring(ctx, op.GetName()); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, op.GetName(), v1alpha1.OperationSucceeded); err != nil {
		return err
	}
	w.Stop()
	for _, r := range w.order {
		d.printf("        %s rebooted: drained first, lock held, ready after %s\n", r.machine, r.took.Round(100*time.Millisecond))
	}
	return w.verdict(len(names))
}

// createPausedReboot approves a fourth control plane and creates a reboot operation, which pauses because the cluster is transitioning.
func (d *Demo) createPausedReboot(ctx context.Context) error {
	if err := d.addControlPlane(ctx); err != nil {
		return err
	}
	if err := d.apply(ctx, rebootWorker); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, "reboot-worker", v1alpha1.OperationPaused); err != nil {
		return err
	}
	op, err := d.operation(ctx, "reboot-worker")
	if err != nil {
		return err
	}
	if c := op.Status.GetCondition(v1alpha1.TypePaused); c.Reason != reasons.ClusterTransitioning {
		return fmt.Errorf("the operation is paused with reason %s: %s", c.Reason, c.Message)
	}
	return d.expectRefusal(ctx, []string{reasons.OperationUnfinished, "reboot-worker", "then resumes automatically"},
		"create", "-f", example("reboot.yaml"), "--dry-run=server")
}

// resumePausedReboot removes the fourth control plane, which the paused operation must not block, and checks that the reboot completes.
func (d *Demo) resumePausedReboot(ctx context.Context) error {
	before, err := d.simulatedMachine(ctx, "worker-1")
	if err != nil {
		return err
	}
	if err := d.removeMachine(ctx, fmt.Sprintf("cp-%d", firstReplacement+d.joined)); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, "reboot-worker", v1alpha1.OperationSucceeded); err != nil {
		return err
	}
	after, err := d.simulatedMachine(ctx, "worker-1")
	if err != nil {
		return err
	}
	if after.BootID == before.BootID || after.Stage != probe.StageRunning {
		return fmt.Errorf("worker-1 is in stage %q; boot ID unchanged: %t", after.Stage, after.BootID == before.BootID)
	}
	return nil
}
