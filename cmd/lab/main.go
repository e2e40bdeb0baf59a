// Command lab builds the external programs for the tests and the demo. It also runs the demo, the benchmarks and the long test suites.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/test/lab/e2etalos"
	"github.com/maesh/provider-ichor/internal/test/lab/limits"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

const (
	// scale is the speed-up factor of the simulated machines.
	scale = 40
	// exampleSubnet contains the machine addresses that the examples use.
	exampleSubnet = "127.10.0.0/24"
	// defaultTimeout allows for a first run, which builds the external programs.
	defaultTimeout = 2 * time.Hour
)

// A command is a subcommand. Its functions are called after the flags are parsed.
type command struct {
	clause *kingpin.CmdClause
	run    func(context.Context) error
	// timeout returns the default of --timeout.
	timeout func() time.Duration
	// isBaseline runs the command without limits, because its CPU time is measured.
	isBaseline bool
}

func after(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// timeoutUnless returns no timeout for a lab that waits for Ctrl-C.
func timeoutUnless(isInteractive bool) time.Duration {
	if isInteractive {
		return 0
	}
	return defaultTimeout
}

var stopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}

func main() {
	log.SetLogger(logr.Discard()) // Otherwise a late Kubernetes client prints a stack trace.
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals...)
	self, err := os.Executable()
	if err == nil {
		err = run(ctx, filepath.Dir(self), os.Args[1:]...)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		os.Exit(1)
	}
}

// run runs a subcommand. bin is the directory of the programs that make build creates.
func run(ctx context.Context, bin string, args ...string) error {
	app := kingpin.New("lab", "Run provider-ichor with a management cluster and simulated machines on loopback addresses. Run it from "+
		"the root of the source tree. A lab stops when memory or disk space runs short.")
	var hasTimeout bool
	timeout := app.Flag("timeout", "Time limit. 0 means no limit. The default depends on the command.").IsSetByUser(&hasTimeout).Duration()
	var commands []command
	for _, add := range []func(*kingpin.Application, string) command{
		addTools, addDemo, addE2E, addJobs, addUp, addBench, addAsk, addSoak, addCrashSweep, addTalos,
	} {
		commands = append(commands, add(app, bin))
	}
	flags.NameFlags(app)
	name, err := app.Parse(args)
	if err != nil {
		return err
	}
	c := commands[slices.IndexFunc(commands, func(c command) bool { return c.clause.FullCommand() == name })]
	if c.isBaseline {
		return c.run(ctx)
	}
	if !hasTimeout {
		*timeout = c.timeout()
	}
	limited, stop := limits.Watch(ctx, *timeout)
	defer stop()
	err = c.run(limited)
	// Ctrl-C is the normal end of an interactive lab, but a limit is not.
	if limited.Err() != nil && (err != nil || ctx.Err() == nil) {
		return errors.Join(fmt.Errorf("stopped early: %w", context.Cause(limited)), err)
	}
	return err
}

func addTools(app *kingpin.Application, _ string) command {
	c := app.Command("tools", "Build and cache the external programs for the tests and the demo.")
	talos := c.Flag("talos", "Build the images and programs of the real Talos lab instead. Run it as root.").Bool()
	scenarios := c.Flag("scenario", "With --talos, build only for this scenario. May be repeated. Default: all scenarios.").
		Default(e2etalos.Scenarios()...).Enums(e2etalos.Scenarios()...)
	return command{clause: c, timeout: after(defaultTimeout), run: func(ctx context.Context) (err error) {
		if *talos {
			_, err = buildTalos(ctx, *scenarios)
		} else {
			_, err = tools.Ensure(ctx, os.Stderr, tools.All()...)
		}
		return err
	}}
}
