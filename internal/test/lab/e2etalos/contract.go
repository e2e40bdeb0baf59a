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

// CompleteContract names the scenario that runs the whole contract suite. Only that scenario writes a new recording.
const CompleteContract = "contract"

var (
	completeContract = contractScenario(CompleteContract, (*contract.Suite).Steps)
	contractChanges  = contractScenario("contract-changes", (*contract.Suite).ChangeSteps)
	contractEtcd     = contractScenario("contract-etcd", (*contract.Suite).EtcdSteps)
)

// contractScenario runs steps of the contract suite without the provider, and compares the observations with the stored recording.
func contractScenario(name string, selectSteps func(*contract.Suite) []contract.Step) scenario {
	return scenario{name: name, guests: make([]guest.Spec, 2), checks: func(s *suite) []probe.Check {
		run, expected, err := s.newContractSuite(s.guests[0], s.guests[1])
		if err != nil {
			return []probe.Check{{Name: "the contract suite starts", Run: func(context.Context) error { return err }}}
		}
		selected, isComplete := selectSteps(run), name == CompleteContract
		if s.contractSteps > 0 && s.contractSteps < len(selected) {
			selected, isComplete = selected[:s.contractSteps], false
		}
		var checks []probe.Check
		for _, step := range selected {
			checks = append(checks, probe.Check{Name: "the suite observes " + step.Description, Run: step.Run})
		}
		return append(checks, probe.Check{Name: "the observations match the stored recording", Run: func(context.Context) error {
			run.Close()
			return s.compareRecordings(run.Recording(), expected, isComplete)
		}})
	}}
}

func (s *suite) compareRecordings(observed, expected contract.Recording, isComplete bool) error {
	if !isComplete {
		expected = expected.Within(observed)
	}
	differences := observed.Differences(expected)
	if len(differences) == 0 {
		return nil
	}
	probe.Printf(s.out, "%s\n", strings.Join(differences, "\n"))
	if !isComplete {
		return fmt.Errorf(
			"%d observations differ; if Talos or the suite changed, record the scenario %s again",
			len(differences),
			CompleteContract,
		)
	}
	file := filepath.Join(s.logs, filepath.Base(contract.RecordingPath))
	if err := errors.Join(os.MkdirAll(s.logs, 0o700), os.WriteFile(file, []byte(observed.String()), 0o600)); err != nil {
		return err
	}
	return fmt.Errorf("%d observations differ; if Talos or the suite changed, copy %s to %s", len(differences), file, contract.RecordingPath)
}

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
		Expected:      expected, Confirm: 10 * time.Second, Settle: 15 * time.Second, Block: 20 * time.Second,
	})
	return run, expected, err
}

func (s *suite) contractMachine(g *guest.Machine) contract.Machine {
	return contract.Machine{Address: g.Address.String(), UUID: g.UUID, PowerOn: steps(
		s.eventually(bootLimit, func(context.Context) error { return g.CheckShutDown() }),
		func(context.Context) error { return g.PowerOn() },
	)}
}
