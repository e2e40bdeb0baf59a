//go:build slow

package main

import (
	"errors"
	"os/signal"
	"path/filepath"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/demo"
	"github.com/maesh/provider-ichor/internal/test/lab/e2etalos"
	"github.com/maesh/provider-ichor/internal/test/slow"
)

// stopTime is how long a lab has to stop and save its logs before the timeout of go test ends the process.
const stopTime = 30 * time.Second

// runLab runs a subcommand with the programs of make build. A signal stops it in the same way as the command.
func runLab(t *testing.T, args ...string) {
	t.Helper()
	t.Chdir("../..")
	ctx, stop := signal.NotifyContext(t.Context(), stopSignals...)
	defer stop()
	if deadline, ok := t.Deadline(); ok {
		args = append(args, "--timeout="+max(time.Second, time.Until(deadline)-stopTime).Round(time.Second).String())
	}
	bin, err := filepath.Abs("bin")
	if err == nil {
		err = errors.Join(run(ctx, bin, args...), ctx.Err()) // An interrupted lab has not passed.
	}
	if err != nil {
		t.Fatal(err)
	}
}

// runEach runs a subcommand in one subtest for each value of a flag.
func runEach(t *testing.T, command, flag string, values []string) {
	for _, value := range values {
		if !slow.HasPart(t.Name() + "/" + value) {
			t.Errorf("no part runs %s %s=%s", command, flag, value)
		}
		t.Run(value, func(t *testing.T) { runLab(t, command, flag+"="+value) })
	}
}

func TestE2E(t *testing.T)   { runEach(t, "e2e", "--part", e2eTests) }
func TestTalos(t *testing.T) { runEach(t, "e2e-talos", "--scenario", e2etalos.Scenarios()) }
func TestSoak(t *testing.T)  { runLab(t, "soak", "--seed=1", "--minutes=10", "--tries=0") }

func TestTopologySoak(t *testing.T) { runLab(t, "soak", "--topology", "--seed=1", "--minutes=12") }

func TestSelfManaged(t *testing.T) { runLab(t, "demo", "--only="+selfManagedChapter) }

// TestDemo runs the chapters that the kill parts do not cover.
func TestDemo(t *testing.T) {
	var args []string
	for _, name := range demo.Chapters() {
		args = append(args, "--only="+name)
	}
	runLab(t, append([]string{"demo"}, args...)...)
}
