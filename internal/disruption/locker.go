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

// A TransitioningError indicates that a disruption is deferred because the number of approved control planes is even. A deferred
// disruption holds no lock.
type TransitioningError struct {
	Cluster  string
	Approved int
}

func (e *TransitioningError) Error() string {
	return "cluster " + etcd.EvenCountMessage(e.Cluster, e.Approved)
}

// An IrreversibleError indicates that a disruption is past the point of no return, so its lock cannot be released.
type IrreversibleError struct {
	Holder clusterlock.Holder
}

func (e *IrreversibleError) Error() string {
	return fmt.Sprintf(
		"the %s of %s %q is past the point of no return and must run to completion",
		e.Holder.Purpose,
		e.Holder.Kind,
		e.Holder.Name,
	)
}

// Locks provides access to cluster locks. *clusterlock.Locks implements it.
type Locks interface {
	Acquire(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) (*clusterlock.Held, error)
	Join(ctx context.Context, key types.NamespacedName, h clusterlock.Holder, limit int) (*clusterlock.Held, error)
	Seize(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) (*clusterlock.Held, error)
	Peek(ctx context.Context, key types.NamespacedName) (*clusterlock.Info, error)
	Withdraw(ctx context.Context, key types.NamespacedName, h clusterlock.Holder) error
}

// A Locker is the only entry point for acquiring and releasing cluster locks.
type Locker struct {
	locks  Locks
	reader client.Reader
	peeks  consistent.Reads[types.NamespacedName, *clusterlock.Info]
}

// NewLocker returns a Locker. The reader must be uncached, because a stale cache can overcount control planes, which is unsafe.
func NewLocker(locks Locks, uncached client.Reader) *Locker {
	return &Locker{locks: locks, reader: uncached}
}

// An Exemption is the reason why a disruption may proceed while the number of approved control planes is even.
type Exemption int

const (
	// NotExempt marks a disruption that waits until the count is odd.
	NotExempt Exemption = iota
	// EndsTransition marks the removal of a control plane, which makes the count odd, and work that this removal may be waiting for.
	EndsTransition
	// Restore marks the rejoin of a lost member. While that member is dead, the guards refuse every other fix.
	Restore
	// Recovery marks an etcd restore. It seizes the lock from the current holder, which cannot make progress without etcd.
	Recovery
	// Teardown marks the removal of all control planes.
	Teardown
	// Underway marks a disruption that has already started. Continuing it ends the disruption sooner.
	Underway
)

// AcquireDisruptiveLock acquires or renews the cluster lock for h. The lock is exclusive if maxHolders is zero, and otherwise shared by
// at most that many holders. No other function calls Acquire or Join.
//
// Unless the disruption is exempt, an even control plane count returns *TransitioningError before the lock is accessed. A conflicting
// holder returns *clusterlock.HeldError. Callers should treat both errors as waits.
func (l *Locker) AcquireDisruptiveLock(
	ctx context.Context,
	cluster types.NamespacedName,
	h clusterlock.Holder,
	e Exemption,
	maxHolders int,
) (*clusterlock.Held, error) {
	if e == NotExempt {
		n, err := survey.CountApprovedControlPlanes(ctx, l.reader, cluster)
		if err != nil {
			return nil, fmt.Errorf("cannot count the approved control planes of cluster %q: %w", cluster.Name, err)
		}
		if n > 0 && n%2 == 0 {
			return nil, &TransitioningError{Cluster: cluster.Name, Approved: n}
		}
	}
	if maxHolders > 0 {
		return l.locks.Join(ctx, leaseKey(cluster), h, maxHolders)
	}
	lock, err := l.locks.Acquire(ctx, leaseKey(cluster), h)
	if held := (*clusterlock.HeldError)(nil); e == Recovery && errors.As(err, &held) && held.Holder.Purpose != h.Purpose {
		return l.locks.Seize(ctx, leaseKey(cluster), h)
	}
	return lock, err
}

// Peek returns the current holder of the cluster lock, or nil. Every reconcile calls it, so concurrent callers share one result and must
// not modify it.
func (l *Locker) Peek(ctx context.Context, cluster types.NamespacedName) (*clusterlock.Info, error) {
	return l.peeks.Next(ctx, cluster, func(ctx context.Context) (*clusterlock.Info, error) { return l.locks.Peek(ctx, leaseKey(cluster)) })
}

// Withdraw removes h from the queue for the cluster lock. An abandoned queue entry blocks all other waiters for five minutes.
func (l *Locker) Withdraw(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error {
	if err := l.locks.Withdraw(ctx, leaseKey(cluster), h); err != nil {
		return fmt.Errorf("cannot leave the lock queue of cluster %q: %w", cluster.Name, err)
	}
	return nil
}

// HeldBy returns the lock state for h, or nil if h does not hold the cluster lock. An expired lock counts until another holder takes it.
func (l *Locker) HeldBy(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) (*clusterlock.Info, error) {
	info, err := l.locks.Peek(ctx, leaseKey(cluster))
	if err != nil {
		return nil, fmt.Errorf("cannot read the lock of cluster %q: %w", cluster.Name, err)
	}
	return info.Of(h), nil
}

// ReleaseIfReversible releases the lock if h holds it. Past the point of no return, it returns *IrreversibleError, because a partial
// disruption must finish before another one starts.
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

// Release releases the lock if h holds it. It is called when a disruption has finished.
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

// TakeOver transfers the lock that h holds to this process, so that no other process continues the same work.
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
	lock, err := l.AcquireDisruptiveLock(ctx, cluster, h, Underway, holderLimit(mine, 0))
	if err != nil {
		return nil, fmt.Errorf("cannot take over the lock of cluster %q: %w", cluster.Name, err)
	}
	return lock, nil
}

func leaseKey(cluster types.NamespacedName) types.NamespacedName {
	return types.NamespacedName{Namespace: cluster.Namespace, Name: clusterlock.LeaseName(cluster.Name)}
}
