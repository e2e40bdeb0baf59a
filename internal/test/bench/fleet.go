package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// A fleet is the measurement of many small clusters, whose etcd and Kubernetes API are fakes.
type fleet struct {
	*bench

	// metricsURL is the metrics endpoint of the provider.
	metricsURL string
	// pki is shared by all clusters, except for the cluster ID. Generating 500 service account keys would take longer than the benchmark.
	pki      *pki.Bundle
	clusters []*smallCluster
	results  []fleetSample
}

// A fleetSample holds the results for one number of clusters.
type fleetSample struct {
	sample

	clusters int
	// etcdFailure is the time until a failed etcd member is reported.
	etcdFailure latencies
	outage      outage
}

func runFleet(ctx context.Context, o Options) error {
	port, err := labkube.ReservePort()
	if err != nil {
		return err
	}
	defer port.Release()
	at := port.Loopback().String()
	return inLab(ctx, o, lab.Options{FakeClusters: true, MetricsAddress: at}, func(ctx context.Context, b *bench) error {
		f := &fleet{bench: b, metricsURL: "http://" + at + "/metrics"}
		return errors.Join(f.run(ctx), f.report())
	})
}

func (f *fleet) run(ctx context.Context) (err error) {
	if f.pki, err = pki.NewBundle(talosVersion); err != nil {
		return err
	}
	for _, n := range slices.Compact(slices.Sorted(slices.Values(f.o.Clusters))) {
		began := time.Now()
		if err := f.growTo(ctx, n); err != nil {
			return fmt.Errorf("cannot create %d clusters: %w", n, err)
		}
		f.progressf("%d clusters are ready after %s; replacing the provider with the baseline", n, time.Since(began).Round(time.Second))
		s := fleetSample{clusters: n}
		err := f.measureIdle(ctx, &s)
		if err == nil {
			err = f.measureFaults(ctx, &s)
		}
		if f.results = append(f.results, s); err != nil {
			return fmt.Errorf("cannot measure at %d clusters: %w", n, err)
		}
	}
	return nil
}

// measureIdle measures the baseline, a restart and the idle provider. Both processes are measured after a start with all clusters.
func (f *fleet) measureIdle(ctx context.Context, s *fleetSample) error {
	if err := f.lab.KillProvider(); err != nil {
		return err
	}
	machines := len(f.machines())
	baseline, err := f.measureYardstick(ctx, f.clusters[0].key, machines)
	if err != nil {
		return err
	}
	f.progressf("baseline: %d MiB and %.2f s of CPU per minute; restarting the provider", baseline.resident>>20, baseline.cpu)
	restart, err := f.restart(ctx)
	if err != nil {
		return err
	}
	f.progressf("restarted in %s; settling for %s, then measuring for %s", short(restart), f.o.Settle, f.o.Window)
	if err := lab.Pause(ctx, f.o.Settle); err != nil {
		return err
	}
	if s.sample, err = f.measure(ctx, machines); err != nil {
		return err
	}
	f.progressf("idle: %d MiB and %.2f s of CPU per minute", s.resident>>20, s.perMinute(s.cpu))
	s.yardstick, s.restart = baseline, restart
	s.first, s.status, err = f.measureCommand(ctx)
	return err
}

// restart starts the provider, and returns the time until it has queried every machine and exports the etcd metric of every cluster.
func (f *fleet) restart(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	f.workers = f.machines()
	if _, err := f.measureRestart(ctx); err != nil {
		return 0, err
	}
	err := f.poll(ctx, countEvery, patience, func(ctx context.Context) error {
		voters, err := f.healthyVoters(ctx)
		if err == nil && len(voters) < len(f.clusters) {
			err = fmt.Errorf("%d of %d clusters have metrics", len(voters), len(f.clusters))
		}
		return err
	})
	return time.Since(began), err
}

func (f *fleet) machines() []worker {
	var all []worker
	for _, c := range f.clusters {
		all = append(all, c.machines...)
	}
	return all
}
