package demo

import (
	"context"
	"errors"
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// twoAtOnce deletes two of four control planes in one call. Both deletes are admitted, since either one alone is fine.
func (d *Demo) twoAtOnce(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if len(names) != 4 {
		return fmt.Errorf("there are %d control planes, want 4", len(names))
	}
	both := make([]*probe.Removal, 2)
	for i := range both {
		if both[i], err = d.beginRemoval(ctx, names[i]); err != nil {
			return err
		}
	}
	if err := d.remove(ctx, names[0], names[1]); err != nil {
		return err
	}
	var goes, stays *probe.Removal
	err = d.await(ctx, "one of the two is gone", func(ctx context.Context) error {
		told := [2]error{both[0].Gone(ctx, d.kube, d.out), both[1].Gone(ctx, d.kube, d.out)}
		switch {
		case told[0] == nil:
			goes, stays = both[0], both[1]
		case told[1] == nil:
			goes, stays = both[1], both[0]
		default:
			return errors.Join(told[:]...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := d.left(ctx, goes); err != nil {
		return err
	}
	err = d.await(ctx, stays.Object.Name+" says why it stays", func(ctx context.Context) error {
		told := stays.Gone(ctx, d.kube, d.out)
		if told == nil {
			return errors.New("it is gone as well")
		}
		return probe.Says(told.Error(), string(reasons.BelowDeclaredCount), "Approve a replacement first")
	})
	if err != nil {
		return err
	}
	d.stayed = stays
	return d.untouched(ctx, stays)
}

// replacementApproved does what the control plane that stayed says. The chapters that follow count on three control planes, none of them
// deleted.
func (d *Demo) replacementApproved(ctx context.Context) error {
	if err := d.declareControlPlane(ctx); err != nil {
		return err
	}
	if err := d.ends(ctx, d.stayed); err != nil {
		return err
	}
	return d.serve(ctx, 3)
}

// untouched wants a machine whose delete was asked for to be what it was before: nothing was sent to it.
func (d *Demo) untouched(ctx context.Context, r *probe.Removal) error {
	now, err := d.lab.Fleet.At(ctx, r.Before.Address)
	if err != nil {
		return err
	}
	if now.Stage != probe.StageRunning || now.BootID != r.Before.BootID || now.EtcdHealthy != r.Before.EtcdHealthy {
		return fmt.Errorf("%s is in stage %q of boot %s", r.Object.Name, now.Stage, now.BootID)
	}
	return probe.Untouched(ctx, d.lab.Fleet, r.Before.Name, r.From)
}
