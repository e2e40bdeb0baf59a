package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// sampleInterval is the polling interval for machines. A reboot takes several seconds.
const sampleInterval = 250 * time.Millisecond

// A rebootWatch polls machines, their Nodes and the cluster lock during reboots.
type rebootWatch struct {
	probe.Watch

	takeSample func(ctx context.Context) (sample, error)
	// node reports whether a Node is cordoned and empty.
	node func(ctx context.Context, name string) (bool, error)

	// boots holds the initial boot IDs and uids holds the expected lock holders, both by TalosMachine name.
	boots map[string]string
	uids  map[string]types.UID

	order          []reboot
	mu             sync.Mutex
	firstViolation error
}

// A reboot is one observed reboot.
type reboot struct {
	machine string
	// drained is true if the Node was observed cordoned and empty during or just after the reboot.
	drained bool
	started time.Time
	took    time.Duration
}

// A sample is the state observed at one time.
type sample struct {
	at       time.Time
	machines map[string]lab.Machine
	// holder is the holder of the cluster lock. It lists all holders of a shared lock, and is empty if the lock is free.
	holder string
}

// watchReboots starts a rebootWatch. The expected lock holder is the object with the UID by, or each TalosMachine if by is empty.
func (d *Demo) watchReboots(ctx context.Context, names []string, by types.UID) (*rebootWatch, error) {
	kube, err := d.workload(ctx)
	if err != nil {
		return nil, err
	}
	w := &rebootWatch{boots: map[string]string{}, uids: map[string]types.UID{}}
	addresses := map[string]string{}
	for _, name := range names {
		m, err := d.machine(ctx, name)
		if err != nil {
			return nil, err
		}
		seen, err := d.simulatedMachine(ctx, name)
		if err != nil {
			return nil, err
		}
		w.boots[name], w.uids[name], addresses[seen.Address] = seen.BootID, cmp.Or(by, m.GetUID()), name
	}
	w.takeSample = func(ctx context.Context) (sample, error) { return d.sample(ctx, addresses) }
	w.node = func(ctx context.Context, name string) (bool, error) { return isDrained(ctx, kube, name) }
	w.Watch = probe.Again(ctx, sampleInterval, func(ctx context.Context) {
		// Failed samples are skipped. The verdict reports any reboot that was never observed.
		if s, err := w.takeSample(ctx); err == nil {
			w.record(ctx, s)
		}
	})
	return w, nil
}

// sample reads the machines before the lock. This order is safe because a rebooting machine holds the lock until well after it is ready.
func (d *Demo) sample(ctx context.Context, addresses map[string]string) (sample, error) {
	s := sample{at: time.Now(), machines: map[string]lab.Machine{}}
	all, err := d.lab.Fleet.Machines(ctx)
	if err != nil {
		return s, err
	}
	for _, m := range all {
		if name, ok := addresses[m.Address]; ok {
			s.machines[name] = m
		}
	}
	locks := &coordinationv1.LeaseList{}
	err = d.kube.List(ctx, locks, client.InNamespace(namespace), client.MatchingLabels{v1alpha1.LabelCluster: clusterName})
	if err != nil || len(locks.Items) != 1 {
		return s, errors.Join(err, fmt.Errorf("the cluster has %d locks", len(locks.Items)))
	}
	s.holder = probe.Holders(&locks.Items[0])
	return s, nil
}

// record compares a sample with the earlier samples.
func (w *rebootWatch) record(ctx context.Context, s sample) {
	var down []string
	names := slices.Sorted(maps.Keys(s.machines))
	for _, name := range names {
		if m := s.machines[name]; !inService(m) {
			down = append(down, name)
		}
	}
	if len(down) > 1 {
		w.fail(fmt.Errorf("%d machines were down at once: %s", len(down), strings.Join(down, ", ")))
	}
	for _, name := range names {
		if m := s.machines[name]; m.BootID != w.boots[name] || m.Stage != probe.StageRunning {
			w.recordReboot(ctx, s, name)
		}
	}
}

func inService(m lab.Machine) bool { return m.Stage == probe.StageRunning && m.Ready }

// recordReboot checks a machine that is rebooting or has rebooted. The lock must be held until the machine is ready, and the Node must be
// drained before the reboot. A ready machine may already be uncordoned, so its Node is no evidence of a violation.
func (w *rebootWatch) recordReboot(ctx context.Context, s sample, name string) {
	m, i := s.machines[name], w.find(name)
	if i < 0 {
		w.order, i = append(w.order, reboot{machine: name, started: s.at}), len(w.order)
	}
	r := &w.order[i]
	holds := strings.Contains(s.holder, string(w.uids[name]))
	if !inService(m) && !holds {
		w.fail(fmt.Errorf("%s was down in stage %q while the lock was held by %q", name, m.Stage, s.holder))
	}
	if inService(m) && r.took == 0 {
		r.took = s.at.Sub(r.started)
	}
	if r.drained || !holds {
		return
	}
	empty, err := w.node(ctx, m.Hostname)
	if err == nil && !empty && !inService(m) {
		w.fail(fmt.Errorf("%s went down before its Node was cordoned and empty", name))
	}
	r.drained = err == nil && empty
}

func (w *rebootWatch) find(name string) int {
	for i := range w.order {
		if w.order[i].machine == name {
			return i
		}
	}
	return -1
}

func (w *rebootWatch) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.firstViolation == nil {
		w.firstViolation = err
	}
}

// violation returns the first violation observed so far, or nil.
func (w *rebootWatch) violation() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.firstViolation
}

// verdict returns an error unless the given number of machines rebooted without a violation. Stop the watch first.
func (w *rebootWatch) verdict(want int) error {
	if w.firstViolation != nil {
		return w.firstViolation
	}
	if len(w.order) != want {
		return fmt.Errorf("observed %d reboots, want %d", len(w.order), want)
	}
	for _, r := range w.order {
		if !r.drained {
			return errors.New("the Node of " + r.machine + " was never observed cordoned and empty")
		}
	}
	return nil
}
