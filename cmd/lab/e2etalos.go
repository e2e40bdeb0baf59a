package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab/e2etalos"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// talosCommand is "lab e2e-talos". It builds the artifacts, which needs the network. It then runs itself again for each scenario, in a
// private network namespace.
type talosCommand struct {
	bin           string
	scenarios     []string
	contractSteps uint8
	// artifacts is set only in the second process. It holds talosimage.Artifacts as JSON.
	artifacts string
}

func addTalos(app *kingpin.Application, bin string) command {
	t := &talosCommand{bin: bin}
	c := app.Command("e2e-talos", "Test the provider against real Talos in QEMU. Run it as root.")
	names := e2etalos.AllScenarios()
	c.Flag("scenario", "Scenario to run: "+strings.Join(names, ", ")+". May be repeated. Each one installs its own cluster. "+
		"Default: all but contract-previous.").Default(e2etalos.Scenarios()...).EnumsVar(&t.scenarios, names...)
	c.Flag("contract-steps", "Run only this many steps of a contract scenario. Default: all steps.").Uint8Var(&t.contractSteps)
	c.Flag("artifacts", "Build results, passed to the process in the network namespace.").Hidden().StringVar(&t.artifacts)
	return command{clause: c, run: t.run, timeout: func() time.Duration { return time.Duration(1+len(t.scenarios)) * time.Hour }}
}

func (t *talosCommand) run(ctx context.Context) error {
	if t.artifacts != "" {
		return t.runScenario(ctx)
	}
	artifacts, err := buildTalos(ctx, t.scenarios)
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(artifacts)
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range t.scenarios {
		err := guest.RunIsolated(ctx, filepath.Join(t.bin, "lab"), "e2e-talos", "--scenario="+name, "--timeout=0",
			fmt.Sprint("--contract-steps=", t.contractSteps), "--artifacts="+string(encoded))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("the scenario %s failed: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func buildTalos(ctx context.Context, scenarios []string) (*talosimage.Artifacts, error) {
	if err := guest.CheckHost(); err != nil {
		return nil, err
	}
	if _, err := tools.Ensure(ctx, os.Stdout, e2etalos.Tools(scenarios)...); err != nil {
		return nil, err
	}
	return talosimage.Build(ctx, os.Stdout, e2etalos.ImageOptions(scenarios))
}

func (t *talosCommand) runScenario(ctx context.Context) error {
	o := e2etalos.Options{
		Root: ".", Bin: t.bin, Logs: filepath.Join(".cache", "e2e-talos-logs", t.scenarios[0]), Out: os.Stdout,
		Scenario: t.scenarios[0], ContractSteps: int(t.contractSteps),
	}
	if err := json.Unmarshal([]byte(t.artifacts), &o.Artifacts); err != nil {
		return fmt.Errorf("cannot parse --artifacts: %w", err)
	}
	return e2etalos.Run(ctx, o)
}
