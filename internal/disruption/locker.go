package disruption

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/consistent"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A TransitioningError says that a disruption is parked because the number of approved control planes is even. Nothing
// is held meanwhile.
type TransitioningError struct {
	Cluster  string
	Approved int
}

func (e *TransitioningError) Error() string {
	return "cluster " + etcd.Parked(e.Cluster, e.Approved)
}

// An IrreversibleError says that a disruption is past the point of no return, so that its lock cannot be given back.
type IrreversibleError struct {
	Holder clusterlock.Holder
}

func (e *IrreversibleError) Error() string {
	return fmt.Sprintf(
		"the %s of %s %q is past the point of no return: it can only go on to its end",
		e.Holder.Purpose,
		e.Holder.Kind,
		e.Holder.Name,
	)
}

// Locks are the locks of clusters. *clusterlock.Locks satisfies it.
type Locks interface {
	Acquire(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) (*clusterlock.Held, error)
	Join(ctx context.Context, key types.NamespacedName, h clusterlock.Holder, limit int) (*clusterlock.Held, error)
	Seize(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) (*clusterlock.Held, error)
	Peek(ctx context.Context, key types.NamespacedName) (*clusterlock.Info, error)
	Withdraw(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) error
}

// A Locker is the one way to the locks of clusters.
type Locker struct {
	locks  Locks
	reader client.Reader
	peeks  consistent.Reads[types.NamespacedName, *clusterlock.Info]
}

// NewLocker returns a Locker. The reader must be uncached: a stale count can only err toward more control planes, which is
// the dangerous side.
func NewLocker(locks Locks, uncached client.Reader) *Locker {
	return &Locker{locks: locks, reader: uncached}
}

// An Exemption says why a disruption may go on while the number of approved control planes is even.
type Exemption int

const (
	// NotExempt is what waits until the number is odd again.
	NotExempt Exemption = iota
	// EndsTransition is the removal of a control plane, which makes the number odd again.
	EndsTransition
	// Restore gives the cluster a member back that it has lost: a dead one keeps every other cure from passing the guards.
	Restore
	// Recovery gives the cluster an etcd again. It takes the lock from whoever has it: nobody else gets any further without one.
	Recovery
	// Teardown takes all control planes.
	Teardown
	// Underway was begun before, and ends sooner if it goes on.
	Underway
)

// AcquireDisruptiveLock takes the lock of a cluster for h, or renews it if h holds it: alone, or together with others if that is not
// zero, at most so many of them in all. It is the only caller of Acquire and Join.
// Unless the disruption is exempt, it is refused with *TransitioningError while the number of approved control planes is
// even, before the lock is touched. Another holder is a *clusterlock.HeldError. Both are waits.
func (l *Locker) AcquireDisruptiveLock(
	ctx context.Context,
	cluster types.NamespacedName,
	h clusterlock.Holder,
	e Exemption,
	together int,
) (*clusterlock.Held, error) {
	if e == NotExempt {
		n, err := survey.CountApprovedControlPlanes(ctx, l.reader, cluster.Namespace, cluster.Name)
		if err != nil {
			return nil, fmt.Errorf("cannot count the approved control planes of cluster %q: %w", cluster.Name, err)
		}
		if n > 0 && n%2 == 0 {
			return nil, &TransitioningError{Cluster: cluster.Name, Approved: n}
		}
	}
	if together > 0 {
		return l.locks.Join(ctx, key(cluster), h, together)
	}
	lock, err := l.locks.Acquire(ctx, key(cluster), h)
	if held := (*clusterlock.HeldError)(nil); e == Recovery && errors.As(err, &held) && held.Holder.Purpose != h.Purpose {
		return l.locks.Seize(ctx, key(cluster), h)
	}
	return lock, err
}

// Peek tells who holds the lock of a cluster; nil if nobody does. Every pass asks, so those of the same moment share the answer, and must
// not change it.
func (l *Locker) Peek(ctx context.Context, cluster types.NamespacedName) (*clusterlock.Info, error) {
	return l.peeks.Next(ctx, cluster, func(ctx context.Context) (*clusterlock.Info, error) { return l.locks.Peek(ctx, key(cluster)) })
}

// Withdraw takes h out of the line for the lock of a cluster. Who stays there without need keeps everybody else waiting for five minutes.
func (l *Locker) Withdraw(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error {
	if err := l.locks.Withdraw(ctx, key(cluster), h); err != nil {
		return fmt.Errorf("cannot leave the line for the lock of cluster %q: %w", cluster.Name, err)
	}
	return nil
}

// HeldBy tells how h holds the lock of a cluster now; it is nil if h does not. A lock that has expired still counts: nobody else has
// taken it.
func (l *Locker) HeldBy(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) (*clusterlock.Info, error) {
	info, err := l.locks.Peek(ctx, key(cluster))
	if err != nil {
		return nil, fmt.Errorf("cannot read the lock of cluster %q: %w", cluster.Name, err)
	}
	return info.Of(h), nil
}

// ReleaseIfReversible gives the lock back if h holds it. Past the point of no return it returns *IrreversibleError: a
// half-done disruption must be finished before another one begins.
func (l *Locker) ReleaseIfReversible(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error {
	mine, err := l.HeldBy(ctx, cluster, h)
	if err != nil || mine == nil {
		return err
	}
	if mine.Irreversible {
		return &IrreversibleError{Holder: h}
	}
	return l.Release(ctx, cluster, h)
}

// Release gives the lock back if h holds it, at the end of a finished disruption.
func (l *Locker) Release(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error {
	lock, err := l.takeOver(ctx, cluster, h)
	if err != nil || lock == nil {
		return err
	}
	if err := lock.Release(ctx); err != nil {
		return fmt.Errorf("cannot release the lock of cluster %q: %w", cluster.Name, err)
	}
	return nil
}

// TakeOver has this process hold the lock that h holds, so that no other process goes on with the same work.
func (l *Locker) TakeOver(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error {
	_, err := l.takeOver(ctx, cluster, h)
	return err
}

// takeOver returns the lock that h holds, or nil if h does not hold it.
func (l *Locker) takeOver(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) (*clusterlock.Held, error) {
	mine, err := l.HeldBy(ctx, cluster, h)
	if err != nil || mine == nil {
		return nil, err
	}
	lock, err := l.AcquireDisruptiveLock(ctx, cluster, h, Underway, together(mine, 0))
	if err != nil {
		return nil, fmt.Errorf("cannot take the lock of cluster %q over: %w", cluster.Name, err)
	}
	return lock, nil
}

func key(cluster types.NamespacedName) types.NamespacedName {
	return types.NamespacedName{Namespace: cluster.Namespace, Name: clusterlock.LeaseName(cluster.Name)}
}
