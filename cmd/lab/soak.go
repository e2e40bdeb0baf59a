package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
)

// campaignLength is the maximum duration of one campaign. A longer run consists of several campaigns, each with a new cluster and seed.
const campaignLength = 10 * time.Minute

// soakOptions holds the flags of "lab soak".
type soakOptions struct {
	bin    string
	seed   uint64
	length time.Duration
	tries  int
	// only lists the numbers of the events to run in the first campaign. If it is empty, all events run.
	only   []int
	subnet netip.Prefix
}

func addSoak(app *kingpin.Application, bin string) command {
	c := app.Command("soak", "Run random campaigns of requests and faults, and monitor the invariants.")
	o := soakOptions{bin: bin}
	c.Flag("seed", "Seed of the first campaign. Each later campaign uses the next seed. 0 selects a random seed.").Uint64Var(&o.seed)
	minutes := c.Flag("minutes", "Total duration in minutes.").Default("10").Int()
	c.Flag("tries", "Maximum number of reruns used to shrink a campaign that violated a rule.").Default("8").IntVar(&o.tries)
	c.Flag("only", "Number of an event to run. May be repeated. If set, only the first campaign runs. Default: all.").IntsVar(&o.only)
	topology := c.Flag("topology", "Edit and revert a topology on real Crossplane instead, with one seed for every four minutes.").Bool()
	subnet := c.Flag("subnet", "Loopback /24 subnet for the machines.").Default(exampleSubnet).String()
	timeout := func() time.Duration {
		return time.Duration(*minutes)*time.Minute + time.Duration(o.tries)*campaignLength + defaultTimeout
	}
	return command{clause: c, timeout: timeout, run: func(ctx context.Context) (err error) {
		if o.subnet, err = netip.ParsePrefix(*subnet); err != nil {
			return fmt.Errorf("cannot read --subnet: %w", err)
		}
		if *minutes < 1 {
			return fmt.Errorf("--minutes is %d, it must be at least 1", *minutes)
		}
		if o.length = time.Duration(*minutes) * time.Minute; o.seed == 0 {
			o.seed = uint64(rand.Uint32()) + 1 //nolint:gosec // The seed need not be unpredictable.
		}
		if *topology {
			var seeds []uint64
			for i := range uint64(*minutes+3) / 4 { //nolint:gosec // It is positive.
				seeds = append(seeds, o.seed+i)
			}
			return runE2E(ctx, bin, e2e.Options{Part: e2e.Edits, Seeds: seeds})
		}
		return runSoak(ctx, o)
	}}
}

// runSoak runs campaigns for the configured duration. The first campaign uses the given seed, and each later campaign uses
// the next seed. If a campaign violates a rule, runSoak shrinks it and returns an error.
func runSoak(ctx context.Context, o soakOptions) error {
	var all soak.Tally
	defer func() { fmt.Printf("\nall campaigns:\n%s", all) }()
	for start := time.Now(); ; o.seed++ {
		left := o.length - time.Since(start)
		if left <= 0 {
			return all.Proof()
		}
		minutes := math.Ceil(min(left, campaignLength).Minutes())
		p := soak.NewPlan(o.seed, time.Duration(minutes)*time.Minute)
		if len(o.only) > 0 {
			p = p.Only(o.only)
		}
		fmt.Printf(
			"seed %d: %d control planes, %d events; reproduce with: make soak SEED=%d MINUTES=%.0f\n",
			p.Seed,
			p.Size,
			len(p.Events),
			p.Seed,
			minutes,
		)
		r, err := runCampaign(ctx, o, p)
		fmt.Printf("\nseed %d:\n%s\n", p.Seed, r)
		all.Add(r.Tally)
		if err != nil {
			return fmt.Errorf("seed %d: %w", p.Seed, err)
		}
		if len(r.Found) > 0 {
			shrinkPlan(ctx, o, minutes, r)
			return fmt.Errorf("seed %d violated a rule: %s", p.Seed, r.Found[0])
		}
		if len(o.only) > 0 {
			return nil
		}
	}
}

// shrinkPlan searches for the shortest plan that violates the same rule, and prints its event log.
func shrinkPlan(ctx context.Context, o soakOptions, minutes float64, r soak.Report) {
	p, rule := r.Plan, r.Found[0].Rule
	p.Events = slices.DeleteFunc(slices.Clone(p.Events), func(e soak.Event) bool { return e.Number > r.Broken })
	p = soak.Shrink(p, o.tries, r.Guesses(), func(p soak.Plan) bool {
		if ctx.Err() != nil {
			return false
		}
		fmt.Printf("\nretrying with %d events:\n", len(p.Events))
		again, err := runCampaign(ctx, o, p)
		if err != nil {
			fmt.Printf("cannot run the shortened plan: %v\n", err)
			return false
		}
		broken := slices.ContainsFunc(again.Found, func(v soak.Violation) bool { return v.Rule == rule })
		if broken {
			r = again
		}
		return broken
	})
	numbers := make([]string, 0, len(p.Events))
	for _, e := range p.Events {
		numbers = append(numbers, strconv.Itoa(e.Number))
	}
	fmt.Printf("\nEvent log, with %d control planes and these %d events of seed %d:\n", p.Size, len(p.Events), p.Seed)
	for _, line := range r.Story {
		fmt.Println("  " + line)
	}
	fmt.Printf("reproduce with: make soak SEED=%d MINUTES=%.0f SOAK_FLAGS='--only %s'\n", p.Seed, minutes, strings.Join(numbers, " --only "))
}

// runCampaign runs one plan in a new lab. The logs are kept if the campaign fails.
func runCampaign(ctx context.Context, o soakOptions, p soak.Plan) (r soak.Report, err error) {
	l, err := lab.Start(ctx, lab.Options{
		Root: ".", Bin: o.bin, Machines: p.Machines(), Subnet: o.subnet, Scale: scale,
		SharedAPIServer: true, // A campaign repeatedly cuts the power of up to five control planes.
		Logs:            filepath.Join(".cache", "soak-logs", fmt.Sprintf("%d-%d", p.Seed, len(p.Events))), Out: os.Stdout,
	})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	r, err = soak.Run(ctx, l, p, os.Stdout)
	if ctx.Err() != nil {
		return r, ctx.Err()
	}
	if r.Logs != "" {
		fmt.Printf("the logs are in %s\n", r.Logs)
	}
	return r, err
}
