package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab/e2etalos"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// talosCommand is "lab e2e-talos". It builds the artifacts, which needs the network, and then runs itself again in a private
// network namespace.
type talosCommand struct {
	*kingpin.CmdClause

	scenarios     []string
	stateDir      string
	contractSteps uint8
	// artifacts is set only in the second process. It holds talosimage.Artifacts as JSON.
	artifacts string
}

func newTalosCommand(app *kingpin.Application) *talosCommand {
	c := &talosCommand{CmdClause: app.Command("e2e-talos", "Test the provider against real Talos in QEMU. Run it as root, from the root of "+
		"the source tree.")}
	c.Flag("scenario", "Scenario to run: "+strings.Join(e2etalos.Scenarios(), ", ")+". May be repeated. All but shared-hardware, "+
		"import and contract imply install. Default: all.").EnumsVar(&c.scenarios, e2etalos.Scenarios()...)
	c.Flag("state-dir", "Keep the disks and the management cluster in this directory. A later run resumes that cluster instead of "+
		"installing one. Default: keep nothing.").StringVar(&c.stateDir)
	c.Flag("contract-steps", "Run only this many steps of the contract scenario, and keep the stored observations of the other steps. "+
		"Default: all steps.").Uint8Var(&c.contractSteps)
	c.Flag("artifacts", "Build results, passed to the process in the network namespace.").Hidden().StringVar(&c.artifacts)
	return c
}

func (c *talosCommand) run(ctx context.Context, args []string) error {
	if err := guest.CheckHost(); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find the lab binary: %w", err)
	}
	if c.artifacts != "" {
		return c.runScenarios(ctx, filepath.Dir(self))
	}
	artifacts, err := talosimage.Build(ctx, os.Stdout, guest.Host)
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(artifacts)
	if err != nil {
		return err
	}
	return guest.RunIsolated(ctx, append(append([]string{self}, args...), "--artifacts="+string(encoded))...)
}

func (c *talosCommand) runScenarios(ctx context.Context, bin string) (err error) {
	o := e2etalos.Options{
		Root: ".", Bin: bin, Logs: filepath.Join(".cache", "e2e-talos-logs"), Out: os.Stdout,
		Scenarios: c.scenarios, ContractSteps: int(c.contractSteps),
	}
	if err := json.Unmarshal([]byte(c.artifacts), &o.Artifacts); err != nil {
		return fmt.Errorf("cannot parse --artifacts: %w", err)
	}
	if c.stateDir != "" {
		if o.StateDir, err = filepath.Abs(c.stateDir); err != nil {
			return err
		}
	}
	err = e2etalos.Run(ctx, o)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}
