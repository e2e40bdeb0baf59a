package act

import (
	"context"
	"errors"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A MemberRemover is a control plane that can remove an etcd member. *talos.Client implements it.
type MemberRemover interface {
	RemoveMember(ctx context.Context, id uint64) error
}

// removeMember removes an etcd member through the first reachable peer. The peers do not include the member's own machine. A member that
// no longer exists is not an error. A call with an unknown outcome is not repeated through another peer; the next survey shows the
// result.
func (a *Actor) removeMember(ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []MemberRemover) error {
	if err := a.prepareIrreversible(ctx, lock, d, t, nil); err != nil {
		return err
	}
	return a.removeThrough(ctx, lock, d, t, member, peers)
}

// removeLostMember removes the etcd member that the target had before it lost its disk. It first verifies that the target is still in
// maintenance mode, because a machine that has booted from its old disk is a member again. No further step has to follow, so the lock is
// not marked irreversible.
func (a *Actor) removeLostMember(
	ctx context.Context, lock Lock, d step.Act, t Target, m SystemReader, member facts.MemberID, peers []MemberRemover,
) error {
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s %q: %w", d.Step, t.Name, err)
	}
	return a.removeThrough(ctx, lock, d, t, member, peers)
}

// removeThrough tries each peer in order.
func (a *Actor) removeThrough(
	ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []MemberRemover,
) error {
	if member == 0 {
		return fmt.Errorf("cannot %s %q: no member ID is specified", d.Step, t.Name)
	}
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	var errs []error
	for i, peer := range peers {
		if i > 0 {
			// The lock may have been lost while the call to the previous peer timed out.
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
		errs = append(errs, errors.New("no other control plane of the cluster is reachable"))
	}
	return fmt.Errorf("cannot remove etcd member %x of %q: %w", uint64(member), t.Name, errors.Join(errs...))
}
