package main

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
)

// e2eTests are the parts of lab e2e that check behavior. The other two measure latency and keep a lab running.
var e2eTests = []string{
	string(e2e.Whole), string(e2e.Short), string(e2e.Class), string(e2e.Domains), string(e2e.Platform), string(e2e.Recovery),
	string(e2e.Volumes), string(e2e.Addons),
	string(e2e.Upgrade), string(e2e.UpgradeClass),
}

func addE2E(app *kingpin.Application, bin string) command {
	c := app.Command("e2e", "Install the packages on real Crossplane and test the claim API.")
	part := c.Flag("part", "Part to run: whole, short (install, claim, one replacement, teardown), times (a claim with 200 machines), "+
		"class (machines on demand), domains (failure domains, addresses, handover), platform (examples/platform), "+
		"addons, recovery (replace a failed control plane), upgrade and upgrade-class (from the previous release), "+
		"or practice (install, then keep the lab running).").
		Default(string(e2e.Whole)).Enum(append([]string{string(e2e.Times), string(e2e.Practice)}, e2eTests...)...)
	skip := c.Flag("skip", "Step of the class part to omit: "+strings.Join(e2e.SkippableSteps(), ", ")+". May be repeated.").
		Enums(e2e.SkippableSteps()...)
	return command{
		clause:  c,
		timeout: func() time.Duration { return timeoutUnless(e2e.Part(*part) == e2e.Practice) },
		run: func(ctx context.Context) error {
			return runE2E(ctx, bin, e2e.Options{Part: e2e.Part(*part), Skip: *skip})
		},
	}
}

func addJobs(app *kingpin.Application, bin string) command {
	c := app.Command("jobs", "Measure the jobs of a user on real Crossplane, with the default intervals.")
	o := e2e.JobOptions{}
	c.Flag("size", "Number of machines, from 5 to 200.").Default("5").IntVar(&o.Size)
	c.Flag("claim", "Use a claim instead of a topology.").BoolVar(&o.Claim)
	c.Flag("job", "Job to run after create: "+strings.Join(e2e.JobNames()[1:], ", ")+". May be repeated. Default: all.").
		EnumsVar(&o.Only, e2e.JobNames()...)
	return command{clause: c, timeout: after(4 * time.Hour), run: func(ctx context.Context) error {
		if o.Size < 5 || o.Size > 200 {
			return errors.New("--size must be between 5 and 200")
		}
		return runE2E(ctx, bin, e2e.Options{Part: e2e.Jobs, Jobs: o})
	}}
}

func runE2E(ctx context.Context, bin string, run e2e.Options) (err error) {
	run.Out = os.Stdout
	o := lab.Options{
		Root: ".", Bin: bin, Machines: e2e.Machines(run.Part), Subnet: netip.MustParsePrefix(exampleSubnet), Scale: scale,
		// The tests do not depend on individual API servers. Users may rotate the Kubernetes CA, which a shared server does not follow.
		SharedAPIServer: run.Part != e2e.Practice,
		Logs:            filepath.Join(".cache", "e2e-logs"), Bare: true, Out: os.Stdout,
	}
	if run.Part == e2e.Jobs {
		o.Machines, o.Scale, o.Light = run.Jobs.Size+2, 1, run.Jobs.Size > 20
	}
	if run.Part.UsesVMs() {
		o.Behind = e2e.ClassAPIAddress()
	}
	l, err := lab.Start(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	return e2e.Run(ctx, l, run)
}
