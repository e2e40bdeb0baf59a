// Command lab builds the external programs for the tests and the demo. It also runs the demo, the benchmarks and the long test suites.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/test/bench"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crashsweep"
	"github.com/maesh/provider-ichor/internal/test/lab/demo"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
	"github.com/maesh/provider-ichor/internal/test/lab/prove"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	app := kingpin.New("lab", "Run provider-ichor with a management cluster and simulated machines on loopback addresses.")
	build := app.Command("tools", "Build and cache the external programs for the tests and the demo.")
	demoCmd := app.Command("demo", "Run the cluster lifecycle demo and verify each step. Run it from the root of the source tree.")
	keep := demoCmd.Flag("keep", "Leave everything running after the demo, until Ctrl-C.").Bool()
	scale := demoCmd.Flag("scale", "Speed-up factor of the simulated machines.").Default("40").Int()
	short := demoCmd.Flag("short", "Run the short path: bring-up, a rollout, a refused delete, a replacement and teardown.").Bool()
	only := demoCmd.Flag(
		"only",
		"Run only this chapter, in addition to bring-up and teardown: "+strings.Join(demo.Chapters(), ", ")+". May be repeated.",
	).Enums(
		demo.Chapters()...)
	end := app.Command("e2e", "Install the packages on real Crossplane and test the claim API. Run it from the root of the source "+
		"tree.")
	part := end.Flag("part", "Part to run: whole, short (install, claim, one replacement, teardown), times (claim latency), "+
		"class (machines on demand), platform (examples/platform), recovery (replace a failed control plane), "+
		"or practice (install, then keep the lab running).").
		Default(string(e2e.Whole)).
		Enum(string(e2e.Whole), string(e2e.Short), string(e2e.Times), string(e2e.Class), string(e2e.Platform), string(e2e.Recovery),
			string(e2e.Practice))
	skip := end.Flag("skip", "Step of the class part to omit: "+strings.Join(e2e.SkippableSteps(), ", ")+". May be repeated.").
		Enums(e2e.SkippableSteps()...)
	measure := app.Command("bench", "Measure the provider's resource usage and latency, and print tables. Run it from the root of "+
		"the source tree.")
	sizes := measure.Flag("sizes", "Comma-separated numbers of machines to measure.").Default("100,1000,5000,10000").String()
	parts := measure.Flag("part", "Benchmark to run: "+strings.Join(bench.Parts(), ", ")+". May be repeated. Default: all.").
		Enums(bench.Parts()...)
	settle := measure.Flag("settle", "Delay between the last machine becoming ready and the start of the measurement.").
		Default("2m").Duration()
	window := measure.Flag("window", "Duration of the measurement at each size.").Default("2m").Duration()
	rollout := measure.Flag("rollout", "Maximum time to observe a rollout. A rollout to thousands of machines takes an hour.").
		Default("10m").Duration()
	ask := app.Command("ask", "Query the version of each machine once a minute. The benchmark uses this as its baseline.").Hidden()
	campaign := app.Command("soak", "Run random campaigns of requests and faults, and monitor the invariants. Run it from the root "+
		"of the source tree.")
	seed := campaign.Flag("seed", "Seed of the first campaign. Each later campaign uses the next seed. 0 selects a random seed.").
		Default("0").Uint64()
	minutes := campaign.Flag("minutes", "Total duration in minutes.").Default("10").Int()
	tries := campaign.Flag("tries", "Maximum number of reruns used to shrink a campaign that violated a rule.").Default("8").Int()
	onlyEvents := campaign.Flag("only", "Number of an event to run. May be repeated. If set, only the first campaign runs. Default: "+
		"all.").Ints()
	campaignSubnet := campaign.Flag("subnet", "Loopback /24 subnet for the machines.").Default("127.10.0.0/24").String()
	crashes := app.Command("crashsweep", "Kill the provider process after each of its writes, and check that a new process completes "+
		"the job. Run it from the root of the source tree.")
	jobs := crashes.Flag(
		"job",
		"Job to sweep: "+strings.Join(crashsweep.Jobs(), ", ")+". May be repeated. Default: all.",
	).Default(
		crashsweep.Jobs()...).Enums(
		crashsweep.Jobs()...)
	variants := crashes.Flag("variant", "Additional fault to combine with the kill: "+strings.Join(crashsweep.Variants(), ", ")+". "+
		"May be repeated. Default: all.").Default(crashsweep.Variants()...).Enums(crashsweep.Variants()...)
	labs := crashes.Flag(
		"labs",
		"Number of labs that share the crash points. Each uses about a third of a core and 2 GiB of memory, or 3 GiB for kubernetes-ca.",
	).Default(
		"1",
	).Int()
	sweepAt := crashes.Flag(
		"subnet",
		"Loopback /24 subnet for the machines of the first lab. The other labs use the following subnets.",
	).Default(
		sweepSubnet,
	).String()
	every := crashes.Flag("every", "Kill the provider only after every n-th write.").Default("1").Int()
	offset := crashes.Flag("offset", "Number of the first write after which the provider is killed.").Default("1").Int()
	bound := crashes.Flag(
		"limit",
		"Approximate time limit for each variant. Writes are skipped to meet it. 0 means no limit.",
	).Default(
		"0",
	).Duration()
	proof := app.Command("prove", "Run the model check, crash sweeps, fault suite and race tests, and print a summary. Run it from "+
		"the root of the source tree.")
	depth := proof.Flag("depth", "Depth of the model check. A full check takes several minutes and 4 GiB of memory.").
		Default("full").Enum("short", "full")
	sweeping := proof.Flag("sweep", "Approximate time limit for the crash sweep with real processes.").Default("6m").Duration()
	talos := newTalosCommand(app)
	flags.NameFlags(app)
	command, err := app.Parse(args)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	switch command {
	case build.FullCommand():
		return buildTools(ctx)
	case end.FullCommand():
		return runE2E(ctx, e2e.Part(*part), *skip...)
	case talos.FullCommand():
		return talos.run(ctx, args)
	case measure.FullCommand():
		return runBench(ctx, *sizes, bench.Options{
			Parts: *parts, Settle: *settle, Window: *window, Rollout: *rollout, Scale: benchScale, Out: os.Stdout,
		})
	case ask.FullCommand():
		return bench.Ask(ctx, os.Stdin, os.Stdout)
	case proof.FullCommand():
		return prove.Run(
			ctx,
			prove.Options{Root: ".", Depth: *depth, Out: os.Stdout, Sweep: func(ctx context.Context) (crashsweep.Report, error) {
				return runCrashSweep(
					ctx,
					crashsweep.Options{
						Subnet:   netip.MustParsePrefix(sweepSubnet),
						Jobs:     crashsweep.Short(),
						Variants: []string{crashsweep.Plain},
						Labs:     sweepLabs,
						Limit:    *sweeping,
					},
				)
			}},
		)
	case crashes.FullCommand():
		at, err := netip.ParsePrefix(*sweepAt)
		if err != nil {
			return fmt.Errorf("cannot read --subnet: %w", err)
		}
		return runCrashSweepCommand(
			ctx,
			crashsweep.Options{Subnet: at, Jobs: *jobs, Variants: *variants, Labs: *labs, Every: *every, Offset: *offset, Limit: *bound},
		)
	case campaign.FullCommand():
		at, err := netip.ParsePrefix(*campaignSubnet)
		if err != nil {
			return fmt.Errorf("cannot read --subnet: %w", err)
		}
		if *minutes < 1 {
			return fmt.Errorf("--minutes is %d, it must be at least 1", *minutes)
		}
		return runSoak(ctx, soakOptions{seed: *seed, length: time.Duration(*minutes) * time.Minute, tries: *tries, only: *onlyEvents, subnet: at})
	}
	// The short path does not depend on individual API servers. The upgrades do: they check that clients are unaffected by each restart.
	return runDemo(ctx, lab.Options{Machines: demo.Machines, Scale: *scale, SharedAPIServer: *short},
		demo.Options{Only: *only, Short: *short, Keep: *keep, Out: os.Stdout})
}

func buildTools(ctx context.Context) error {
	_, err := tools.Ensure(ctx, os.Stderr, tools.All()...)
	return err
}

// demoSubnet contains the machine addresses that the examples use.
const demoSubnet = "127.10.0.0/24"

// runDemo runs each chapter as soon as its programs are built. The full demo ends with real Crossplane, which takes the longest to build.
func runDemo(ctx context.Context, o lab.Options, options demo.Options) (err error) {
	o.Subnet = netip.MustParsePrefix(demoSubnet)
	needs := slices.Concat(tools.Lab(), demo.Needs(options))
	whole := options.IsFull() && !options.Keep
	if whole {
		needs = append(needs, tools.Crossplane)
	}
	stop, err := tools.Ahead(ctx, os.Stdout, needs...)
	if err != nil {
		return err
	}
	defer stop()
	if err := runDemoChapters(ctx, o, options); err != nil || !whole {
		return err
	}
	return runE2E(ctx, e2e.Short)
}

func runDemoChapters(ctx context.Context, o lab.Options, options demo.Options) (err error) {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the lab binary: %w", err)
	}
	o.Root, o.Bin, o.Logs, o.Out = ".", filepath.Dir(self), filepath.Join(".cache", "demo-logs"), os.Stdout
	l, err := lab.StartMachines(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	err = demo.Run(ctx, l, options)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if options.Keep && l.Kubeconfig != "" {
		fmt.Printf("the lab keeps running until Ctrl-C, with logs in %s; %s", l.Dir, demo.InspectCommands(l))
		<-ctx.Done()
	}
	return err
}

// benchScale is the speed-up factor of the simulated machines in a benchmark. The demo uses the same factor.
const benchScale = 40

func runBench(ctx context.Context, sizes string, o bench.Options) (err error) {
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
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the lab binary: %w", err)
	}
	o.Link = &bench.Link{}
	l, err := lab.Start(ctx, lab.Options{
		Root: ".", Bin: filepath.Dir(self), Machines: o.Machines(), Subnet: netip.MustParsePrefix(bench.Subnet), Scale: o.Scale,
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
