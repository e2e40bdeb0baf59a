package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// upgradeSize is how many machines are upgraded: a cluster of a usual size.
	upgradeSize = controlPlanes + 50
	nextTalos   = "v1.13.10"
	// upgradeLook is how often it is looked whether a machine is busy. Boots take some hundred milliseconds.
	upgradeLook = 200 * time.Millisecond
)

// An upgrade is how long another Talos took to reach all machines.
type upgrade struct {
	machines int
	took     time.Duration
	// own is the time in which a machine fetched, installed or booted it, or got ready. The rest is the provider's.
	own time.Duration
}

// measureUpgrade declares another Talos and waits until all machines run it.
func (b *bench) measureUpgrade(ctx context.Context) error {
	seq, err := b.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	if _, err := b.edit(ctx, func(p *v1alpha1.TalosClusterParameters) {
		limit := intstr.FromString(together)
		p.Rollout.MaxUnavailable, p.Versions.Talos = &limit, nextTalos
	}); err != nil {
		return err
	}
	b.upgrade = &upgrade{machines: len(b.workers) + controlPlanes}
	b.progressf("rolling out Talos %s to %d machines, %s of the workers at a time", nextTalos, b.upgrade.machines, together)
	began := time.Now()
	last := began
	err = wait.PollUntilContextTimeout(ctx, upgradeLook, b.o.Rollout, true, func(ctx context.Context) (bool, error) {
		busy, left, err := b.upgrading(ctx, &seq)
		now := time.Now()
		if busy {
			b.upgrade.own += now.Sub(last)
		}
		last, b.upgrade.took = now, now.Sub(began)
		return left == 0, err
	})
	if err != nil {
		return fmt.Errorf("not all machines run Talos %s: %w", nextTalos, err)
	}
	return b.allReady(ctx, b.upgrade.machines)
}

// upgrading reports whether a machine is busy with its upgrade, and how many do not run it yet. Calls are read from the first one on that
// was still running.
func (b *bench) upgrading(ctx context.Context, seq *uint64) (busy bool, left int, err error) {
	machines, err := b.lab.Fleet.Machines(ctx)
	if err != nil {
		return false, 0, err
	}
	for _, m := range machines {
		if slices.ContainsFunc(b.blank, func(o lab.Machine) bool { return o.Name == m.Name }) {
			continue
		}
		serves := m.Ready && m.Stage == probe.StageRunning
		busy = busy || !serves
		if !serves || m.TalosVersion != nextTalos {
			left++
		}
	}
	calls, err := b.lab.Fleet.RPCs(ctx, *seq)
	if err != nil {
		return false, 0, err
	}
	runs := slices.IndexFunc(calls, func(c lab.RPC) bool { return !c.Done && (c.Method == probe.CallPull || c.Method == probe.CallInstall) })
	if runs < 0 && len(calls) > 0 {
		*seq = calls[len(calls)-1].Seq
	} else if runs > 0 {
		*seq = calls[runs-1].Seq
	}
	return busy || runs >= 0, left, nil
}

func (b *bench) printUpgrade() {
	u := b.upgrade
	fmt.Fprintf(b.o.Out, "\nA Talos upgrade reached %d machines, %s of the workers at a time, in %s:\nmachines spent %s on pulling, "+
		"installing, booting and becoming ready; the provider added %s\n",
		u.machines, together, u.took.Round(time.Second), u.own.Round(time.Second), (u.took - u.own).Round(time.Second))
}
