// Command lab builds what tests and the demo need, and runs what shows, measures and proves the product on a lab.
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
	story "github.com/maesh/provider-ichor/internal/test/lab/demo"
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
	app := kingpin.New("lab", "Runs provider-ichor with everything around it on loopback.")
	build := app.Command("tools", "Build the external binaries that tests and the demo need, once.")
	demo := app.Command("demo", "Show the main job and check each step of it. Run it from the root of the source tree.")
	keep := demo.Flag("keep", "Leave everything running after the demo, until Ctrl-C.").Bool()
	scale := demo.Flag("scale", "Factor that divides the waits of simulated machines.").Default("40").Int()
	short := demo.Flag("short", "Run the short path: bring-up, a rollout, a refused delete, a replacement and teardown.").Bool()
	only := demo.Flag(
		"only",
		"Show this chapter only, besides up and down: "+strings.Join(story.Chapters(), ", ")+". May be repeated.",
	).Enums(
		story.Chapters()...)
	end := app.Command("e2e", "Install the packages on real Crossplane and check what a user of claims sees. Run it from the root of the "+
		"source tree.")
	part := end.Flag("part", "What is told: the whole, short (installed, claimed, one replacement, down), or times (how long the owners "+
		"of claims wait).").
		Default(string(e2e.Whole)).Enum(string(e2e.Whole), string(e2e.MainRoad), string(e2e.Times))
	measure := app.Command("bench", "Measure what the provider costs, and print tables. Run it from the root of the source tree.")
	sizes := measure.Flag("sizes", "Numbers of machines to measure at, separated by commas.").Default("100,1000,5000,10000").String()
	parts := measure.Flag("part", "What is measured: "+strings.Join(bench.Parts(), ", ")+". May be repeated. Default: all.").
		Enums(bench.Parts()...)
	settle := measure.Flag("settle", "How long nothing is measured after the last machine became ready.").Default("2m").Duration()
	window := measure.Flag("window", "How long is measured at each size.").Default("2m").Duration()
	rollout := measure.Flag("rollout", "How long a rollout is watched at most. One over thousands takes an hour.").Default("10m").Duration()
	ask := app.Command("ask", "Ask machines for their versions once a minute, as bench has it done beside the provider.").Hidden()
	campaign := app.Command("soak", "Run random campaigns of requests and faults while a monitor looks on. Run it from the root of the "+
		"source tree.")
	seed := campaign.Flag("seed", "Seed of the first campaign; each further one has the next. 0 is a random one.").Default("0").Uint64()
	minutes := campaign.Flag("minutes", "How long.").Default("10").Int()
	tries := campaign.Flag("tries", "How often a campaign that broke a rule is run again to make it shorter.").Default("8").Int()
	onlyEvents := campaign.Flag("only", "Number of an event to do; may be repeated. Default: all. Later campaigns are left out.").Ints()
	campaignSubnet := campaign.Flag("subnet", "A /24 of loopback for the machines.").Default("127.10.0.0/24").String()
	crashes := app.Command("crashsweep", "Kill the provider right after each of its writes, on real parts, and let another one go on. "+
		"Run it from the root of the source tree.")
	jobs := crashes.Flag(
		"job",
		"What is swept: "+strings.Join(crashsweep.Jobs(), ", ")+". May be repeated. Default: all.",
	).Default(
		crashsweep.Jobs()...).Enums(
		crashsweep.Jobs()...)
	variants := crashes.Flag("variant", "What happens besides the kill: "+strings.Join(crashsweep.Variants(), ", ")+". May be repeated. "+
		"Default: all.").Default(crashsweep.Variants()...).Enums(crashsweep.Variants()...)
	labs := crashes.Flag(
		"labs",
		"How many labs share the writes. Each has a core busy for a third of the time, and needs 2 GiB, or 3 for kubernetes-ca.",
	).Default(
		"1",
	).Int()
	sweepAt := crashes.Flag(
		"subnet",
		"A /24 of loopback for the machines of the first lab; those of the others follow.",
	).Default(
		sweepSubnet,
	).String()
	every := crashes.Flag("every", "Kill after every n-th write only.").Default("1").Int()
	offset := crashes.Flag("offset", "The first write to kill after.").Default("1").Int()
	bound := crashes.Flag(
		"limit",
		"About how long each variant is swept; it leaves out as many writes as it has to. 0 has no end.",
	).Default(
		"0",
	).Duration()
	proof := app.Command("prove", "Run what proves the product, and print one table. Run it from the root of the source tree.")
	depth := proof.Flag("depth", "How far the model check goes: full takes minutes and 4 GiB.").Default("full").Enum("short", "full")
	sweeping := proof.Flag("sweep", "About how long the crash sweep on real parts may take.").Default("6m").Duration()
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
		return runE2E(ctx, e2e.Part(*part))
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
		return sweepAlone(
			ctx,
			crashsweep.Options{Subnet: at, Jobs: *jobs, Variants: *variants, Labs: *labs, Every: *every, Offset: *offset, Limit: *bound},
		)
	case campaign.FullCommand():
		at, err := netip.ParsePrefix(*campaignSubnet)
		if err != nil {
			return fmt.Errorf("cannot read --subnet: %w", err)
		}
		if *minutes < 1 {
			return fmt.Errorf("--minutes=%d is no time to do anything in: at least one", *minutes)
		}
		return runSoak(ctx, soakOptions{seed: *seed, length: time.Duration(*minutes) * time.Minute, tries: *tries, only: *onlyEvents, subnet: at})
	}
	// The main road is not about one API server. The upgrades are: nobody may notice that each of them restarts.
	return runDemo(ctx, lab.Options{Machines: story.Machines, Scale: *scale, SharedAPIServer: *short},
		story.Options{Only: *only, Short: *short, Keep: *keep, Out: os.Stdout})
}

func buildTools(ctx context.Context) error {
	_, err := tools.Ensure(ctx, os.Stderr, tools.All()...)
	return err
}

// demoSubnet is where the examples say that the machines are.
const demoSubnet = "127.10.0.0/24"

// runDemo shows each chapter as soon as the programs are there that it needs. The whole demo ends with real Crossplane, which takes the
// longest to build.
func runDemo(ctx context.Context, o lab.Options, tells story.Options) (err error) {
	o.Subnet = netip.MustParsePrefix(demoSubnet)
	needs := slices.Concat(tools.Lab(), story.Needs(tells))
	whole := tells.IsFull() && !tells.Keep
	if whole {
		needs = append(needs, tools.Crossplane)
	}
	stop, err := tools.Ahead(ctx, os.Stdout, needs...)
	if err != nil {
		return err
	}
	defer stop()
	if err := tellDemo(ctx, o, tells); err != nil || !whole {
		return err
	}
	return runE2E(ctx, e2e.MainRoad)
}

func tellDemo(ctx context.Context, o lab.Options, tells story.Options) (err error) {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find my own directory: %w", err)
	}
	o.Root, o.Bin, o.Logs, o.Out = ".", filepath.Dir(self), filepath.Join(".cache", "demo-logs"), os.Stdout
	l, err := lab.Begin(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	err = story.Run(ctx, l, tells)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if tells.Keep && l.Kubeconfig != "" {
		fmt.Printf("kept until Ctrl-C, with logs in %s; %s", l.Dir, story.Beside(l))
		<-ctx.Done()
	}
	return err
}

// benchScale divides the waits of simulated machines in a bench, as in the demo.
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
		return fmt.Errorf("cannot find my own directory: %w", err)
	}
	o.Link = &bench.Link{}
	l, err := lab.Start(ctx, lab.Options{
		Root: ".", Bin: filepath.Dir(self), Machines: o.Machines(), Subnet: netip.MustParsePrefix(bench.Subnet), Scale: o.Scale,
		SharedAPIServer: true, Light: true, // they would take the CPUs from what is measured
		Poll: bench.Poll, Out: os.Stdout,
		Front: func(to *rest.Config) (*rest.Config, error) { return o.Link.Open(ctx, to) },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	return bench.Run(ctx, l, o)
}
