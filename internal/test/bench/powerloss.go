package bench

import (
	"context"
	"errors"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// outageLength lets the retries of an unreachable machine back off, as in a real outage.
const outageLength = 40 * time.Second

// A powerLoss holds the time from a power loss until the status of the cluster names the machine, and the time from the return of its Talos
// API until it is Ready.
type powerLoss struct{ cause, ready time.Duration }

func (b *bench) measurePowerLoss(ctx context.Context) (o powerLoss, err error) {
	w, c := b.workers[0], &v1alpha1.TalosCluster{}
	timed := func(ask func(context.Context) error) (time.Duration, error) {
		start := time.Now()
		err := b.poll(ctx, blink, longestUnseen, ask)
		return time.Since(start), err
	}
	if err := b.lab.Fleet.SetPower(ctx, w.simulated, false); err != nil {
		return o, err
	}
	o.cause, err = timed(func(ctx context.Context) error {
		err := b.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c)
		if !slices.ContainsFunc(c.Status.Problems, func(p v1alpha1.Problem) bool { return p.Object == v1alpha1.TalosMachineKind+"/"+w.name }) {
			return errors.Join(err, errors.New("the status does not name the machine"))
		}
		return nil
	})
	if err := errors.Join(err, lab.Pause(ctx, outageLength), b.lab.Fleet.SetPower(ctx, w.simulated, true)); err != nil {
		return o, err
	}
	if _, err = timed(func(ctx context.Context) error {
		all, err := b.lab.Fleet.Machines(ctx)
		if !slices.ContainsFunc(all, func(m lab.Machine) bool { return m.Name == w.simulated && m.Stage != "" }) {
			return errors.Join(err, errors.New("the machine has not started Talos"))
		}
		return nil
	}); err != nil {
		return o, err
	}
	o.ready, err = timed(func(context.Context) error {
		if !b.eyes.seen()[w.name].ready {
			return errors.New("the machine is not Ready")
		}
		return nil
	})
	return o, err
}
