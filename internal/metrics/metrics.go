// Package metrics defines the Prometheus metrics of the provider. A metric must never be the input to a decision. Labels must never
// contain free-form text from a machine or a user, only reasons, steps and object names.
package metrics

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const namespace = "ichor"

var (
	removals = counter("removals_total", []string{"step"},
		"Number of completed machine removal steps, by step.")
	refusals = counter("refusals_total", []string{"reason"},
		"Number of disruptions that a guard refused, by reason. A refusal that persists is counted once.")
	bootstraps = counter("bootstraps_total", []string{"namespace", "cluster"},
		"Number of Bootstrap calls for a cluster. A value above 1 means that the call was repeated on the same machine.")
	lockHeld = gauge("lock_held", []string{"namespace", "cluster", "holder"},
		"1 while the cluster lock is held, and absent otherwise. The holder label is the kind of the holder, or kind/name after ten minutes.")
	voters = gauge("etcd_voters", []string{"namespace", "cluster", "healthy"},
		"Number of etcd voters in a cluster, by health (true, false, or out_of_service if it is down for a repair). Absent while the "+
			"number is unknown.")
	clusterState = gauge("cluster_state", []string{"namespace", "cluster", "state"},
		"1 for the state that a TalosCluster publishes: Healthy, Changing, Waiting, Blocked or Degraded.")
	outOfService = gauge("machines_out_of_service", []string{"namespace", "cluster"},
		"Number of machines in a cluster that are out of service.")
	etcdUnreachable = gauge("etcd_unreachable", []string{"namespace", "cluster"},
		"1 while no control plane node of a cluster returns the etcd member list, otherwise 0. A cluster that is being created reports 0.")
	etcdSplit = gauge("etcd_split", []string{"namespace", "cluster"},
		"1 while the control plane nodes of a cluster serve two different etcd clusters, otherwise 0.")
	rollout = gauge("rollout_machines", []string{"namespace", "cluster", "state"},
		"Number of machines in a cluster, by rollout state: updated, pending, or failed (the change was reverted).")
	rolloutSince = gauge("rollout_since_timestamp_seconds", []string{"namespace", "cluster"},
		"Unix time at which the current rollout of a cluster started. Absent while all machines are up to date.")
	snapshotTaken = gauge("etcd_snapshot_timestamp_seconds", []string{"namespace", "cluster"},
		"Unix time of the latest etcd snapshot of a cluster with a snapshot store, or of the cluster's creation if it has no snapshot.")
	snapshotDue = gauge("etcd_snapshot_due_timestamp_seconds", []string{"namespace", "cluster"},
		"Unix time at which the next scheduled etcd snapshot is due, counted from the latest snapshot.")
	backedUp = gauge("backed_up", []string{"namespace", "cluster", "reason"},
		"1 while the condition BackedUp of a cluster is true, otherwise 0. The reason label is the reason of that condition.")
	credentialsExpiry = gauge("credentials_expiry_timestamp_seconds", []string{"namespace", "cluster"},
		"Unix time at which the published kubeconfig and talosconfig of a cluster expire.")
	observed = gauge("observed_machines", []string{"by"},
		"Number of machines that this replica manages, by how it detects changes: watch, or poll if the machine cannot be watched.")
	overdue = gauge("pass_overdue_seconds", []string{"controller"},
		"Delay of the most overdue reconcile in seconds, by controller.")
)

func counter(name string, labels []string, help string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, labels)
}

func gauge(name string, labels []string, help string) *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help}, labels)
}

// Register registers every metric of this package. It initializes the refusal counter of each reason to zero, because Prometheus detects
// an increase only in an existing series. Otherwise, the first refusal would not trigger an alert.
func Register(r prometheus.Registerer, reasons ...string) error {
	for _, reason := range reasons {
		refusals.WithLabelValues(reason)
	}
	for _, c := range []prometheus.Collector{
		removals, refusals, bootstraps, lockHeld, voters, rollout, rolloutSince, credentialsExpiry, snapshotTaken, snapshotDue, observed,
		etcdUnreachable, etcdSplit, backedUp, clusterState, outOfService, &overdueReconciles,
	} {
		if err := r.Register(c); err != nil {
			return fmt.Errorf("cannot register a metric: %w", err)
		}
	}
	return nil
}

// Removal counts a completed removal step.
func Removal(step string) { removals.WithLabelValues(step).Inc() }

// Refusal counts a refused disruption. Call it when the refusal first occurs, and not in every reconcile.
func Refusal(reason string) { refusals.WithLabelValues(reason).Inc() }

// Bootstrap counts a Bootstrap call for a cluster.
func Bootstrap(ns, cluster string) { bootstraps.WithLabelValues(ns, cluster).Inc() }

// LockHeld records the holder of a cluster lock, as kind/name or kind. An empty holder means that the lock is free.
func LockHeld(ns, cluster, holder string) {
	lockHeld.DeletePartialMatch(labels(ns, cluster))
	if holder != "" {
		lockHeld.WithLabelValues(ns, cluster, holder).Set(1)
	}
}

// State records the state of a cluster, and how many of its machines are out of service.
func State(ns, cluster, is string, out int) {
	for _, s := range []string{"Healthy", "Changing", "Waiting", "Blocked", "Degraded"} {
		if s != is {
			clusterState.DeleteLabelValues(ns, cluster, s)
		}
	}
	clusterState.WithLabelValues(ns, cluster, is).Set(1)
	outOfService.WithLabelValues(ns, cluster).Set(float64(out))
}

// Voters records the etcd voters of a cluster: all, the healthy ones, and those that are down for a repair. A negative number is unknown.
func Voters(ns, cluster string, all, healthy, absent int) {
	if all < 0 || healthy < 0 {
		voters.DeletePartialMatch(labels(ns, cluster))
		return
	}
	voters.WithLabelValues(ns, cluster, "true").Set(float64(healthy))
	voters.WithLabelValues(ns, cluster, "false").Set(float64(all - healthy - absent))
	voters.WithLabelValues(ns, cluster, "out_of_service").Set(float64(absent))
}

// EtcdUnreachable records whether no control plane node of a cluster returns the etcd member list. The voter counts are absent in that
// state.
func EtcdUnreachable(ns, cluster string, isUnreachable bool) {
	etcdUnreachable.WithLabelValues(ns, cluster).Set(boolValue(isUnreachable))
}

// EtcdSplit records whether the control plane nodes of a cluster serve two different etcd clusters.
func EtcdSplit(ns, cluster string, isSplit bool) {
	etcdSplit.WithLabelValues(ns, cluster).Set(boolValue(isSplit))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Rollout records the number of updated, pending and failed machines in a cluster, and when the rollout started. A zero time means that
// all machines are up to date.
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

// CredentialsExpiry records when the published credentials of a cluster expire.
func CredentialsExpiry(ns, cluster string, at time.Time) {
	credentialsExpiry.WithLabelValues(ns, cluster).Set(float64(at.Unix()))
}

// Snapshot records when the latest etcd snapshot was taken and when the next one is due. A zero due time deletes both series.
func Snapshot(ns, cluster string, taken, due time.Time) {
	if due.IsZero() {
		snapshotTaken.DeletePartialMatch(labels(ns, cluster))
		snapshotDue.DeletePartialMatch(labels(ns, cluster))
		return
	}
	snapshotTaken.WithLabelValues(ns, cluster).Set(float64(taken.Unix()))
	snapshotDue.WithLabelValues(ns, cluster).Set(float64(due.Unix()))
}

// BackedUp records the status and the reason of the condition BackedUp.
func BackedUp(ns, cluster string, isTrue bool, reason string) {
	backedUp.DeletePartialMatch(labels(ns, cluster))
	backedUp.WithLabelValues(ns, cluster, reason).Set(boolValue(isTrue))
}

// Watches records the number of watched machines, and of machines that are polled because they cannot be watched.
func Watches(watched, polled int) {
	observed.WithLabelValues("watch").Set(float64(watched))
	observed.WithLabelValues("poll").Set(float64(polled))
}

// Overdue sets the function that returns the delay of the most overdue reconcile of each controller. It is called at every scrape.
func Overdue(delays func() map[string]time.Duration) { overdueReconciles.delays.Store(&delays) }

// overdueReconciles computes the delays at scrape time, because a reconcile that never starts cannot update a metric.
var overdueReconciles overdueCollector

type overdueCollector struct {
	delays atomic.Pointer[func() map[string]time.Duration]
}

func (*overdueCollector) Describe(to chan<- *prometheus.Desc) { overdue.Describe(to) }

func (d *overdueCollector) Collect(to chan<- prometheus.Metric) {
	if delays := d.delays.Load(); delays != nil {
		for controller, since := range (*delays)() {
			overdue.WithLabelValues(controller).Set(since.Seconds())
		}
	}
	overdue.Collect(to)
}

// Forget everything about a cluster that is gone.
func Forget(ns, cluster string) {
	for _, v := range []*prometheus.GaugeVec{
		lockHeld, voters, etcdUnreachable, etcdSplit, rollout, rolloutSince, credentialsExpiry, snapshotTaken, snapshotDue, backedUp,
		clusterState, outOfService,
	} {
		v.DeletePartialMatch(labels(ns, cluster))
	}
	bootstraps.DeletePartialMatch(labels(ns, cluster))
}

func labels(ns, cluster string) prometheus.Labels {
	return prometheus.Labels{"namespace": ns, "cluster": cluster}
}
