package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/contract"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// talosContract runs the contract suite without the provider, and compares its observations with the stored recording.
var talosContract = scenario{name: "contract", checks: func(s *suite) []probe.Check {
	first, second := s.network.Machines[contractGuests], s.network.Machines[contractGuests+1]
	destroy := func(context.Context) error { return errors.Join(first.Destroy(), second.Destroy()) }
	run, expected, err := s.newContractSuite(first, second)
	if err != nil {
		return []probe.Check{{Name: "the contract suite starts", Run: func(context.Context) error { return err }}}
	}
	observed := filepath.Join(s.logs, filepath.Base(contract.RecordingPath))
	save := func(r contract.Recording) error {
		return errors.Join(os.MkdirAll(s.logs, 0o700), os.WriteFile(observed, []byte(r.String()), 0o600))
	}
	selected, result := run.Steps(), run.Recording
	if s.contractSteps > 0 && s.contractSteps < len(selected) {
		selected = selected[:s.contractSteps]
		result = func() contract.Recording { return run.Recording().CompleteWith(expected) }
	}
	var checks []probe.Check
	for _, step := range selected {
		checks = append(checks, probe.Check{Name: "the suite observes " + step.Description, Run: func(ctx context.Context) error {
			return errors.Join(step.Run(ctx), save(run.Recording()))
		}})
	}
	checks[0].Run = steps(s.stopAllGuests, destroy, checks[0].Run)
	return append(checks, probe.Check{
		Name: "the observations match the stored recording",
		Run: steps(destroy, func(context.Context) error {
			run.Close()
			if err := save(result()); err != nil {
				return err
			}
			if differences := result().Differences(expected); len(differences) > 0 {
				probe.Printf(s.out, "%s\n", strings.Join(differences, "\n"))
				return fmt.Errorf("%d observations differ; if Talos or the suite changed, copy %s to %s",
					len(differences), observed, contract.RecordingPath)
			}
			return nil
		}),
	})
}}

func (s *suite) newContractSuite(first, second *guest.Machine) (*contract.Suite, contract.Recording, error) {
	expected, err := contract.RealTalos()
	if err != nil {
		return nil, nil, err
	}
	run, err := contract.New(contract.Environment{
		First: s.contractMachine(first), Second: s.contractMachine(second),
		Endpoint: endpoint, Patch: isolationPatch, ControlPlanePatch: slowEtcdPatch,
		HoldInstaller: func(string) func() { return s.network.HoldImages() },
		Await:         func(ctx context.Context, c func(context.Context) error) error { return s.await(ctx, 2*bootLimit, c) },
		Expected:      expected, Settle: 15 * time.Second, Block: 20 * time.Second,
	})
	return run, expected, err
}

func (s *suite) contractMachine(g *guest.Machine) contract.Machine {
	return contract.Machine{Address: g.Address.String(), UUID: g.UUID, PowerOn: steps(
		s.eventually(bootLimit, func(context.Context) error { return g.CheckShutDown() }),
		func(context.Context) error { return g.PowerOn() },
	)}
}
