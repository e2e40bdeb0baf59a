package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crashsweep"
	"github.com/maesh/provider-ichor/internal/test/lab/demo"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// jobChapters are the chapters that run jobs of the crash sweep. Each one has its own lab.
var jobChapters = map[string]crashsweep.Options{
	"crash":    {Jobs: []string{"removal"}, Kills: crashsweep.FixedPoints},
	"disk":     {Jobs: []string{"lost-disk"}, Kills: crashsweep.NoKills},
	"recovery": {Jobs: []string{"defragment", "snapshot", "restore"}, Kills: crashsweep.NoKills},
	"rotation": {Jobs: []string{"talos-ca", "kubernetes-ca"}, Kills: crashsweep.NoKills},
}

func addDemo(app *kingpin.Application, bin string) command {
	c := app.Command("demo", "Run the cluster lifecycle demo and verify each step.")
	o := demo.Options{Out: os.Stdout}
	chapters := slices.Concat(demo.Chapters(), slices.Sorted(maps.Keys(jobChapters)), []string{selfManagedChapter})
	c.Flag("keep", "Leave everything running after the demo, until Ctrl-C.").BoolVar(&o.Keep)
	speed := c.Flag("scale", "Speed-up factor of the simulated machines.").Default(fmt.Sprint(scale)).Int()
	c.Flag("short", "Run the short path: bring-up, a rollout, a refused delete, a replacement and teardown.").BoolVar(&o.Short)
	c.Flag("only", "Run only this chapter, with the setup that it needs: "+strings.Join(chapters, ", ")+". May be repeated.").
		EnumsVar(&o.Only, chapters...)
	return command{
		clause:  c,
		timeout: func() time.Duration { return timeoutUnless(o.Keep) },
		run:     func(ctx context.Context) error { return runDemo(ctx, bin, *speed, o) },
	}
}

// runDemo runs each chapter as soon as its programs are built. The full demo ends with real Crossplane, which takes the longest to build.
func runDemo(ctx context.Context, bin string, speed int, o demo.Options) error {
	needs := slices.Concat(tools.Lab(), demo.Needs(o))
	isFull := o.IsFull() && !o.Keep
	if isFull {
		needs = append(needs, tools.VersityGW, tools.Crossplane)
	}
	stop, err := tools.Ahead(ctx, os.Stdout, needs...)
	if err != nil {
		return err
	}
	defer stop()
	if !isFull {
		return runSelectedChapters(ctx, bin, speed, o)
	}
	if err := runDemoChapters(ctx, bin, speed, o); err != nil {
		return err
	}
	if err := runJobChapters(ctx, bin, slices.Sorted(maps.Keys(jobChapters))); err != nil {
		return err
	}
	return runE2E(ctx, bin, e2e.Options{Part: e2e.Short})
}

// runSelectedChapters runs the job chapters first, because the other chapters can leave their lab running.
func runSelectedChapters(ctx context.Context, bin string, speed int, o demo.Options) error {
	if err := runJobChapters(ctx, bin, o.Only); err != nil {
		return err
	}
	if slices.Contains(o.Only, selfManagedChapter) {
		if err := runSelfManaged(ctx, bin, speed); err != nil {
			return err
		}
	}
	if len(o.Only) > 0 {
		o.Only = slices.DeleteFunc(o.Only, func(name string) bool { return !slices.Contains(demo.Chapters(), name) })
		if len(o.Only) == 0 && !o.Short && !o.Keep {
			return nil
		}
		o.Only = append(o.Only, demo.Chapters()[0]) // An empty list would select every chapter.
	}
	return runDemoChapters(ctx, bin, speed, o)
}

func runJobChapters(ctx context.Context, bin string, names []string) error {
	for _, name := range names {
		if o, ok := jobChapters[name]; ok {
			o.Variants, o.Subnet = []string{crashsweep.Plain}, netip.MustParsePrefix(crashsweep.DefaultSubnet)
			if err := runCrashSweep(ctx, bin, o); err != nil {
				return err
			}
		}
	}
	return nil
}

func runDemoChapters(ctx context.Context, bin string, speed int, o demo.Options) (err error) {
	l, err := lab.StartMachines(ctx, lab.Options{
		Root: ".", Bin: bin, Machines: demo.Machines, Subnet: netip.MustParsePrefix(exampleSubnet), Scale: speed,
		SharedAPIServer: o.Short, // Only the upgrades check that clients are unaffected by the restart of one API server.
		Logs:            filepath.Join(".cache", "demo-logs"), Out: os.Stdout,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	err = demo.Run(ctx, l, o)
	if o.Keep && l.Kubeconfig != "" && ctx.Err() == nil {
		fmt.Printf("the lab keeps running until Ctrl-C, with logs in %s; %s", l.Dir, demo.InspectCommands(l))
		<-ctx.Done()
	}
	return err
}
