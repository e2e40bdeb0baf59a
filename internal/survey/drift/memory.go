package drift

import (
	"context"
	"errors"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

const (
	// maxWaitingInput is the size up to which a reconcile keeps its patches and its running configuration while it waits for memory.
	maxWaitingInput = 512 << 10
	// maxMemoryWait is how long such a reconcile waits.
	maxMemoryWait = 20 * time.Second
)

// ErrNoMemory means that a configuration cannot be processed in this reconcile. The next one waits for its turn before it reads anything.
var ErrNoMemory = errors.New("other large configurations use the memory of the namespace or of the provider. Resumes automatically")

// A reservation is the share of machineconfig.Memory that one reconcile holds. Only that reconcile uses it.
type reservation struct {
	namespace string
	// needed is the largest cost that the reconcile has requested, and held is the cost that release returns.
	needed, held int64
	release      func()
}

type reservationKey struct{}

// LimitMemory returns a reconciler of TalosMachines whose large configurations take turns. The cost of a machine is known only after its
// configuration and patches were read, so each reconcile first reserves the cost of the previous one.
func LimitMemory(inner reconcile.Reconciler) reconcile.Reconciler {
	var costs sync.Map
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		r := &reservation{namespace: req.Namespace}
		defer r.free()
		last, _ := costs.LoadAndDelete(req)
		if cost, ok := last.(int64); ok && !r.acquire(ctx, cost) {
			return reconcile.Result{}, ctx.Err()
		}
		result, err := inner.Reconcile(context.WithValue(ctx, reservationKey{}, r), req)
		if r.needed > 0 {
			costs.Store(req, r.needed)
		}
		if r.needed > r.held && err == nil {
			result = reconcile.Result{RequeueAfter: time.Second}
		}
		return result, err
	})
}

// reserve makes the reservation of the current reconcile cover an input. It does nothing outside LimitMemory.
func reserve(ctx context.Context, in machineconfig.Input) error {
	r, ok := ctx.Value(reservationKey{}).(*reservation)
	if !ok {
		return nil
	}
	if r.needed = max(r.needed, in.Cost()); r.needed <= r.held {
		return nil
	}
	r.free() // Two reconciles that keep their shares could wait for each other.
	size := len(in.Running)
	for _, p := range in.Patches {
		size += len(p.Data)
	}
	if size > maxWaitingInput {
		if r.release, ok = machineconfig.Memory.TryAcquire(r.namespace, r.needed); ok {
			r.held = r.needed
		}
	} else {
		ctx, cancel := context.WithTimeout(ctx, maxMemoryWait)
		defer cancel()
		ok = r.acquire(ctx, r.needed)
	}
	if !ok {
		return ErrNoMemory
	}
	return nil
}

func (r *reservation) acquire(ctx context.Context, cost int64) (ok bool) {
	if r.release, ok = machineconfig.Memory.Acquire(ctx, r.namespace, cost); ok {
		r.held = cost
	}
	return ok
}

func (r *reservation) free() {
	if r.release != nil {
		r.release()
	}
	r.held, r.release = 0, nil
}
