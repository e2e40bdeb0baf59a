package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/test/bench"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

func addBench(app *kingpin.Application, bin string) command {
	c := app.Command("bench", "Measure the provider's resource usage and latency, and print tables.")
	o := bench.Options{Scale: scale, Out: os.Stdout}
	sizes := c.Flag("sizes", "Comma-separated numbers of machines to measure.").Default("100,1000,5000,10000").String()
	c.Flag("part", "Benchmark to run: "+strings.Join(bench.Parts(), ", ")+". May be repeated. Default: all.").
		EnumsVar(&o.Parts, bench.Parts()...)
	c.Flag("settle", "Delay between the last machine becoming ready and the start of the measurement.").Default("2m").DurationVar(&o.Settle)
	c.Flag("window", "Duration of the measurement at each size.").Default("2m").DurationVar(&o.Window)
	c.Flag("rollout", "Maximum time to observe a rollout. A rollout to thousands of machines takes an hour.").
		Default("10m").DurationVar(&o.Rollout)
	return command{clause: c, timeout: after(8 * time.Hour), run: func(ctx context.Context) error { return runBench(ctx, bin, *sizes, o) }}
}

func addAsk(app *kingpin.Application, _ string) command {
	c := app.Command("ask", "Query the version of each machine once a minute. The benchmark uses this as its baseline.").Hidden()
	return command{clause: c, run: func(ctx context.Context) error { return bench.Ask(ctx, os.Stdin, os.Stdout) }, isBaseline: true}
}

func runBench(ctx context.Context, bin, sizes string, o bench.Options) (err error) {
	for text := range strings.SplitSeq(sizes, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("cannot read --sizes: %q is not a number", text)
		}
		o.Sizes = append(o.Sizes, n)
	}
	if err := o.Check(); err != nil {
		return err
	}
	o.Link = &bench.Link{}
	l, err := lab.Start(ctx, lab.Options{
		Root: ".", Bin: bin, Machines: o.Machines(), Subnet: netip.MustParsePrefix(bench.Subnet), Scale: o.Scale,
		SharedAPIServer: true, Light: true, // A full simulation would take CPU time from the provider.
		Poll: bench.Poll, Out: os.Stdout,
		Front: func(to *rest.Config) (*rest.Config, error) { return o.Link.Open(ctx, to) },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	return bench.Run(ctx, l, o)
}
