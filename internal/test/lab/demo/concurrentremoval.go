package demo

import (
	"context"
	"errors"
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// deleteTwoControlPlanes deletes two of four control planes in one command. The webhook admits both deletes, because each is safe alone.
func (d *Demo) deleteTwoControlPlanes(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if len(names) != 4 {
		return fmt.Errorf("there are %d control planes, want 4", len(names))
	}
	both := make([]*probe.Removal, 2)
	for i := range both {
		if both[i], err = d.trackRemoval(ctx, names[i]); err != nil {
			return err
		}
	}
	if err := d.remove(ctx, names[0], names[1]); err != nil {
		return err
	}
	var goes, stays *probe.Removal
	err = d.await(ctx, "one of the two control planes is removed", func(ctx context.Context) error {
		pending := [2]error{both[0].Gone(ctx, d.kube, d.out), both[1].Gone(ctx, d.kube, d.out)}
		switch {
		case pending[0] == nil:
			goes, stays = both[0], both[1]
		case pending[1] == nil:
			goes, stays = both[1], both[0]
		default:
			return errors.Join(pending[:]...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := d.checkRemoved(ctx, goes); err != nil {
		return err
	}
	err = d.await(ctx, stays.Object.Name+" reports why its removal is blocked", func(ctx context.Context) error {
		pending := stays.Gone(ctx, d.kube, d.out)
		if pending == nil {
			return errors.New("both control planes were removed")
		}
		return probe.ContainsAll(pending.Error(), string(reasons.BelowDeclaredCount), "Approve a replacement first")
	})
	if err != nil {
		return err
	}
	d.blocked = stays
	return d.checkUntouched(ctx, stays)
}

// unblockRemoval approves a replacement, as the blocked control plane suggests. Later chapters require three control planes that are not
// being deleted.
func (d *Demo) unblockRemoval(ctx context.Context) error {
	if err := d.createControlPlane(ctx); err != nil {
		return err
	}
	if err := d.awaitRemoval(ctx, d.blocked); err != nil {
		return err
	}
	return d.awaitControlPlanes(ctx, 3)
}

// checkUntouched checks that the machine of a deleted TalosMachine is unchanged and received no mutating call.
func (d *Demo) checkUntouched(ctx context.Context, r *probe.Removal) error {
	now, err := d.lab.Fleet.At(ctx, r.Before.Address)
	if err != nil {
		return err
	}
	if now.Stage != probe.StageRunning || now.BootID != r.Before.BootID || now.EtcdHealthy != r.Before.EtcdHealthy {
		return fmt.Errorf("%s is in stage %q with boot ID %s", r.Object.Name, now.Stage, now.BootID)
	}
	return probe.Untouched(ctx, d.lab.Fleet, r.Before.Name, r.From)
}
