package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Defragmenter can write the database of its member of etcd anew. *talos.Client satisfies it.
type Defragmenter interface {
	Prover
	Defragment(ctx context.Context) error
}

// defragment starts the defragmentation of the target's member of etcd and returns. The member serves nobody meanwhile, which can take
// minutes. How much of its database it does not use tells whether it was done.
func (a *Actor) defragment(ctx context.Context, lock Lock, d step.Act, t Target, m Defragmenter) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot defragment the etcd of %q: %w", t.Name, err)
	}
	return a.inBackground(lock, t, Call{Step: d.Step}, m.Defragment)
}
