package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Defragmenter defragments the database of its etcd member. *talos.Client implements it.
type Defragmenter interface {
	SystemReader
	Defragment(ctx context.Context) error
}

// defragment starts the defragmentation of the target's etcd member in the background. The member serves no requests until it is done,
// which can take minutes. The unused size of its database shows whether the call succeeded.
func (a *Actor) defragment(ctx context.Context, lock Lock, d step.Act, t Target, m Defragmenter) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot defragment etcd on %q: %w", t.Name, err)
	}
	return a.inBackground(lock, t, Call{Step: d.Step}, m.Defragment)
}
