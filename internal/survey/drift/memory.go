package drift

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxMemoryWait is how long a reconcile waits for memory. It then continues without it, so that it can renew a lock or report the wait.
const maxMemoryWait = 20 * time.Second

// ErrNoMemory means that a configuration cannot be processed in this reconcile. The next one waits for memory before it reads anything.
var ErrNoMemory = errors.New("other large configurations use the memory of the namespace or of the provider. Resumes automatically")

// A reservation is the memory that one reconcile has reserved. Only that reconcile uses it.
type reservation struct {
	// namespace is empty outside LimitMemory, where nothing is reserved.
	namespace string
	holdsLock bool
	// needed is the largest cost that the reconcile has requested, and held is the cost that release returns.
	needed, held machineconfig.Cost
	release      func()
	isRefused    bool
}

type reservationKey struct{}

func reservationOf(ctx context.Context) *reservation {
	if r, ok := ctx.Value(reservationKey{}).(*reservation); ok {
		return r
	}
	return &reservation{}
}

// LimitMemory returns a reconciler of TalosMachines that limits the memory for their configurations. The cost of a machine is known only
// after its configuration and patches were read. If it is large, the next reconcile reserves it before it reads them again.
func LimitMemory(inner reconcile.Reconciler) reconcile.Reconciler {
	var large sync.Map
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		r := &reservation{namespace: req.Namespace}
		defer r.free()
		stored, _ := large.LoadAndDelete(req)
		if last, ok := stored.(reservation); ok {
			r.holdsLock = last.holdsLock
			r.acquire(ctx, last.needed, maxMemoryWait)
		}
		result, err := inner.Reconcile(context.WithValue(ctx, reservationKey{}, r), req)
		if r.needed.IsLarge() {
			large.Store(req, reservation{holdsLock: r.holdsLock, needed: r.needed})
		}
		if r.isRefused && err == nil {
			result = reconcile.Result{RequeueAfter: time.Second}
		}
		return result, err
	})
}

// reserve makes the reservation of the current reconcile cover an input. It does not wait for a large cost, because each waiting
// reconcile would keep megabytes of input.
func reserve(ctx context.Context, in machineconfig.Input) error {
	r := reservationOf(ctx)
	if r.namespace == "" {
		return nil
	}
	r.needed = max(r.needed, in.Cost())
	return r.renew(ctx)
}

// renew reserves the largest cost that the reconcile has requested, unless it holds that already.
func (r *reservation) renew(ctx context.Context) error {
	if r.needed <= r.held {
		return nil
	}
	r.free() // Two reconciles that keep their shares could wait for each other.
	wait := maxMemoryWait
	if r.needed.IsLarge() {
		wait = 0
	}
	if r.acquire(ctx, r.needed, wait); r.held == 0 {
		r.isRefused = true
		return ErrNoMemory
	}
	return nil
}

func (r *reservation) acquire(ctx context.Context, cost machineconfig.Cost, wait time.Duration) {
	var ok bool
	tenant := r.namespace
	if r.holdsLock {
		tenant += "/lock" // A change in progress must not wait behind all other machines of the namespace.
	}
	if wait == 0 {
		r.release, ok = cost.Pool().TryReserve(tenant, int64(cost))
	} else {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		r.release, ok = cost.Pool().Reserve(ctx, tenant, int64(cost))
	}
	if ok {
		r.held = cost
	}
}

// freeIfSmall ends a small reservation before the reconcile sends requests to a machine that may be slow.
func (r *reservation) freeIfSmall() {
	if !r.held.IsLarge() {
		r.free()
	}
}

// withoutReservation sends a request to a machine that may be slow, and releases a small reservation during that time.
func withoutReservation[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	r := reservationOf(ctx)
	r.freeIfSmall()
	result, err := request(ctx)
	return result, cmp.Or(r.renew(ctx), err)
}

func (r *reservation) free() {
	if r.release != nil {
		r.release()
	}
	r.held, r.release = 0, nil
}
