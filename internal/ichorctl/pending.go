package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// findPending returns the cluster or machine that find did not find, as kind/name, if it exists as a topology or as a VM.
func (e *missingError) findPending(all view.Topologies) (string, view.Link) {
	for _, k := range e.kinds {
		object := map[string]string{cluster.name: v1alpha1.TalosClusterKind, machine.name: v1alpha1.TalosMachineKind}[k.name] + "/" + e.name
		if status, ok := all.Pending(e.namespace, object); ok {
			return object, status
		}
	}
	return "", view.Link{}
}

// findOrAwait is like find, but waits for a cluster or machine that exists only as a topology or as a VM. It returns the part of the
// timeout that remains.
func (c *Call) findOrAwait(ctx context.Context, text string, until goal, timeout time.Duration) (client.Object, time.Duration, error) {
	limited, cancel := withOptionalTimeout(ctx, timeout)
	defer cancel()
	var o client.Object
	progress := &waiter{Call: c}
	err := wait.PollUntilContextCancel(limited, watchRetryInterval, true, func(ctx context.Context) (_ bool, err error) {
		o, err = c.find(ctx, text, cluster, machine, operation)
		missing := &missingError{}
		if !errors.As(err, &missing) || (until != ready && until != rolledOut && until != done) {
			return true, err
		}
		topologies := view.ReadTopologies(ctx, c.kube, missing.namespace)
		object, status := missing.findPending(topologies)
		if object == "" {
			return true, err
		}
		progress.name, progress.until = shortName(object), until
		progress.printProgress("does not exist yet. " + describeActivity(&view.Activity{Reason: status.Reason, Message: status.Message}))
		if until == ready {
			return false, nil
		}
		pending := view.NewFleet(view.Objects{Topologies: topologies}, c.Clock.Now()).Find(missing.namespace, missing.name)
		return false, progress.checkBlocked(pending)
	})
	if progress.name == "" {
		return o, timeout, err
	}
	if deadline, ok := limited.Deadline(); ok {
		left := time.Until(deadline).Round(time.Second) //nolint:forbidigo // The deadline of a context uses the real clock.
		return o, max(left, time.Second), c.describeWaitError(ctx, limited, err, progress.name, until, timeout)
	}
	return o, 0, c.describeWaitError(ctx, limited, err, progress.name, until, timeout)
}

// withOptionalTimeout limits a context, unless the timeout is zero.
func withOptionalTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout > 0 {
		return context.WithTimeout(ctx, timeout)
	}
	return context.WithCancel(ctx)
}

// describeWaitError returns the error of a wait that was interrupted or timed out, and any other error unchanged.
func (c *Call) describeWaitError(ctx, limited context.Context, err error, name string, until goal, timeout time.Duration) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		fmt.Fprintf(c.Err, "Stopped waiting for %s. Nothing was canceled, and the provider continues\n", name)
		return errDetached
	case limited.Err() != nil:
		return fmt.Errorf("timed out waiting for %s: not %s after %s. The provider continues. To see the cause, run: %s explain %[1]s",
			name, until, timeout, c.Name)
	}
	return err
}
