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
	SystemReader
	RemoveMember(ctx context.Context, id uint64) error
}

// A peer is a control plane through which the member of another machine is removed.
type peer struct {
	Target
	open func() Session
}

// peers returns the other control planes that are healthy etcd voters and may receive mutating calls.
func (j Job) peers() []peer {
	var peers []peer
	for _, v := range j.Facts.Etcd.Views {
		if v.Machine == j.Target.ID || v.Learner || !facts.Is(v.Healthy, true) {
			continue
		}
		if m, ok := j.Facts.Machine(v.Machine); ok && !m.Restrictions.IsReadOnly() {
			peers = append(peers, peer{withObservedUUID(identityOf(m), m), func() Session { return j.Clients.Session(m.Address) }})
		}
	}
	return peers
}

// removeMember removes an etcd member through the first reachable peer. The peers do not include the member's own machine. A member that
// no longer exists is not an error. A call with an unknown outcome is not repeated through another peer; the next survey shows the
// result.
func (a *Actor) removeMember(ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []peer) error {
	if err := a.prepareIrreversible(ctx, lock, d, t, nil); err != nil {
		return err
	}
	return a.removeThrough(ctx, lock, d, t, member, peers)
}

// removeLostMember removes the etcd member that the target had before it lost its disk. It first verifies that the target is still in
// maintenance mode, because a machine that has booted from its old disk is a member again. No further step has to follow, so the lock is
// not marked irreversible.
func (a *Actor) removeLostMember(
	ctx context.Context, lock Lock, d step.Act, t Target, m SystemReader, member facts.MemberID, peers []peer,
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
func (a *Actor) removeThrough(ctx context.Context, lock Lock, d step.Act, t Target, member facts.MemberID, peers []peer) error {
	if member == 0 {
		return fmt.Errorf("cannot %s %q: no member ID is specified", d.Step, t.Name)
	}
	var errs []error
	for _, p := range peers {
		m := p.open()
		defer m.Close()
		if err := verifyIdentity(ctx, p.Target, m); err != nil {
			errs = append(errs, err)
			continue
		}
		// The lock may have been lost while the previous calls timed out.
		if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
			return err
		}
		err := m.RemoveMember(ctx, uint64(member))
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
