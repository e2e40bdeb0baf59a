// Command talossim simulates Talos machines on loopback addresses, for tests, demos and an unmodified talosctl. It must never listen on a
// non-loopback address.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/flags"
)

const defaultControl = "127.0.0.1:50999"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "talossim:", err)
		os.Exit(1)
	}
}

// run parses the command line and runs the selected command.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	app := kingpin.New("talossim", "Simulate Talos machines on loopback addresses.")
	helped := false
	app.Terminate(func(int) { helped = true })
	app.UsageWriter(stderr)
	app.ErrorWriter(stderr)
	control := app.Flag("control", "Loopback address of the HTTP control API.").Default(defaultControl).String()

	serve := newServeCommand(app)
	commands := newCommands(app)
	flags.NameFlags(app)
	name, err := app.Parse(args)
	switch {
	case err != nil:
		return fmt.Errorf("%w (see talossim --help)", err)
	case helped:
		return nil
	case name == serve.name:
		return serve.run(ctx, *control, stdout, stderr)
	}
	command, ok := commands[name]
	if !ok {
		return errors.New("unknown command: " + name)
	}
	return command(ctx, *control, stdout)
}
