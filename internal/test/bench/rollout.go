package bench

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// together is how many workers may be changed at the same time, and togetherOfMany the same from many workers on.
	together       = "10%"
	togetherOfMany = "2%"
	many           = 500
)

// A rollout is what it cost to bring a changed declaration to all workers, each of which has one turn.
type rollout struct {
	// workers there are, and how many of them had their turn, with so many of them at a time.
	workers, changed int
	together         string
	took             time.Duration
	// calls that reached machines, those of them that changed one, and how often the control planes were asked for the whole cluster.
	calls, mutating, overviews int
	// verbs of requests to the management API: see there.
	verbs map[string]float64
	cpu   float64
	// resident is the most memory that was seen, in bytes.
	resident int
}

// measureRollout changes a declaration that all workers share, which none has to reboot for.
func (b *bench) measureRollout(ctx context.Context) error {
	before, _, err := b.mark(ctx)
	if err != nil {
		return err
	}
	if before.seq, err = b.lab.Fleet.LastCall(ctx); err != nil {
		return err
	}
	r := &rollout{workers: len(b.workers), together: together}
	if r.workers >= many {
		r.together = togetherOfMany
	}
	b.rollout = r
	generation, err := b.edit(ctx, func(p *v1alpha1.TalosClusterParameters) {
		limit := intstr.FromString(r.together)
		p.Rollout.MaxUnavailable = &limit
		p.ConfigPatches = append(p.ConfigPatches, v1alpha1.ClusterConfigPatch{
			Scope:  v1alpha1.PatchScopeWorker,
			Inline: `machine: {sysctls: {vm.swappiness: "1"}}`,
		})
	})
	if err != nil {
		return err
	}
	b.progressf("rolling out a configuration change to %d workers, %s at a time", r.workers, r.together)
	err = b.await(ctx, b.o.Rollout, func(ctx context.Context) error { return b.follow(ctx, r, &before.seq, generation) })
	if err != nil {
		b.progressf("the rollout is incomplete: %v", err)
	}
	after, _, err := b.mark(ctx)
	if err != nil {
		return err
	}
	r.took, r.cpu, r.verbs = after.at.Sub(before.at), after.cpu-before.cpu, after.verbs
	for verb, n := range before.verbs {
		r.verbs[verb] -= n
	}
	return nil
}

// edit the cluster, and return the generation that it has then.
func (b *bench) edit(ctx context.Context, change func(*v1alpha1.TalosClusterParameters)) (int64, error) {
	c := &v1alpha1.TalosCluster{}
	if err := b.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c); err != nil {
		return 0, fmt.Errorf("cannot get the cluster: %w", err)
	}
	was := c.DeepCopy()
	change(&c.Spec.ForProvider)
	if err := b.kube.Patch(ctx, c, client.MergeFrom(was)); err != nil {
		return 0, fmt.Errorf("cannot patch the TalosCluster: %w", err)
	}
	return c.GetGeneration(), nil
}

// follow adds what has happened since the last look, and returns an error until all workers have what is declared. Calls are counted
// on the way: the machines remember only so many.
func (b *bench) follow(ctx context.Context, r *rollout, seq *uint64, generation int64) error {
	calls, err := b.lab.Fleet.RPCs(ctx, *seq)
	if err != nil {
		return err
	}
	if len(calls) > 0 {
		*seq = calls[len(calls)-1].Seq
	}
	n := count(calls, b.isControlPlane)
	r.calls, r.mutating, r.overviews = r.calls+n.controlPlanes+n.workers, r.mutating+n.mutating, r.overviews+n.overviews
	st, err := b.process()
	if err != nil {
		return err
	}
	r.resident = max(r.resident, st.ResidentMemory())

	before := r.changed
	r.changed = 0
	for _, is := range b.eyes.seen() {
		if is.worker && is.generation >= generation {
			r.changed++
		}
	}
	if 10*r.changed/r.workers > 10*before/r.workers {
		b.progressf("%d workers are updated", r.changed)
	}
	if r.changed < r.workers {
		return fmt.Errorf("%d of %d workers are updated", r.changed, r.workers)
	}
	return nil
}

// verbs counts the requests to the management API for what the provider works with, by anybody: its own kinds, locks, Secrets and Events.
// Lists are of TalosMachines only. Each is a look at all machines there are that no cache has answered.
func verbs(f *dto.MetricFamily) map[string]float64 {
	out := map[string]float64{}
	for _, m := range f.GetMetric() {
		is := map[string]string{}
		for _, l := range m.GetLabel() {
			is[l.GetName()] = l.GetValue()
		}
		verb, ours := is["verb"], is["group"] == v1alpha1.Group
		if ours || slices.Contains([]string{"leases", "secrets", "events"}, is["resource"]) {
			if verb != "WATCH" && (verb != "LIST" || is["resource"] == "talosmachines") {
				out[verb] += m.GetCounter().GetValue()
			}
		}
	}
	return out
}

func (r *rollout) print(out, table io.Writer) {
	fmt.Fprintf(out, "\nA configuration change reached %d of %d workers, %s at a time, in %s, with at most %d MiB resident:\n",
		r.changed, r.workers, r.together, r.took.Round(time.Second), r.resident>>20)
	fmt.Fprintln(table, "total\tper updated worker\t")
	line := func(n float64, what string) {
		fmt.Fprintf(table, "%.0f\t%.2f\t  %s\n", n, n/float64(max(r.changed, 1)), what)
	}
	line(float64(r.overviews)/controlPlanes, "cluster state reads from the control planes")
	line(r.verbs["LIST"], "uncached LIST requests for all TalosMachines")
	for _, verb := range slices.Sorted(maps.Keys(r.verbs)) {
		if verb != "LIST" && r.verbs[verb] > 0 {
			line(r.verbs[verb], verb+" to the management API")
		}
	}
	line(float64(r.calls), "Talos API calls")
	line(float64(r.mutating), "mutating Talos API calls")
	line(r.cpu, "seconds of CPU")
}
