// Package idle replaces the polls of an idle cluster and its control planes with one cheap probe. It must never be the source of a
// decision or a status: it only selects when the controllers reconcile.
//
// A poll reconciles four objects, which costs about thirty times as much as the probe. These rules replace it:
//
//   - Watches report changes of the objects, the Secrets that the provider writes, the machines and the Nodes.
//   - The probe covers the state that cannot be watched, once per poll interval.
//   - Each reconcile of the cluster is followed by one poll of its control planes, whose status depends on the whole cluster.
//   - The cluster is still reconciled after Factor intervals, which covers the Secrets that users provide.
package idle

import (
	"context"
	"hash/crc32"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

const (
	// Factor multiplies the poll interval of an idle object. With a smaller factor, these polls would dominate the steady-state cost.
	Factor = 30
	// Slots is the number of points in time across which the polls of idle objects are spread.
	Slots = 300
	// batches is the number of groups in which clusters are probed. Waking the process costs more than a probe.
	batches = 6
)

// A Queue is the work queue of a controller.
type Queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// A Probe reports whether a cluster still responds as it did in its last reconcile.
type Probe func(context.Context) bool

// A Poller probes the idle clusters. It is safe for concurrent use.
type Poller struct {
	clock clock.WithTicker
	poll  time.Duration

	mu sync.Mutex
	// enqueueCluster and enqueueControlPlanes are nil until their controller has started.
	enqueueCluster, enqueueControlPlanes func(types.NamespacedName)
	clusters                             map[types.NamespacedName]*cluster
}

type cluster struct {
	// probe is nil if the cluster is no longer idle.
	probe Probe
	// reconciled is true if the control planes were not polled since the last reconcile of the cluster.
	reconciled bool
}

// New returns a Poller that probes each cluster once per poll interval.
func New(c clock.WithTicker, poll time.Duration) *Poller {
	return &Poller{clock: c, poll: poll, clusters: map[types.NamespacedName]*cluster{}}
}

// Clusters returns the source for the TalosCluster controller. It runs the probes, and enqueues the clusters that have changed.
func (p *Poller) Clusters() source.Source {
	return source.Func(func(ctx context.Context, q Queue) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.enqueueCluster = func(key types.NamespacedName) { q.Add(reconcile.Request{NamespacedName: key}) }
		go p.run(ctx)
		return nil
	})
}

// ControlPlanes returns the source for the TalosMachine controller. It calls enqueue when the control planes of a cluster need a poll.
func (p *Poller) ControlPlanes(enqueue func(context.Context, types.NamespacedName, Queue)) source.Source {
	return source.Func(func(ctx context.Context, q Queue) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.enqueueControlPlanes = func(key types.NamespacedName) { enqueue(ctx, key, q) }
		return nil
	})
}

// Covers reports whether the Poller triggers the polls of a cluster's control planes.
func (p *Poller) Covers(key types.NamespacedName) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.clusters[key] != nil && p.clusters[key].probe != nil
}

// Wake enqueues a cluster if it is idle, because one of its control planes or operations has changed. Others are polled soon anyway.
func (p *Poller) Wake(key types.NamespacedName) {
	if p.Covers(key) {
		p.enqueueCluster(key)
	}
}

type markKey struct{}

type mark struct{ probe Probe }

// Mark declares that the current reconcile has found its cluster idle.
func Mark(ctx context.Context, probe Probe) {
	if m, ok := ctx.Value(markKey{}).(*mark); ok {
		*m = mark{probe: probe}
	}
}

// Wrap returns a reconciler that postpones the next poll of a cluster if inner has called Mark, and has requested only a normal poll.
func (p *Poller) Wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		var m mark
		result, err := inner.Reconcile(context.WithValue(ctx, markKey{}, &m), req)
		if err != nil || result.RequeueAfter < p.poll-p.poll/10 { // The poll has a jitter of 10%.
			m.probe = nil
		}
		if p.record(req.NamespacedName, m.probe) {
			result.RequeueAfter = UntilSlot(req.NamespacedName, 0, Factor*p.poll, p.clock.Now())
		}
		return result, err
	})
}

// record stores the result of a reconcile, and reports whether the cluster is probed from now on.
func (p *Poller) record(key types.NamespacedName, probe Probe) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.enqueueCluster == nil || p.enqueueControlPlanes == nil || (probe == nil && p.clusters[key] == nil) {
		return false
	}
	p.clusters[key] = &cluster{probe: probe, reconciled: true}
	return probe != nil
}

func (p *Poller) run(ctx context.Context) {
	tick := p.clock.NewTicker(max(p.poll/batches, time.Millisecond))
	defer tick.Stop()
	for batch := uint32(0); ; batch = (batch + 1) % batches {
		select {
		case <-tick.C():
		case <-ctx.Done():
			return
		}
		for key, c := range p.takeBatch(batch) {
			if c.reconciled {
				p.enqueueControlPlanes(key)
			}
			if c.probe != nil {
				go p.probe(ctx, key, c.probe) // An unreachable cluster must not delay the others.
			}
		}
	}
}

// takeBatch returns the clusters of a batch. It forgets those that are no longer idle: their control planes resume their own polls.
func (p *Poller) takeBatch(batch uint32) map[types.NamespacedName]cluster {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := map[types.NamespacedName]cluster{}
	for key, c := range p.clusters {
		if hash(key)%batches != batch {
			continue
		}
		due[key], c.reconciled = *c, false
		if c.probe == nil {
			delete(p.clusters, key)
		}
	}
	return due
}

func (p *Poller) probe(ctx context.Context, key types.NamespacedName, isUnchanged Probe) {
	if !isUnchanged(ctx) && ctx.Err() == nil {
		p.enqueueCluster(key)
	}
}

func hash(key types.NamespacedName) uint32 { return crc32.ChecksumIEEE([]byte(key.String())) }

// UntilSlot returns the time until a fixed point in each period, which is offset slots after that of the cluster. After a restart, all
// objects are reconciled within two minutes. If each interval started from that reconcile, their polls would stay synchronized.
func UntilSlot(cluster types.NamespacedName, offset uint32, period time.Duration, now time.Time) time.Duration {
	own := period / Slots * time.Duration((hash(cluster)%Slots+offset)%Slots)
	return now.Add(-own).Truncate(period).Add(own + period).Sub(now)
}
