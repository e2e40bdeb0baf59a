// Command prepare downloads or builds the external programs of the lab. It must never depend on another module: it has to compile
// within seconds, so that make can run it while the repository's own commands are still being built.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

func main() {
	all := flag.Bool("all", false, "Also prepare the programs that only the tests and the full demo need.")
	flag.Parse()
	programs := tools.Lab()
	if *all {
		programs = tools.All()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	_, err := tools.Ensure(ctx, os.Stderr, programs...)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "prepare:", err)
		os.Exit(1)
	}
}
