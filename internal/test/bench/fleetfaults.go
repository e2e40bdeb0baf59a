package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

const (
	faultEtcdStopped    = "etcd-stopped"
	faultAPIDown        = "api-down"
	faultAPIBlackhole   = "api-blackhole"
	faultKubernetesDown = "kubernetes-down"

	// etcdFailures is the maximum number of clusters in which an etcd member fails, one every etcdFailureEvery.
	etcdFailures     = 100
	etcdFailureEvery = 500 * time.Millisecond
	// unreachableShare is the fraction of the clusters that an outage affects, as a divisor.
	unreachableShare = 5
	// outageSamples is the maximum number of deletes, and of etcd failures, in other clusters during an outage. They are spread over the
	// start of the outage and the first retries.
	outageSamples     = 10
	outageSampleEvery = 9 * time.Second
)

// latencies is a sorted list of durations.
type latencies []time.Duration

func (l latencies) percentile(p int) time.Duration {
	if len(l) == 0 {
		return 0
	}
	return l[(len(l)*p+99)/100-1]
}

// An outage holds the latencies of reachable clusters while other clusters do not respond.
type outage struct {
	unreachable            int
	firstStep, etcdFailure latencies
}

// stagger starts a measurement for one cluster after another at a fixed interval, and waits for all results.
func stagger(
	ctx context.Context, clusters []*smallCluster, every time.Duration, measure func(context.Context, *smallCluster) (time.Duration, error),
) (latencies, error) {
	all := make(latencies, len(clusters))
	g, ctx := errgroup.WithContext(ctx)
	for i, c := range clusters {
		g.Go(func() (err error) {
			if err = lab.Pause(ctx, time.Duration(i)*every); err == nil {
				all[i], err = measure(ctx, c)
			}
			return err
		})
	}
	err := g.Wait()
	slices.Sort(all)
	return all, err
}

func (f *fleet) measureFaults(ctx context.Context, s *fleetSample) (err error) {
	failing := f.clusters[:min(len(f.clusters), etcdFailures)]
	f.progressf("stopping an etcd member in %d clusters", len(failing))
	if s.etcdFailure, err = stagger(ctx, failing, etcdFailureEvery, f.failEtcd); err != nil {
		return err
	}
	if err := f.allReady(ctx, len(f.machines())); err != nil {
		return err
	}
	unreachable := f.clusters[:len(f.clusters)/unreachableShare]
	f.progressf("99%% of the failures were reported in %s; disconnecting %d clusters", short(s.etcdFailure.percentile(99)), len(unreachable))
	if err := f.setReachable(ctx, unreachable, false); err != nil {
		return err
	}
	// The last clusters are new at each size, so they still have both workers.
	n := min(outageSamples, len(f.clusters)/unreachableShare)
	last := f.clusters[len(f.clusters)-2*n:]
	s.outage.unreachable = len(unreachable)
	var both sync.WaitGroup
	var etcdErr error
	both.Go(func() { s.outage.firstStep, err = stagger(ctx, last[:n], outageSampleEvery, f.deleteWorker) })
	both.Go(func() { s.outage.etcdFailure, etcdErr = stagger(ctx, last[n:], outageSampleEvery, f.failEtcd) })
	both.Wait()
	return errors.Join(err, etcdErr, f.setReachable(ctx, unreachable, true))
}

// setReachable starts or ends the slowest kind of outage: open connections break, and new ones hang.
func (f *fleet) setReachable(ctx context.Context, clusters []*smallCluster, reachable bool) error {
	return each(ctx, clusters, func(ctx context.Context, c *smallCluster) error {
		errs := []error{f.lab.Fleet.SetFault(ctx, c.machines[0].simulated, faultKubernetesDown, !reachable)}
		for _, m := range c.machines {
			errs = append(errs, f.lab.Fleet.SetFault(ctx, m.simulated, faultAPIBlackhole, !reachable),
				f.lab.Fleet.SetFault(ctx, m.simulated, faultAPIDown, !reachable), f.lab.Fleet.SetFault(ctx, m.simulated, faultAPIDown, false))
		}
		return errors.Join(errs...)
	})
}

// deleteWorker removes the last worker of a cluster, and returns the time until the status showed the first step.
func (f *fleet) deleteWorker(ctx context.Context, c *smallCluster) (time.Duration, error) {
	last := len(c.machines) - 1
	if last < controlPlanes {
		return 0, fmt.Errorf("cluster %q has no worker left; use numbers of clusters that differ more", c.key.Name)
	}
	name := c.machines[last].name
	c.machines = c.machines[:last]
	r, err := f.remove(ctx, c.key.Namespace, name, "worker")
	if err != nil {
		return 0, err
	}
	return r.steps[0].took, nil
}

// failEtcd stops one etcd member, and returns the time until the status and the metrics of its cluster showed that.
func (f *fleet) failEtcd(ctx context.Context, c *smallCluster) (time.Duration, error) {
	member, began := c.machines[c.number%controlPlanes].simulated, time.Now()
	if err := f.lab.Fleet.SetFault(ctx, member, faultEtcdStopped, true); err != nil {
		return 0, err
	}
	err := f.poll(ctx, 2*blink, patience, func(ctx context.Context) error {
		now := &v1alpha1.TalosCluster{}
		if err := f.kube.Get(ctx, c.key, now); err != nil {
			return err
		}
		if now.GetCondition(v1alpha1.TypeEtcdHealthy).Status != corev1.ConditionFalse {
			return fmt.Errorf("the status of cluster %q does not show the failure", c.key.Name)
		}
		voters, err := f.healthyVoters(ctx)
		if err == nil && voters[c.key.Name] != controlPlanes-1 {
			err = fmt.Errorf("the metrics of cluster %q do not show the failure", c.key.Name)
		}
		return err
	})
	return time.Since(began), errors.Join(err, f.lab.Fleet.SetFault(ctx, member, faultEtcdStopped, false))
}

// healthyVoters returns the number of healthy voters in the provider's metrics, by cluster name.
func (f *fleet) healthyVoters(ctx context.Context) (map[string]int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.metricsURL, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close() //nolint:errcheck // It is only read.
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(res.Body)
	voters := map[string]int{}
	for _, m := range families["ichor_etcd_voters"].GetMetric() {
		labels := map[string]string{}
		for _, l := range m.GetLabel() {
			labels[l.GetName()] = l.GetValue()
		}
		if labels["healthy"] == "true" {
			voters[labels["cluster"]] = int(m.GetGauge().GetValue())
		}
	}
	return voters, err
}
