// Package metrics declares each metric of the provider once. It must never be read to decide anything, and none of its
// labels may hold what a machine or a person chose freely: reasons, steps and names of objects only.
package metrics

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const namespace = "ichor"

var (
	removals = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace,
		Name:      "removals_total",
		Help:      "Steps of machine removals that were carried out, by step.",
	}, []string{"step"})

	refusals = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace,
		Name:      "refusals_total",
		Help:      "Disruptions that a guard began to refuse, by reason.",
	}, []string{"reason"})

	bootstraps = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace,
		Name:      "bootstraps_total",
		Help:      "Bootstrap calls that were sent to a machine of a cluster. More than one means that a call was repeated to the same machine.",
	}, []string{"namespace", "cluster"})

	lockHeld = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "lock_held",
		Help: "1 while the disruption lock of a cluster is held, by its holder: kind/name if it has had it for ten minutes, else the kind. " +
			"Absent while it is free.",
	}, []string{"namespace", "cluster", "holder"})

	voters = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "etcd_voters",
		Help:      "Voters in the etcd of a cluster, by whether they are healthy (true, false). Absent while unknown.",
	}, []string{"namespace", "cluster", "healthy"})

	etcdUnreachable = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "etcd_unreachable",
		Help:      "1 while no control plane of a cluster returns the etcd member list, otherwise 0. A cluster that is being created reports 0.",
	}, []string{"namespace", "cluster"})

	etcdSplit = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "etcd_split",
		Help:      "1 while the control planes of a cluster serve two different etcd clusters, otherwise 0.",
	}, []string{"namespace", "cluster"})

	rollout = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "rollout_machines",
		Help:      "Machines of a cluster by whether they run what is declared: updated, pending, or failed if they went back from it.",
	}, []string{"namespace", "cluster", "state"})

	rolloutSince = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "rollout_since_timestamp_seconds",
		Help:      "Since when not all machines of a cluster run what is declared, in seconds since 1970. Absent while they do.",
	}, []string{"namespace", "cluster"})

	snapshotTaken = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "etcd_snapshot_timestamp_seconds",
		Help: "When the last snapshot of the etcd of a cluster with a schedule was taken, or else the cluster was declared, in seconds since " +
			"1970.",
	}, []string{"namespace", "cluster"})

	snapshotDue = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "etcd_snapshot_due_timestamp_seconds",
		Help:      "When the first snapshot after that one is due by the schedule, in seconds since 1970.",
	}, []string{"namespace", "cluster"})

	credentialsExpiry = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "credentials_expiry_timestamp_seconds",
		Help:      "When the published kubeconfig and talosconfig of a cluster expire, in seconds since 1970.",
	}, []string{"namespace", "cluster"})

	observed = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "observed_machines",
		Help: "Machines that this replica looks after, by how it learns that one has changed: from a watch of the machine, or at the next " +
			"poll if it cannot be watched.",
	}, []string{"by"})

	overdue = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace,
		Name:      "pass_overdue_seconds",
		Help:      "For how long the pass has been due that waits the longest, by controller.",
	}, []string{"controller"})
)

// Register every metric of this package. The counters of these refusals start at zero: an increase is seen only of what was there before,
// so the first refusal of each sort would else alert nobody.
func Register(r prometheus.Registerer, reasons ...string) error {
	for _, reason := range reasons {
		refusals.WithLabelValues(reason)
	}
	for _, c := range []prometheus.Collector{
		removals, refusals, bootstraps, lockHeld, voters, rollout, rolloutSince, credentialsExpiry, snapshotTaken, snapshotDue, observed,
		etcdUnreachable, etcdSplit, &passes,
	} {
		if err := r.Register(c); err != nil {
			return fmt.Errorf("cannot register a metric: %w", err)
		}
	}
	return nil
}

// Removal counts one step of a removal that was carried out.
func Removal(step string) { removals.WithLabelValues(step).Inc() }

// Refusal counts one disruption that a guard began to refuse: not each pass in which it still does.
func Refusal(reason string) { refusals.WithLabelValues(reason).Inc() }

// Bootstrap counts one Bootstrap call to a machine of a cluster.
func Bootstrap(ns, cluster string) { bootstraps.WithLabelValues(ns, cluster).Inc() }

// LockHeld says who holds the disruption lock of a cluster, as kind/name or as kind; nobody if holder is empty.
func LockHeld(ns, cluster, holder string) {
	lockHeld.DeletePartialMatch(labels(ns, cluster))
	if holder != "" {
		lockHeld.WithLabelValues(ns, cluster, holder).Set(1)
	}
}

// Voters says how many voters the etcd of a cluster has, and how many of them are healthy. Unknown if negative.
func Voters(ns, cluster string, all, healthy int) {
	if all < 0 || healthy < 0 {
		voters.DeletePartialMatch(labels(ns, cluster))
		return
	}
	voters.WithLabelValues(ns, cluster, "true").Set(float64(healthy))
	voters.WithLabelValues(ns, cluster, "false").Set(float64(all - healthy))
}

// EtcdUnreachable records whether no control plane of a cluster returns the etcd member list. The voter counts are absent in that state.
func EtcdUnreachable(ns, cluster string, isUnreachable bool) {
	etcdUnreachable.WithLabelValues(ns, cluster).Set(boolValue(isUnreachable))
}

// EtcdSplit records whether the control planes of a cluster serve two different etcd clusters.
func EtcdSplit(ns, cluster string, isSplit bool) {
	etcdSplit.WithLabelValues(ns, cluster).Set(boolValue(isSplit))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Rollout says how many machines of a cluster run what is declared, how many do not yet, how many went back from it, and since when not
// all of them do: a zero time if they do.
func Rollout(ns, cluster string, updated, pending, failed int, since time.Time) {
	for state, n := range map[string]int{"updated": updated, "pending": pending, "failed": failed} {
		rollout.WithLabelValues(ns, cluster, state).Set(float64(n))
	}
	if since.IsZero() {
		rolloutSince.DeletePartialMatch(labels(ns, cluster))
		return
	}
	rolloutSince.WithLabelValues(ns, cluster).Set(float64(since.Unix()))
}

// CredentialsExpiry says when the published credentials of a cluster expire.
func CredentialsExpiry(ns, cluster string, at time.Time) {
	credentialsExpiry.WithLabelValues(ns, cluster).Set(float64(at.Unix()))
}

// Snapshot says when the last snapshot of etcd was taken, and when the next one is due. Nothing is said where none is ever due.
func Snapshot(ns, cluster string, taken, due time.Time) {
	if due.IsZero() {
		snapshotTaken.DeletePartialMatch(labels(ns, cluster))
		snapshotDue.DeletePartialMatch(labels(ns, cluster))
		return
	}
	snapshotTaken.WithLabelValues(ns, cluster).Set(float64(taken.Unix()))
	snapshotDue.WithLabelValues(ns, cluster).Set(float64(due.Unix()))
}

// Watches says how many machines are watched, and how many are polled because they cannot be.
func Watches(watched, polled int) {
	observed.WithLabelValues("watch").Set(float64(watched))
	observed.WithLabelValues("poll").Set(float64(polled))
}

// Overdue says whom to ask, whenever metrics are read, for how long the oldest pass of each controller has been due.
func Overdue(ask func() map[string]time.Duration) { passes.ask.Store(&ask) }

// passes that are due are counted when somebody wants to know: one that nobody begins tells nothing by itself.
var passes due

type due struct {
	ask atomic.Pointer[func() map[string]time.Duration]
}

func (*due) Describe(to chan<- *prometheus.Desc) { overdue.Describe(to) }

func (d *due) Collect(to chan<- prometheus.Metric) {
	if ask := d.ask.Load(); ask != nil {
		for controller, since := range (*ask)() {
			overdue.WithLabelValues(controller).Set(since.Seconds())
		}
	}
	overdue.Collect(to)
}

// Forget everything about a cluster that is gone.
func Forget(ns, cluster string) {
	for _, v := range []*prometheus.GaugeVec{
		lockHeld, voters, etcdUnreachable, etcdSplit, rollout, rolloutSince, credentialsExpiry, snapshotTaken, snapshotDue,
	} {
		v.DeletePartialMatch(labels(ns, cluster))
	}
	bootstraps.DeletePartialMatch(labels(ns, cluster))
}

func labels(ns, cluster string) prometheus.Labels {
	return prometheus.Labels{"namespace": ns, "cluster": cluster}
}
