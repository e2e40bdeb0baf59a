package talosmachine

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// walkDown passes over all machines of a cluster that is being deleted until all are removed.
func (b *bench) walkDown() {
	b.t.Helper()
	all, workers := make([]string, 0, len(b.Machines)), []string(nil)
	for _, x := range b.Machines {
		all = append(all, x.Name)
		if !x.ControlPlane {
			workers = append(workers, x.Name)
		}
	}
	remains := func(name string) bool { return !b.isRemoved(name) }
	for range maxPasses {
		for _, name := range all {
			b.pass(name)
			b.startAgain()
			if x := b.Machine(name); x.ControlPlane && x.Stage != "running" && slices.ContainsFunc(workers, remains) {
				b.Violatedf("control plane %s was reset before the workers were gone", name)
			}
		}
		if !slices.ContainsFunc(all, remains) && b.lockHolder() == nil {
			break
		}
	}
	for _, name := range all {
		if !b.isRemoved(name) || b.Machine(name).Stage != "maintenance" {
			b.t.Fatalf("%s was not removed: %+v; sent %q", name, b.get(name).Status, b.sent())
		}
	}
	if h := b.lockHolder(); h != nil {
		b.t.Fatalf("the lock is still held by %+v", h)
	}
}

// refusals is how many there were so far.
func refusals(t *testing.T) float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	if err := metrics.Register(r); err != nil {
		t.Fatal(err)
	}
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "ichor_refusals_total" {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// TestTeardownIsNotRefused: Kubernetes deletes the machines in the moment in which their cluster is deleted, and what was seen a moment
// before does not say yet that they may go.
func TestTeardownIsNotRefused(t *testing.T) {
	b, before := newBench(t, 3, four[:3], []string{"w-1"}), refusals(t)
	_, err := b.conn.cache.WithTarget(context.Background(), b.get("w-1").ClusterKey(), "uid-w-1")
	b.must(err)
	b.tearDown()
	b.must(b.mgmt.Delete(context.Background(), b.get("w-1")))
	b.pass("w-1")
	if after, reason := refusals(t), b.removalReason("w-1"); after != before || reason == reasons.NotAllowed {
		t.Errorf("a teardown that was allowed was counted as refused %v times, and shown as %s", after-before, reason)
	}
}

// TestTeardownDuringRemoval deletes the cluster while a control plane holds the lock for a blocked drain. The workers need that lock.
func TestTeardownDuringRemoval(t *testing.T) {
	b := newBench(t, 3, four, []string{"w-1"})
	b.tightenBudget("cp-4")
	b.remove("cp-4")
	b.cordonBy("cp-4")
	b.tearDown()
	done := func() bool { return b.isRemoved("w-1") && b.get("cp-4") == nil }
	if b.passAll([]string{"w-1", "cp-4"}, done); !done() {
		t.Errorf("the teardown is stuck: w-1 reports %s; sent %q", b.removalReason("w-1"), b.sent())
	}
}

// TestTeardownDuringRollout deletes the cluster while a control plane holds the lock for the blocked drain before a reboot.
func TestTeardownDuringRollout(t *testing.T) {
	all := []string{"w-1", "cp-1", "cp-2", "cp-3"}
	b := newConfigured(t, all[1:], all[:1])
	b.passAll(all, func() bool { return b.allApplied(all) })
	b.tightenBudget("cp-2")
	b.needReboot("cp-2")
	b.cordonBy("cp-2")
	b.tearDown()
	done := func() bool { return !slices.ContainsFunc(all, func(name string) bool { return !b.isRemoved(name) }) }
	if b.passAll(all, done); !done() {
		t.Errorf("the teardown is stuck: w-1 reports %s; sent %q", b.removalReason("w-1"), b.sent())
	}
}

func TestTeardown(t *testing.T) {
	b := newBench(t, 3, four[:3], []string{"w-1", "w-2"})
	b.tearDown()
	b.walkDown()
	if n := count(b.sent(), "LeaveEtcd"); n != 2 {
		t.Errorf("%d machines left etcd, want 2: the last one is reset as it is", n)
	}
	for _, s := range b.sent() {
		if strings.HasPrefix(s, "kubernetes: patch nodes") || strings.Contains(s, "eviction") {
			t.Errorf("a teardown cordons and drains nothing: %q", b.sent())
		}
	}

	// Removed for good: never configured again, and its object goes without another call.
	b.forget()
	b.pass("w-1")
	b.must(b.mgmt.Delete(context.Background(), b.get("w-1")))
	b.pass("w-1")
	if b.get("w-1") != nil || len(b.sent()) > 0 {
		t.Errorf("a removed machine was touched again: %q", b.sent())
	}
}

// TestTeardownResetsWorkersTogether reconciles each worker twice, which records and sends its reset unless it waits for the other one.
func TestTeardownResetsWorkersTogether(t *testing.T) {
	b := newBench(t, 3, four[:3], []string{"w-1", "w-2"})
	b.tearDown()
	for _, name := range []string{"w-1", "w-2", "cp-1", "w-1", "w-2", "cp-1"} {
		b.pass(name)
	}
	if n := count(b.sent(), "Reset"); n != 2 {
		t.Errorf("got %d resets, want one for each worker; sent %q", n, b.sent())
	}
	b.walkDown()
}

// TestWithdrawnTeardownFinishesItsWorkers removes the permission while two workers share the lock, past their point of no return.
func TestWithdrawnTeardownFinishesItsWorkers(t *testing.T) {
	b, all := newBench(t, 3, four[:3], []string{"w-1", "w-2"}), []string{"w-1", "w-2", "cp-1", "cp-2", "cp-3"}
	b.tearDown()
	b.pass("w-1")
	b.pass("w-2")
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(t.Context(), b.get("w-1").ClusterKey(), c))
	delete(c.Annotations, v1alpha1.AnnotationAllowDelete)
	b.must(b.mgmt.Update(t.Context(), c))
	done := func() bool { return b.isRemoved("w-1") && b.isRemoved("w-2") && b.lockHolder() == nil }
	if b.passAll(all, done); !done() || count(b.sent(), "Reset") != 2 || count(b.sent(), "LeaveEtcd") > 0 {
		t.Errorf("w-1 reports %s, and the lock is held by %+v; sent %q", b.removalReason("w-1"), b.lockHolder(), b.sent())
	}
}

func TestTeardownSurvivesCrashes(t *testing.T) {
	sweep{
		victim: "cp-1",
		begin: func(t *testing.T) *bench {
			b := newBench(t, 1, four[:2], []string{"w-1"})
			b.tearDown()
			return b
		},
		finish: (*bench).walkDown,
	}.run(t)
}

func TestTeardownSkipsOrphanedMachines(t *testing.T) {
	b := newBench(t, 1, four[:1], []string{"w-1"})
	b.callOff("w-1")
	b.tearDown()
	for range 3 {
		b.pass("w-1")
	}
	if sent := b.sent(); len(sent) > 0 {
		t.Errorf("a machine without Delete in its policies was touched: %q", sent)
	}
}
