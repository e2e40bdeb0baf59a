package bench

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// report prints the results of the fleet.
func (f *fleet) report() error {
	fmt.Fprintf(f.o.Out, "\n%s; clusters of %d control planes and %d workers, with a fake etcd and Kubernetes API\n",
		f.host(), controlPlanes, workersPerCluster)
	w := tabwriter.NewWriter(f.o.Out, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, print := range []func(io.Writer){f.printIdle, f.printLatencies} {
		print(w)
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) printIdle(w io.Writer) {
	fmt.Fprintln(w, "\nIdle, per minute:")
	fmt.Fprintln(w, "clusters\tRSS MiB\tbaseline\tratio\tCPU s\tbaseline\tratio\tTalos calls\tobject reads\twrites\tmutating calls\t")
	for _, s := range f.results {
		cpu := s.perMinute(s.cpu)
		fmt.Fprintf(w, "%d\t%d\t%d\t%s\t%.2f\t%.2f\t%.2f\t%.0f\t%.0f\t%.0f\t%d\t\n", s.clusters,
			s.resident>>20, s.yardstick.resident>>20, ratio(s.resident, s.yardstick.resident), cpu, s.yardstick.cpu, cpu/s.yardstick.cpu,
			s.perMinute(s.calls()), s.perMinute(s.reads), s.perMinute(s.writes), s.rpcs.mutating)
	}
	for i := 1; i < len(f.results); i++ {
		a, b := f.results[i-1], f.results[i]
		more := b.clusters - a.clusters
		fmt.Fprintf(w, "each of %d more\t%d KiB\t%d KiB\t\t%.4f\t%.4f\t\t\t\t\t\t\n", more,
			(b.resident-a.resident)/more>>10, (b.yardstick.resident-a.yardstick.resident)/more>>10,
			(b.perMinute(b.cpu)-a.perMinute(a.cpu))/float64(more), (b.yardstick.cpu-a.yardstick.cpu)/float64(more))
	}
}

func (f *fleet) printLatencies(w io.Writer) {
	fmt.Fprintln(w, "\nLatency; the last two columns are the longest times in other clusters during an outage:")
	fmt.Fprintln(w, "clusters\tetcd failure p50\tp99\trestart\tichorctl status\tunreachable clusters\tdelete to first step\tetcd failure\t")
	for _, s := range f.results {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%d\t%s\t%s\t\n", s.clusters, short(s.etcdFailure.percentile(50)),
			short(s.etcdFailure.percentile(99)), short(s.restart), short(s.status), s.outage.unreachable,
			short(s.outage.firstStep.percentile(100)), short(s.outage.etcdFailure.percentile(100)))
	}
}
