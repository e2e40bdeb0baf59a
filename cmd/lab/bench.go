package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/bench"
)

func addBench(app *kingpin.Application, bin string) command {
	c := app.Command("bench", "Measure the provider's resource usage and latency, and print tables.")
	o := bench.Options{Scale: scale, Bin: bin, Out: os.Stdout}
	sizes := c.Flag("sizes", "Comma-separated numbers of machines to measure.").Default("100,1000,5000").String()
	clusters := c.Flag("clusters", "Comma-separated numbers of clusters for the part fleet.").Default("10,100,500").String()
	c.Flag("part", "Benchmark to run: "+strings.Join(bench.Parts(), ", ")+". May be repeated. Default: all.").
		EnumsVar(&o.Parts, bench.Parts()...)
	c.Flag("settle", "Delay between the last machine becoming ready and the start of the measurement.").Default("2m").DurationVar(&o.Settle)
	c.Flag("window", "Duration of the measurement at each size.").Default("2m").DurationVar(&o.Window)
	c.Flag("rollout", "Maximum time to observe a rollout. A rollout to thousands of machines takes an hour.").
		Default("10m").DurationVar(&o.Rollout)
	return command{clause: c, timeout: after(8 * time.Hour), run: func(ctx context.Context) (err error) {
		if o.Sizes, err = parseNumbers("--sizes", *sizes); err != nil {
			return err
		}
		if o.Clusters, err = parseNumbers("--clusters", *clusters); err != nil {
			return err
		}
		return bench.Run(ctx, o)
	}}
}

func addAsk(app *kingpin.Application, _ string) command {
	c := app.Command("ask", "Query the version of each machine once a minute. The benchmark uses this as its baseline.").Hidden()
	return command{clause: c, run: func(ctx context.Context) error { return bench.Ask(ctx, os.Stdin, os.Stdout) }, isBaseline: true}
}

func parseNumbers(flag, list string) ([]int, error) {
	var all []int
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %q is not a number", flag, text)
		}
		all = append(all, n)
	}
	return all, nil
}
