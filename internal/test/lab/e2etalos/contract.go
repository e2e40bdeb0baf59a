package e2etalos

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/contract"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

var (
	currentContract  = contractScenario("contract", withoutPods)
	previousContract = contractScenario("contract-previous", previousMinor)
)

// contractScenario runs the contract suite without the provider, and compares the observations with the stored recording.
func contractScenario(name string, p profile) scenario {
	guests := slices.Repeat([]guest.Spec{{PreviousMinor: p.release == contract.Previous}}, 2)
	return scenario{name: name, profile: p, guests: guests, needsNextPatch: true, checks: func(s *suite) []probe.Check {
		run, expected, err := s.newContractSuite(s.guests[0], s.guests[1])
		if err != nil {
			return []probe.Check{{Name: "the contract suite starts", Run: func(context.Context) error { return err }}}
		}
		selected, isComplete := run.Steps(), true
		if s.contractSteps > 0 && s.contractSteps < len(selected) {
			selected, isComplete = selected[:s.contractSteps], false
		}
		var checks []probe.Check
		for _, step := range selected {
			checks = append(checks, probe.Check{Name: "the suite observes " + step.Description, Run: func(ctx context.Context) error {
				return errors.Join(step.Run(ctx), s.writeRecording(run.Recording()))
			}})
		}
		return append(checks, probe.Check{Name: "the observations match the stored recording", Run: func(context.Context) error {
			run.Close()
			if !isComplete {
				expected = expected.Within(run.Recording())
			}
			differences := run.Recording().Differences(expected)
			probe.Printf(s.out, "%s\n", strings.Join(differences, "\n"))
			return expect("the number of observations that differ from "+p.release.RecordingPath(), len(differences), 0)
		}})
	}}
}

// writeRecording stores the observations beside the logs of the run.
func (s *suite) writeRecording(r contract.Recording) error {
	name := strings.TrimSuffix(filepath.Base(s.profile.release.RecordingPath()), ".txt") + ".log"
	return os.WriteFile(filepath.Join(s.lab.Dir, name), []byte(r.String()), 0o600)
}

func (s *suite) newContractSuite(first, second *guest.Machine) (*contract.Suite, contract.Recording, error) {
	expected, err := s.profile.release.Recording()
	if err != nil {
		return nil, nil, err
	}
	run, err := contract.New(contract.Environment{
		Release: s.profile.release, First: s.contractMachine(first), Second: s.contractMachine(second), Endpoint: endpoint,
		Patches: []string{servicesPatch, unusedCNIPatch, s.profile.isolationPatch}, ControlPlanePatch: slowEtcdPatch,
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
