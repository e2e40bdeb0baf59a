package metrics

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
)

// gather returns every sample of a registry as name{label values} = value, labels in the order of their names.
func gather(t *testing.T, r *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatalf("Gather(): %v", err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			values := make([]string, 0, len(m.GetLabel()))
			for _, l := range m.GetLabel() {
				values = append(values, l.GetValue())
			}
			name := f.GetName() + "{" + strings.Join(values, ",") + "}"
			got[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return got
}

func TestMetrics(t *testing.T) {
	r := prometheus.NewRegistry()
	if err := Register(r, "QuorumWouldBreak", "NoLeader"); err != nil {
		t.Fatalf("Register(...): %v", err)
	}
	if err := Register(r); err == nil {
		t.Errorf("Register(...): the same metrics were registered twice without an error")
	}

	Removal("Drain")
	Removal("Drain")
	Refusal("QuorumWouldBreak")
	Bootstrap("metal", "prod")
	LockHeld("metal", "prod", "TalosMachine/cp-1")
	LockHeld("metal", "prod", "TalosMachine/cp-2") // replaces the holder before it
	LockHeld("metal", "test", "TalosMachine/cp-1")
	LockHeld("metal", "test", "") // free
	State("metal", "prod", "Changing", 0)
	State("metal", "prod", "Blocked", 1) // replaces the state before it
	Voters("metal", "prod", 5, 3, 1)
	Voters("metal", "test", 3, 2, 0)
	Voters("metal", "test", -1, -1, 0) // no longer known
	EtcdUnreachable("metal", "prod", false)
	EtcdUnreachable("metal", "test", true)
	EtcdSplit("metal", "prod", true)
	EtcdSplit("metal", "test", false)
	Rollout("metal", "prod", 3, 2, 1, time.Unix(1500000000, 0))
	Rollout("metal", "test", 3, 2, 1, time.Unix(1500000000, 0))
	Rollout("metal", "test", 6, 0, 0, time.Time{}) // all updated
	CredentialsExpiry("metal", "prod", time.Unix(1700000000, 0))
	Snapshot("metal", "prod", time.Unix(1600000000, 0), time.Unix(1600021600, 0))
	Watches(90, 10)
	Watches(95, 5)
	Overdue(func() map[string]time.Duration { return map[string]time.Duration{"machines": 90 * time.Second} })

	want := map[string]float64{
		"ichor_removals_total{Drain}":                            2,
		"ichor_refusals_total{QuorumWouldBreak}":                 1,
		"ichor_refusals_total{NoLeader}":                         0,
		"ichor_bootstraps_total{prod,metal}":                     1,
		"ichor_lock_held{prod,TalosMachine/cp-2,metal}":          1,
		"ichor_cluster_state{prod,metal,Blocked}":                1,
		"ichor_machines_out_of_service{prod,metal}":              1,
		"ichor_etcd_voters{prod,out_of_service,metal}":           1,
		"ichor_etcd_voters{prod,true,metal}":                     3,
		"ichor_etcd_voters{prod,false,metal}":                    1,
		"ichor_etcd_unreachable{prod,metal}":                     0,
		"ichor_etcd_unreachable{test,metal}":                     1,
		"ichor_etcd_split{prod,metal}":                           1,
		"ichor_etcd_split{test,metal}":                           0,
		"ichor_rollout_machines{prod,metal,updated}":             3,
		"ichor_rollout_machines{prod,metal,pending}":             2,
		"ichor_rollout_machines{prod,metal,failed}":              1,
		"ichor_rollout_machines{test,metal,updated}":             6,
		"ichor_rollout_machines{test,metal,pending}":             0,
		"ichor_rollout_machines{test,metal,failed}":              0,
		"ichor_rollout_since_timestamp_seconds{prod,metal}":      1500000000,
		"ichor_credentials_expiry_timestamp_seconds{prod,metal}": 1700000000,
		"ichor_etcd_snapshot_timestamp_seconds{prod,metal}":      1600000000,
		"ichor_etcd_snapshot_due_timestamp_seconds{prod,metal}":  1600021600,
		"ichor_observed_machines{watch}":                         95,
		"ichor_observed_machines{poll}":                          5,
		"ichor_pass_overdue_seconds{machines}":                   90,
	}
	if diff := cmp.Diff(want, gather(t, r)); diff != "" {
		t.Errorf("metrics: -want, +got:\n%s", diff)
	}

	Forget("metal", "prod")
	Forget("metal", "test")
	want = map[string]float64{
		"ichor_removals_total{Drain}":            2,
		"ichor_refusals_total{QuorumWouldBreak}": 1,
		"ichor_refusals_total{NoLeader}":         0,
		"ichor_observed_machines{watch}":         95,
		"ichor_observed_machines{poll}":          5,
		"ichor_pass_overdue_seconds{machines}":   90,
	}
	if diff := cmp.Diff(want, gather(t, r)); diff != "" {
		t.Errorf("metrics of a cluster that is gone: -want, +got:\n%s", diff)
	}
}
