package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/procfs"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// A sample is what the provider cost in one window, at rest.
type sample struct {
	machines int
	window   time.Duration
	// resident memory at the end, in bytes, and CPU time used, in seconds.
	resident int
	cpu      float64
	// reads and writes of objects of the provider's own group at the management API, by anybody; events are writes of
	// Events. A write that changes nothing is answered and not stored: changes are those that were.
	reads, writes, events float64
	changes               int
	rpcs                  rpcs
	// connections to machines that are open at the end, and how many bytes went over them, in both directions.
	connections, bytes int
	// declaring is how long it took to declare each machine more.
	declaring time.Duration
	// seen is how long changes behind the provider's back go unseen, and act how long a delete meanwhile takes to have an effect.
	seen      seen
	act       time.Duration
	powerLoss powerLoss
	// restart is how long a provider that was killed takes to have asked every machine again.
	restart   time.Duration
	yardstick yardstick
	// first is how long ichorctl takes until its first request, and status until it has shown everything.
	first, status time.Duration
}

// rpcs are the calls that reached machines.
type rpcs struct {
	controlPlanes, workers int // calls
	mutating               int
	// passes are those in which the configuration of a machine was read: each Observe does it once.
	controlPlanePasses, workerPasses int
	// overviews is how often a control plane was asked for the members of etcd, which only surveys of the cluster do.
	overviews int
	// connections is the largest number of connections that one machine saw.
	connections int
}

// A mark is where counters stood.
type mark struct {
	at                    time.Time
	seq                   uint64
	cpu                   float64
	reads, writes, events float64
	verbs                 map[string]float64
}

// measure one window.
func (b *bench) measure(ctx context.Context, n int) (sample, error) {
	before, _, err := b.mark(ctx)
	if err != nil {
		return sample{}, err
	}
	was, err := b.lab.Fleet.Traffic(ctx)
	if err != nil {
		return sample{}, err
	}
	changes, err := b.countChanges(ctx)
	if err != nil {
		return sample{}, err
	}
	after, resident, err := b.mark(ctx)
	if err != nil {
		return sample{}, err
	}
	is, err := b.lab.Fleet.Traffic(ctx)
	if err != nil {
		return sample{}, err
	}
	calls, err := b.lab.Fleet.RPCs(ctx, was.Calls)
	if err != nil {
		return sample{}, err
	}
	return sample{
		machines: n, window: after.at.Sub(before.at), resident: resident, cpu: after.cpu - before.cpu,
		reads: after.reads - before.reads, writes: after.writes - before.writes, events: after.events - before.events,
		changes: changes, rpcs: count(calls, b.isControlPlane),
		connections: is.Connections, bytes: is.Received + is.Sent - was.Received - was.Sent,
	}, nil
}

// countChanges waits one window and counts how often an object of the provider was changed in it.
func (b *bench) countChanges(ctx context.Context) (int, error) {
	watcher, err := client.NewWithWatch(b.lab.Config(), client.Options{Scheme: b.kube.Scheme()})
	if err != nil {
		return 0, fmt.Errorf("cannot create a client: %w", err)
	}
	changes := 0
	var watches []watch.Interface
	for _, l := range []client.ObjectList{&v1alpha1.TalosMachineList{}, &v1alpha1.TalosClusterList{}} {
		// A watch from nowhere begins with what is there: it must begin with what comes.
		if err := watcher.List(ctx, l); err != nil {
			return 0, fmt.Errorf("cannot list objects: %w", err)
		}
		w, err := watcher.Watch(ctx, l, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: l.GetResourceVersion()}})
		if err != nil {
			return 0, fmt.Errorf("cannot watch objects: %w", err)
		}
		defer w.Stop()
		watches = append(watches, w)
	}
	end := time.NewTimer(b.o.Window)
	defer end.Stop()
	for {
		select {
		case e, open := <-watches[0].ResultChan():
			if !open {
				return 0, errors.New("the TalosMachine watch closed unexpectedly")
			}
			changes += one(e.Type == watch.Modified)
		case e, open := <-watches[1].ResultChan():
			if !open {
				return 0, errors.New("the TalosCluster watch closed unexpectedly")
			}
			changes += one(e.Type == watch.Modified)
		case <-end.C:
			return changes, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// process is what the operating system says of the provider.
func (b *bench) process() (procfs.ProcStat, error) {
	p, err := procfs.NewProc(b.lab.ProviderPID())
	if err != nil {
		return procfs.ProcStat{}, fmt.Errorf("cannot read the process statistics of the provider: %w", err)
	}
	st, err := p.Stat()
	if err != nil {
		return procfs.ProcStat{}, fmt.Errorf("cannot read the process statistics of the provider: %w", err)
	}
	return st, nil
}

func (b *bench) mark(ctx context.Context) (mark, int, error) {
	st, err := b.process()
	if err != nil {
		return mark{}, 0, err
	}
	m := mark{at: time.Now(), cpu: st.CPUTime()}
	families, err := b.metrics(ctx)
	if err != nil {
		return mark{}, 0, err
	}
	m.reads, m.writes, m.events = requests(families["apiserver_request_total"])
	m.verbs = verbs(families["apiserver_request_total"])
	return m, st.ResidentMemory(), nil
}

// metrics are those of the management cluster's API server.
func (b *bench) metrics(ctx context.Context) (map[string]*dto.MetricFamily, error) {
	text, err := b.rest.Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the metrics of the management cluster: %w", err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("cannot read the metrics of the management cluster: %w", err)
	}
	return families, nil
}

// requests counts what was asked of the management API: of the provider's own group, and of Events.
func requests(f *dto.MetricFamily) (reads, writes, events float64) {
	for _, m := range f.GetMetric() {
		is := map[string]string{}
		for _, l := range m.GetLabel() {
			is[l.GetName()] = l.GetValue()
		}
		n := m.GetCounter().GetValue()
		write := false
		switch is["verb"] {
		case "POST", "PUT", "PATCH", "APPLY", "DELETE", "DELETECOLLECTION":
			write = true
		}
		switch {
		case write && is["group"] == v1alpha1.Group:
			writes += n
		case write && is["resource"] == "events":
			events += n
		case is["group"] == v1alpha1.Group && is["verb"] != "WATCH":
			reads += n
		}
	}
	return reads, writes, events
}

// count the calls of a window.
func count(calls []lab.RPC, isControlPlane func(machine string) bool) rpcs {
	var r rpcs
	peers := map[string]map[string]bool{}
	for _, c := range calls {
		config := strings.Contains(c.Detail, "MachineConfig")
		if isControlPlane(c.Machine) {
			r.controlPlanes++
			r.controlPlanePasses += one(config)
			r.overviews += one(strings.HasSuffix(c.Method, "/EtcdMemberList"))
		} else {
			r.workers++
			r.workerPasses += one(config)
		}
		r.mutating += one(c.Mutating)
		if peers[c.Machine] == nil {
			peers[c.Machine] = map[string]bool{}
		}
		peers[c.Machine][c.Peer] = true
		r.connections = max(r.connections, len(peers[c.Machine]))
	}
	return r
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}
