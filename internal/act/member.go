package act

import (
	"context"
	"errors"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A MemberRemover is a control plane that can remove a member of its etcd. *talos.Client satisfies it.
type MemberRemover interface {
	RemoveMember(ctx context.Context, id uint64) error
}

// removeMember removes a member of etcd through the first of the peers that answers. Peers are other machines than the
// one whose member it is. A member that is gone is no error. A call whose outcome is not known is not repeated through
// another peer: the next survey tells.
func (a *Actor) removeMember(ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []MemberRemover) error {
	if err := a.irreversible(ctx, lock, d, t, nil); err != nil {
		return err
	}
	return a.removeThrough(ctx, lock, d, t, member, peers)
}

// removeLostMember removes the member that the target was before it lost its disk. The target proves right before that it is
// blank: one that has booted from its old disk since is a member again. Nothing has to follow this, so the lock stays one that
// can be given up.
func (a *Actor) removeLostMember(
	ctx context.Context, lock Lock, d step.Act, t Target, blank Prover, member facts.MemberID, peers []MemberRemover,
) error {
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	if err := prove(ctx, t, blank); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return a.removeThrough(ctx, lock, d, t, member, peers)
}

// removeThrough asks one peer after the other.
func (a *Actor) removeThrough(
	ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []MemberRemover,
) error {
	if member == 0 {
		return fmt.Errorf("cannot %s %q: no member is named", d.Step, t.Name)
	}
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	var errs []error
	for i, peer := range peers {
		if i > 0 {
			// A peer that does not answer takes its time to say so, in which the lock may have been lost.
			if err := lock.Check(ctx); err != nil {
				return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
			}
		}
		err := peer.RemoveMember(ctx, uint64(member))
		class := talos.ClassOf(err)
		switch {
		case err == nil, class == talos.NotFound:
			return nil
		case class == talos.Unreachable, class == talos.NotReady:
			errs = append(errs, err)
		default:
			return fmt.Errorf("cannot remove etcd member %x of %q: %w", uint64(member), t.Name, err)
		}
	}
	if len(errs) == 0 {
		errs = append(errs, errors.New("no other control plane of the cluster answers"))
	}
	return fmt.Errorf("cannot remove etcd member %x of %q: %w", uint64(member), t.Name, errors.Join(errs...))
}
