package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
)

// isControlPlane tells a control plane by the name of its simulated machine.
func (b *bench) isControlPlane(machine string) bool { return b.planes[machine] != "" }

// report prints what was measured.
func (b *bench) report() error {
	w := tabwriter.NewWriter(b.o.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(b.o.Out, "\n%s\n", b.heading())
	if len(b.samples) > 0 {
		for _, print := range []func(io.Writer){b.printRest, b.printCalls, b.printChange, b.printCommand} {
			print(w)
			if err := w.Flush(); err != nil {
				return err
			}
		}
	}
	for _, r := range b.removals {
		fmt.Fprintf(b.o.Out, "\nRemoval of a %s: %s from the delete until the finalizer is removed\n",
			r.what, r.total.Round(100*time.Millisecond))
		for _, s := range r.steps {
			fmt.Fprintf(w, "%s\t%s\t  %s\n", s.took.Round(100*time.Millisecond), s.name, bar(s.took, r.total))
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if b.upgrade != nil {
		b.printUpgrade()
	}
	if b.bringUp != nil {
		b.bringUp.print(b.o.Out)
	}
	if b.throttled != nil {
		b.throttled.print(b.o.Out)
	}
	if b.slow != nil {
		b.slow.print(b.o.Out)
	}
	for _, r := range b.replicas {
		r.print(b.o.Out)
	}
	if b.rollout == nil {
		return nil
	}
	b.rollout.print(b.o.Out, w)
	return w.Flush()
}

// printRest prints what the provider costs while nothing happens, and what each machine more does. The yardstick stands beside it.
func (b *bench) printRest(w io.Writer) {
	fmt.Fprintln(w, "\nIdle, per minute; the baseline is a provider that only queries the version of each machine once a minute:")
	fmt.Fprintln(w, "machines\tRSS MiB\tCPU s\tcalls\tKiB\tconnections\tobject reads\twrites\tchanges\tevents\t\tbaseline RSS "+
		"MiB\tCPU s\t")
	for _, s := range b.samples {
		fmt.Fprintf(w, "%d\t%d\t%.2f\t%.0f\t%.0f\t%d\t%.0f\t%.0f\t%.1f\t%.1f\t\t%d\t%.2f\t\n", s.machines, s.resident>>20, s.perMinute(s.cpu),
			s.perMinute(s.calls()), s.perMinute(float64(s.bytes)/1024), s.connections, s.perMinute(s.reads), s.perMinute(s.writes),
			s.perMinute(float64(s.changes)), s.perMinute(s.events), s.yardstick.resident>>20, s.yardstick.cpu)
	}
	for i := 1; i < len(b.samples); i++ {
		a, c := b.samples[i-1], b.samples[i]
		each := func(of func(sample) float64) float64 { return (of(c) - of(a)) / float64(c.machines-a.machines) }
		fmt.Fprintf(w, "each of %d more\t%.0f KiB\t%.5f\t%.2f\t%.1f\t%.1f\t%.2f\t%.2f\t%.2f\t%.2f\t\t%.0f KiB\t%.5f\t\n", c.machines-a.machines,
			each(func(s sample) float64 { return float64(s.resident) / 1024 }), each(func(s sample) float64 { return s.perMinute(s.cpu) }),
			each(func(s sample) float64 { return s.perMinute(s.calls()) }),
			each(func(s sample) float64 { return s.perMinute(float64(s.bytes) / 1024) }),
			each(func(s sample) float64 { return float64(s.connections) }), each(func(s sample) float64 { return s.perMinute(s.reads) }),
			each(func(s sample) float64 { return s.perMinute(s.writes) }),
			each(func(s sample) float64 { return s.perMinute(float64(s.changes)) }),
			each(func(s sample) float64 { return s.perMinute(s.events) }),
			each(func(s sample) float64 { return float64(s.yardstick.resident) / 1024 }), each(func(s sample) float64 { return s.yardstick.cpu }))
	}
}

func (b *bench) printCalls(w io.Writer) {
	fmt.Fprintln(w, "\nTalos API calls (the cluster state is read once per cluster, not per machine):")
	fmt.Fprintln(w, "machines\tper worker reconcile\tper control plane reconcile\tcluster reads per minute\tconnections per "+
		"machine\tmutating\t")
	for _, s := range b.samples {
		fmt.Fprintf(w, "%d\t%s\t%s\t%.1f\t%d\t%d\t\n", s.machines, ratio(s.rpcs.workers, s.rpcs.workerPasses),
			ratio(s.rpcs.controlPlanes, s.rpcs.controlPlanePasses), s.perMinute(float64(s.rpcs.overviews)/controlPlanes), s.rpcs.connections,
			s.rpcs.mutating)
	}
}

// printChange prints how soon the provider notices what happens.
func (b *bench) printChange(w io.Writer) {
	fmt.Fprintln(w, "\nLatency:")
	fmt.Fprintln(w, "machines\tcreate one object\tdetect change p50\tp99\tmissed\tdelete to first step\trestart to all observed\t"+
		"power loss to cause\treturn to Ready\t")
	for _, s := range b.samples {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%d of %d\t%s\t%s\t%s\t%s\t\n", s.machines, short(s.declaring), short(s.seen.p50), short(s.seen.p99),
			s.seen.missed, s.seen.changes, short(s.act), short(s.restart), short(s.powerLoss.cause), short(s.powerLoss.ready))
	}
}

func (b *bench) printCommand(w io.Writer) {
	fmt.Fprintln(w, "\nichorctl:")
	fmt.Fprintln(w, "machines\tto first request\tto status output\t")
	for _, s := range b.samples {
		fmt.Fprintf(w, "%d\t%s\t%s\t\n", s.machines, short(s.first), short(s.status))
	}
}

// short writes a time with as much of it as matters.
func short(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(100 * time.Millisecond).String()
}

func (s sample) calls() float64 { return float64(s.rpcs.controlPlanes + s.rpcs.workers) }

func (s sample) perMinute(n float64) float64 { return n / s.window.Minutes() }

// ratio of two counts, or a dash if there is none.
func ratio(n, of int) string {
	if of == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", float64(n)/float64(of))
}

const barLength = 40

// bar draws a part of a whole.
func bar(part, whole time.Duration) string {
	return strings.Repeat("#", int(part*barLength/max(whole, 1)))
}
