package faults

import (
	"context"
	"slices"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// A stage is one fault that a machine meets on its way out. It ends only after the next one has begun, so that the removal
// cannot slip through between the two.
type stage struct {
	fault string
	// long ones are left out of a short run.
	long  bool
	begin func(*world)
	// reason of the condition Removal while the fault lasts, and words of its text, which is in testdata/told.txt.
	reason xpv2.ConditionReason
	words  string
	// then, if set, looks at what else must be true while the fault lasts.
	then func(*world)
	end  func(*world)
}

func on(machine string, faults ...string) func(*world) {
	return func(w *world) { w.fault(machine, true, faults...) }
}

func off(machine string, faults ...string) func(*world) {
	return func(w *world) {
		w.fault(machine, false, faults...)
		if slices.Contains(faults, simulator.FaultKubernetesDown) { // API servers take a while to start.
			w.eventually("the Kubernetes API answers", func(ctx context.Context) error {
				_, err := w.kubernetes().CoreV1().Nodes().List(ctx, metav1.ListOptions{})
				return err
			})
		}
	}
}

// endure takes a machine through stages. Its removal must have been asked for by the end of the first one's begin.
func (w *world) endure(machine string, stages []stage) {
	w.t.Helper()
	stages = slices.DeleteFunc(stages, func(s stage) bool { return s.long && !w.complete })
	for i, s := range stages {
		s.begin(w)
		if i > 0 {
			stages[i-1].end(w)
		}
		w.removalTells(s.fault, machine, s.reason, s.words)
		if s.then != nil {
			s.then(w)
		}
	}
	stages[len(stages)-1].end(w)
}

// TestFaults runs a short selection of the catalog. TestAllFaults runs all of it.
func TestFaults(t *testing.T) { runCatalog(t, false) }

// runCatalog takes one cluster through the catalog. Each subtest depends on the earlier ones.
func runCatalog(t *testing.T, complete bool) {
	w := newWorld(t)
	w.complete, w.told = complete, newRecord(t, complete)
	w.declareCluster(declared)
	birth(w)
	w.watchEtcd()
	for _, part := range []struct {
		name string
		run  func(*world)
		long bool
	}{
		{name: "Joining", run: joining, long: true},
		{name: "Twins", run: twins, long: true},
		{name: "Taken", run: taken},
		{name: "Reboot", run: reboots},
		{name: "Worker", run: worker},
		{name: "FailedResets", run: failedResets, long: true},
		{name: "Learner", run: learner, long: true},
		{name: "Gate", run: etcdGate, long: true},
		{name: "Leave", run: leave},
		{name: "LeaveLate", run: leaveLate, long: true},
		{name: "Dead", run: dead, long: true},
		{name: "Kubernetes", run: kubernetesUpgrades, long: true},
		{name: "Upgrade", run: upgrades, long: true},
	} {
		if part.long && !complete {
			continue
		}
		ok := t.Run(part.name, func(t *testing.T) {
			w.t = t
			w.told.t = t
			part.run(w)
			w.checkInvariants()
		})
		if !ok {
			t.FailNow()
		}
	}
	w.t, w.told.t = t, t
}
