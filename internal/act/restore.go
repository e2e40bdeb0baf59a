package act

import (
	"context"
	"fmt"
	"io"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Snapshot is an etcd snapshot to bootstrap from.
type Snapshot struct {
	// Name is the name of the snapshot in the store.
	Name string
	// Send calls upload with a function that streams the data to restore. It returns an error if the snapshot is incomplete or corrupt.
	Send func(ctx context.Context, upload func(read func(to io.Writer) error) error) error
}

// A Recoverer bootstraps etcd from a snapshot. *talos.Client implements it.
type Recoverer interface {
	SystemReader
	SendSnapshot(ctx context.Context, read func(to io.Writer) error) error
	Recover(ctx context.Context) error
}

// recoverEtcd bootstraps a new etcd cluster from a snapshot on the target. The snapshot is uploaded in the background, and a later
// reconcile requests the bootstrap. That request is recorded first, because a second request in the same boot would destroy the result of
// the first.
func (a *Actor) recoverEtcd(ctx context.Context, j Job, d step.Act, t Target, m Recoverer) error {
	if err := a.prepareIrreversible(ctx, j.Lock, d, t, m); err != nil {
		return err
	}
	key, send := t.By.String(), Call{Step: d.Step, With: j.Snapshot.Name + " to " + t.Name + " in boot " + t.BootID}
	last, err := a.background.Last(key)
	if last != send {
		return a.inBackground(j.Lock, t, send, func(ctx context.Context) error {
			return j.Snapshot.Send(ctx, func(read func(io.Writer) error) error { return m.SendSnapshot(ctx, read) })
		})
	}
	a.background.Forget(key)
	if err != nil {
		return fmt.Errorf("cannot send snapshot %q to %q: %w", j.Snapshot.Name, t.Name, err)
	}
	if err := j.Recorder.Record(ctx, d, j.Facts); err != nil {
		return err // The snapshot must be uploaded again, which is harmless.
	}
	// The call outlives the reconcile, because Talos leaves etcd stopped if it is canceled.
	if err := j.Lock.RenewWhile(context.WithoutCancel(ctx), m.Recover); err != nil {
		return fmt.Errorf("cannot bootstrap etcd on %q from snapshot %q: %w", t.Name, j.Snapshot.Name, err)
	}
	return nil
}
