// Package e2etalos runs the provider against real Talos in QEMU guests.
//
// Scenarios change the cluster as a user does, and verify each result on the machines through their own Talos client. A scenario
// must never pass on the provider's status alone.
package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// providerPoll is the provider's default poll interval.
const providerPoll = time.Minute

// Options configure Run.
type Options struct {
	Artifacts *talosimage.Artifacts
	// Root is the root of the source tree, and Bin is the directory of the provider binary.
	Root, Bin string
	// Logs is the directory that receives the logs of the run.
	Logs string
	// Scenario is the name of the scenario to run.
	Scenario string
	// ContractSteps limits the contract scenario to its first steps. If it is 0, all steps run.
	ContractSteps int
	Out           io.Writer
}

// A suite is the environment of the scenarios.
type suite struct {
	artifacts *talosimage.Artifacts
	lab       *lab.Lab
	network   *guest.Network
	// kube is a client of the management cluster.
	kube client.Client
	out  io.Writer
	// root is the root of the source tree.
	root    string
	profile profile
	// reported is the last printed state of each condition.
	reported      map[string]string
	contractSteps int
	started       time.Time

	// guests and namespace belong to the cluster under test. The first guest is its first control plane node.
	guests    []*guest.Machine
	namespace string
	// files is the directory of the configurations and credentials of a cluster that the provider did not create. Otherwise it is empty.
	files string
	// cleanups stop the processes that checks have started.
	cleanups []func() error
}

// Run starts the lab, runs one scenario and stops the lab. The process must have been started by guest.RunIsolated.
func Run(ctx context.Context, o Options) (err error) {
	s := &suite{
		artifacts: o.Artifacts, out: o.Out, root: o.Root, reported: map[string]string{}, contractSteps: o.ContractSteps,
		namespace: "default", started: time.Now(),
	}
	scenario, err := findScenario(o.Scenario)
	if err != nil {
		return err
	}
	s.profile = scenario.profile
	private, err := guest.ClaimNamespace(ctx, o.Artifacts)
	if err != nil {
		return err
	}
	programs := o.Artifacts.Kubernetes[talosimage.NextKubernetes]
	s.lab, err = lab.StartWithoutFleet(ctx,
		lab.Options{Root: o.Root, Bin: o.Bin, Logs: o.Logs, Poll: providerPoll, ProviderEnv: scenario.providerEnv, Out: o.Out},
		labkube.Binaries{
			Etcd:              o.Artifacts.Etcd,
			APIServer:         filepath.Join(programs, "kube-apiserver"),
			ControllerManager: filepath.Join(programs, "kube-controller-manager"),
		})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.lab.Stop()) }()
	if s.kube, err = probe.Client(s.lab.Config()); err != nil {
		return err
	}
	if err := os.MkdirAll(s.snapshotDir(), 0o700); err != nil {
		return err
	}
	network := guest.Options{Dir: s.lab.Dir, Machines: scenario.guests}
	if scenario.usesHostEtcd {
		network.HostEtcd = s.lab.ManagementEtcd()
	}
	if s.network, err = private.Start(ctx, network); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.network.Stop()) }()
	s.guests = s.network.Machines
	err = probe.RunChecks(ctx, scenario.name, scenario.checks(s), s.out)
	for _, cleanup := range s.cleanups {
		err = errors.Join(err, cleanup())
	}
	if err != nil {
		if ctx.Err() == nil { // After a timeout, only the consoles and the logs of the host are available.
			s.saveMachineLogs(ctx)
		}
		dir, keepErr := s.lab.KeepLogs(func(text string) string { return text })
		return errors.Join(fmt.Errorf("%w; the logs are in %s", err, dir), keepErr)
	}
	return err
}
