package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// killInterval is the polling interval for the etcd leave call. The next removal step follows at least one second later.
const killInterval = 20 * time.Millisecond

func (d *Demo) killProviderAfterLeave(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	r, err := d.trackRemoval(ctx, names[0])
	if err != nil {
		return err
	}
	if err := d.remove(ctx, names[0]); err != nil {
		return err
	}
	if err := d.awaitLeave(ctx, r); err != nil {
		return err
	}
	d.printf("      $ kill -9 <provider>   # %s has just left etcd\n", r.Object.Name)
	if err := d.lab.KillProvider(); err != nil {
		return err
	}
	sent, err := d.lab.Fleet.Changes(ctx, r.Before.Name, r.From)
	if err != nil {
		return err
	}
	if probe.Count(sent, probe.CallReset) > 0 {
		return errors.New("the provider was killed too late: the machine is already being reset")
	}
	d.printf("        starting another provider\n")
	if err := d.lab.StartProvider(ctx); err != nil {
		return err
	}
	if err := d.awaitRemoval(ctx, r); err != nil {
		return err
	}
	return d.awaitControlPlanes(ctx, len(names)-1)
}

// awaitLeave returns as soon as a machine has left etcd.
func (d *Demo) awaitLeave(ctx context.Context, r *probe.Removal) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	ticker := time.NewTicker(killInterval)
	defer ticker.Stop()
	for {
		sent, err := d.lab.Fleet.Changes(ctx, r.Before.Name, r.From)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(sent, probe.HasLeft) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting until %s leaves etcd: %w", r.Object.Name, ctx.Err())
		case <-ticker.C:
		}
	}
}
