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

// farewellTime is how long the last words may take. Kubernetes kills a process 30 seconds after it was told to stop.
const farewellTime = 5 * time.Second

// A farewell says of each operation that is under way that nobody takes it any further, once the provider was told to stop. Whoever looks
// at one would wait for it in vain otherwise.
type farewell struct {
	reader client.Reader
	kube   client.Client
	clock  clock.PassiveClock
	// shard is whose operations this replica carries out.
	shard shard.Shard
}

// Start waits for the end of the process.
func (f farewell) Start(ctx context.Context) error {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellTime)
	defer cancel()
	l := &v1alpha1.TalosOperationList{}
	if err := f.reader.List(ctx, l); err != nil {
		return fmt.Errorf("cannot list the TalosOperations that are under way: %w", err)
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

func (f farewell) pause(ctx context.Context, op *v1alpha1.TalosOperation) error {
	const message = "The provider was stopped. This goes on by itself when it runs again"
	op.Status.Phase, op.Status.Message = v1alpha1.OperationPaused, message
	paused := conditions.New(v1alpha1.TypePaused, corev1.ConditionTrue, reasons.ShuttingDown, message)
	op.Status.SetConditions(conditions.Stamp(paused, op, f.clock.Now()))
	if err := client.IgnoreNotFound(f.kube.Status().Update(ctx, op)); err != nil {
		return fmt.Errorf("cannot write the status of TalosOperation %q: %w", op.GetName(), err)
	}
	return nil
}
