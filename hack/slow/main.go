// Command slow runs the slow checks in its arguments, or prints the status of all of them. Run it from the root of the source tree.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/maesh/provider-ichor/internal/test/slow"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "slow:", err)
		os.Exit(1)
	}
}

func run() error {
	r := slow.Runner{Parts: slow.Parts(), Out: os.Stdout}
	flag.DurationVar(&r.Timeout, "timeout", slow.DefaultTimeout, "Time limit for each part.")
	flag.BoolVar(&r.Force, "force", false, "Also run the parts of a group that are current.")
	status := flag.Bool("status", false, "Print the status of each part instead of running parts.")
	strict := flag.Bool("strict", false, "With -status, fail unless the release set has passed since the previous release.")
	qualify := flag.Bool("qualify", false, "Run the parts of the release set that have not passed since the previous release.")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	switch {
	case *status && !*strict:
		return r.PrintStatus(ctx)
	case *qualify && r.Force:
		return r.Run(ctx, slow.ReleaseSet...)
	case *status, *qualify:
		return checkReleaseSet(ctx, r, *qualify)
	case flag.NArg() == 0:
		return errors.New("name a part or a group, such as make slow PART=faults; make slow-status lists the parts")
	}
	return r.Run(ctx, flag.Args()...)
}

// checkReleaseSet returns an error unless the release set has passed since the previous release. It can run the missing parts first.
func checkReleaseSet(ctx context.Context, r slow.Runner, runsMissing bool) error {
	release, err := slow.PreviousRelease(ctx, slow.UntaggedRelease)
	if err != nil {
		return err
	}
	switch missing, err := slow.Unqualified(ctx, release, slow.ReleaseSet); {
	case err != nil:
		return err
	case len(missing) == 0:
		fmt.Fprintf(r.Out, "The release set has passed since the release %s.\n", release)
		return nil
	case runsMissing:
		return errors.Join(r.Run(ctx, missing...), checkReleaseSet(ctx, r, false))
	default:
		return fmt.Errorf("these parts have not passed since the release %s: %s; run make qualify", release, strings.Join(missing, ", "))
	}
}
