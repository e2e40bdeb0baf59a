package bench

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

func TestOptionsThatMeasureNothingAreRefused(t *testing.T) {
	for want, o := range map[string]Options{
		"at least one size":  {Window: time.Minute},
		"size 3 is too":      {Sizes: []int{10, 3}, Window: time.Minute},
		"number of clusters": {Sizes: []int{10}, Clusters: []int{100, 9}, Window: time.Minute},
		"window of 0s after": {Sizes: []int{10}, Clusters: []int{10}},
		"of 1m0s after -1s":  {Sizes: []int{10}, Clusters: []int{10}, Window: time.Minute, Settle: -time.Second},
	} {
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", o, err, want)
		}
	}
	good := Options{Sizes: []int{10, 4}, Clusters: []int{10}, Window: time.Minute}
	if err := good.Check(); err != nil || good.Machines() != 16 {
		t.Errorf("got %v and %d machines, want 16", err, good.Machines())
	}
}

func TestCallsAreCountedByRoleAndReconcile(t *testing.T) {
	call := func(machine, peer, method, detail string) lab.RPC {
		return lab.RPC{Machine: machine, Peer: peer, Method: method, Detail: detail}
	}
	changed := call("m2", "a", "/machine.MachineService/Reboot", "")
	changed.Mutating = true
	got := count([]lab.RPC{
		call("m1", "a", "/cosi.resource.State/List", "MachineConfigs.config.talos.dev"),
		call("m1", "b", "/machine.MachineService/EtcdMemberList", ""),
		call("m2", "a", "/cosi.resource.State/List", "MachineConfigs.config.talos.dev"),
		call("m2", "a", "/cosi.resource.State/Get", "MachineStatuses.runtime.talos.dev"),
		changed,
	}, func(machine string) bool { return machine == "m1" })
	want := rpcs{controlPlanes: 2, workers: 3, mutating: 1, controlPlanePasses: 1, workerPasses: 1, overviews: 1, connections: 2}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(rpcs{})); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestOnlyProviderAndEventRequestsAreCounted(t *testing.T) {
	const text = `# TYPE apiserver_request_total counter
apiserver_request_total{group="ichor.maesh.dev",resource="talosmachines",verb="GET",code="200"} 1
apiserver_request_total{group="ichor.maesh.dev",resource="talosmachines",verb="LIST",code="200"} 2
apiserver_request_total{group="ichor.maesh.dev",resource="talosmachines",verb="WATCH",code="200"} 4
apiserver_request_total{group="ichor.maesh.dev",resource="talosmachines",subresource="status",verb="PUT",code="200"} 8
apiserver_request_total{group="ichor.maesh.dev",resource="talosclusters",verb="PATCH",code="200"} 16
apiserver_request_total{group="",resource="events",verb="POST",code="201"} 32
apiserver_request_total{group="",resource="events",verb="LIST",code="200"} 64
apiserver_request_total{group="coordination.k8s.io",resource="leases",verb="PUT",code="200"} 128
`
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	reads, writes, events := requests(families["apiserver_request_total"])
	if reads != 3 || writes != 24 || events != 32 {
		t.Errorf("got %v reads, %v writes, %v events; want 3, 24, 32", reads, writes, events)
	}
	want := map[string]float64{"GET": 1, "LIST": 2, "PUT": 8 + 128, "PATCH": 16, "POST": 32}
	if diff := cmp.Diff(want, verbs(families["apiserver_request_total"])); diff != "" {
		t.Errorf("by verb, -want +got:\n%s", diff)
	}
}

func TestTablesShowPerMinuteRates(t *testing.T) {
	out := &bytes.Buffer{}
	b := &bench{o: Options{Out: out, Scale: 40}, samples: []sample{
		{
			machines: 10,
			first:    30 * time.Millisecond,
			status:   300 * time.Millisecond,
			window:   2 * time.Minute,
			resident: 64 << 20,
			cpu:      1,
			rpcs:     rpcs{controlPlanes: 60, controlPlanePasses: 6, workers: 70, workerPasses: 14, overviews: 6, connections: 1},

			connections: 10,
			bytes:       20 << 10,
			powerLoss:   powerLoss{200 * time.Millisecond, 2 * time.Second},
			seen:        seen{changes: 14, p50: 100 * time.Millisecond, p99: time.Second},
			act:         1500 * time.Millisecond,
			restart:     8 * time.Second,
			yardstick:   yardstick{resident: 20 << 20, cpu: 0.1},
		},
		{
			machines: 20,
			window:   2 * time.Minute,
			resident: 65 << 20,
			cpu:      2,
			writes:   40,
			changes:  1,
			rpcs:     rpcs{controlPlanes: 60, workers: 170, workerPasses: 34, connections: 1},

			connections: 20,
			bytes:       40 << 10,
			declaring:   20 * time.Millisecond,
			seen:        seen{changes: 34, missed: 1, p50: 100 * time.Millisecond, p99: 2 * time.Minute},
			act:         time.Second,
			restart:     9 * time.Second,
			yardstick:   yardstick{resident: 21 << 20, cpu: 0.2},
		},
	}, removals: []removal{{what: "worker", total: 4 * time.Second, steps: []step{{"Drain", time.Second}, {"Reset", 3 * time.Second}}}},
		rollout: &rollout{
			workers: 30, changed: 20, together: together, took: 90 * time.Second, resident: 70 << 20, cpu: 5, calls: 400, mutating: 40,
			overviews: 60, verbs: map[string]float64{"GET": 80, "LIST": 20, "PATCH": 0, "PUT": 60},
		}}
	if err := b.report(); err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(out.String(), "Idle")
	want := `, per minute; the baseline is a provider that only queries the version of each machine once a minute:
         machines  RSS MiB    CPU s  calls  KiB  connections  object reads  writes  changes  events    baseline RSS MiB    CPU s
               10       64     0.50     65   10           10             0       0      0.0     0.0                  20     0.10
               20       65     1.00    115   20           20             0      20      0.5     0.0                  21     0.20
  each of 10 more  102 KiB  0.05000   5.00  1.0          1.0          0.00    2.00     0.05    0.00             102 KiB  0.01000

Talos API calls (the cluster state is read once per cluster, not per machine):
  machines  per worker reconcile  per control plane reconcile  cluster reads per minute  connections per machine  mutating
        10                  5.00                        10.00                       1.0                        1         0
        20                  5.00                            -                       0.0                        1         0

Latency:
  machines  create one object  detect change p50   p99   missed  delete to first step  restart to all observed  power loss to cause  return to Ready
        10                 0s              100ms    1s  0 of 14                  1.5s                       8s                200ms               2s
        20               20ms              100ms  2m0s  1 of 34                    1s                       9s                   0s               0s

ichorctl:
  machines  to first request  to status output
        10              30ms             300ms
        20                0s                0s

Removal of a worker: 4s from the delete until the finalizer is removed
  1s  Drain  ##########
  3s  Reset  ##############################

A configuration change reached 20 of 30 workers, 10% at a time, in 1m30s, with at most 70 MiB resident:
  total  per updated worker
     20                1.00  cluster state reads from the control planes
     20                1.00  uncached LIST requests for all TalosMachines
     80                4.00  GET to the management API
     60                3.00  PUT to the management API
    400               20.00  Talos API calls
     40                2.00  mutating Talos API calls
      5                0.25  seconds of CPU
`
	if diff := cmp.Diff(want, tables); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
