// Command slow runs the slow checks in its arguments, or prints the status of all of them. Run it from the root of the source tree.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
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
	strict := flag.Bool("strict", false, "With -status, fail unless every part is current.")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	switch {
	case *status:
		outdated, err := r.PrintStatus(ctx)
		if *strict && outdated > 0 {
			return fmt.Errorf("%d parts are not current; run make slow PART=all", outdated)
		}
		return err
	case flag.NArg() == 0:
		return errors.New("name a part or a group, such as make slow PART=faults; make slow-status lists the parts")
	}
	return r.Run(ctx, flag.Args()...)
}
