package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/shard"
)

// shutdownTimeout limits the final status updates. Kubernetes kills a process 30 seconds after it sends SIGTERM.
const shutdownTimeout = 5 * time.Second

// A shutdownReporter marks running operations as paused when the provider stops. Otherwise, their status would suggest that they are
// still making progress.
type shutdownReporter struct {
	reader client.Reader
	kube   client.Client
	clock  clock.PassiveClock
	// shard selects the operations of this replica.
	shard shard.Shard
}

// Start blocks until ctx is done, and then marks the running operations as paused.
func (f shutdownReporter) Start(ctx context.Context) error {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	l := &v1alpha1.TalosOperationList{}
	if err := f.reader.List(ctx, l); err != nil {
		return fmt.Errorf("cannot list the running TalosOperations: %w", err)
	}
	var errs []error
	for i := range l.Items {
		op := &l.Items[i]
		if op.Status.Phase != v1alpha1.OperationRunning {
			continue
		}
		ours, err := f.shard.Has(ctx, f.kube, op)
		if errs = append(errs, err); ours {
			errs = append(errs, f.pause(ctx, op))
		}
	}
	return errors.Join(errs...)
}

func (f shutdownReporter) pause(ctx context.Context, op *v1alpha1.TalosOperation) error {
	const message = "The provider was stopped. Resumes automatically when the provider is running again"
	op.Status.Phase, op.Status.Message = v1alpha1.OperationPaused, message
	paused := conditions.New(v1alpha1.TypePaused, corev1.ConditionTrue, reasons.ShuttingDown, message)
	op.Status.SetConditions(conditions.Stamp(paused, op, f.clock.Now()))
	if err := client.IgnoreNotFound(f.kube.Status().Update(ctx, op)); err != nil {
		return fmt.Errorf("cannot write the status of TalosOperation %q: %w", op.GetName(), err)
	}
	return nil
}
