package e2etalos

import (
	"context"
	"errors"
	"strings"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// installationChecks installs a cluster of one control plane node and one worker.
func (s *suite) installationChecks() []probe.Check {
	return []probe.Check{
		{
			Name: "two machines with empty disks boot into maintenance mode",
			Run:  steps(s.powerOn, s.eventually(bootLimit, inMaintenance(s.controlPlane()), inMaintenance(s.worker()))),
		},
		{
			Name: "the provider installs Talos, and both machines boot the installed system",
			Run:  steps(s.createCluster, s.eventually(rolloutLimit, s.onAll(bootedFromDisk, hasConfigFromDisk))),
		},
		{Name: "the provider bootstraps etcd", Run: s.eventually(bootLimit, s.on(s.controlPlane(), hasVoters(1)))},
		{Name: "the published kubeconfig works, and both Nodes are Ready", Run: s.healthy()},
	}
}

// install verifies that a new cluster has no drift. The restart makes the provider compare both machines, which it rarely does while idle.
var install = scenario{name: "install", checks: func(s *suite) []probe.Check {
	var controlPlane, worker revision
	return []probe.Check{
		{
			Name: "a restarted provider finds no drift and changes no machine for two poll intervals",
			Run: steps(
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read)),
				func(context.Context) error { return s.lab.KillProvider() },
				s.lab.StartProvider,
				s.lab.AwaitProvider,
				func(ctx context.Context) error { return s.pause(ctx, 2*providerPoll) },
				s.eventually(queryTimeout, s.settled, s.on(s.controlPlane(), controlPlane.isCurrent), s.on(s.worker(), worker.isCurrent)),
			),
		},
	}
}}

// healthy returns a step that waits until Talos, Kubernetes and the provider all report a healthy cluster.
func (s *suite) healthy() func(context.Context) error {
	return s.eventually(bootLimit, s.onAll(isReady), s.hasNodes(controlPlaneName, workerName), s.observedCurrentBoots, s.settled)
}

// observedCurrentBoots is met when the provider reports the current boot ID of each machine, so its status is not from before a reboot.
func (s *suite) observedCurrentBoots(ctx context.Context) error {
	for name, g := range map[string]*guest.Machine{controlPlaneName: s.controlPlane(), workerName: s.worker()} {
		m := &v1alpha1.TalosMachine{}
		if err := s.kube.Get(ctx, s.objectKey(name), m); err != nil {
			return err
		}
		reported := revision{bootID: m.Status.AtProvider.BootID}
		if err := s.on(g, reported.isSameBoot)(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) powerOn(context.Context) error {
	return forEach(s.guests, (*guest.Machine).PowerOn)
}

// afterPowerCut returns a step that power-cycles both machines and awaits conditions. The provider is stopped until they are
// met, so it cannot repair a change that the disks lost.
func (s *suite) afterPowerCut(conditions ...condition) func(context.Context) error {
	return s.afterPowerCutOf(s.guests, conditions...)
}

// afterPowerCutOf is like afterPowerCut for the given machines.
func (s *suite) afterPowerCutOf(guests []*guest.Machine, conditions ...condition) func(context.Context) error {
	return steps(
		func(context.Context) error {
			return errors.Join(s.lab.KillProvider(), forEach(guests, (*guest.Machine).PowerOff), forEach(guests, (*guest.Machine).PowerOn))
		},
		s.eventually(bootLimit, conditions...),
		s.lab.StartProvider,
		s.lab.AwaitProvider,
	)
}

func bootedFromDisk(ctx context.Context, c *talosclient.Client) error {
	cmdline, err := readFile(ctx, c, "/proc/cmdline")
	if err == nil && strings.Contains(cmdline, guest.DirectBootArgument) {
		return errors.New("the machine still runs the kernel that QEMU loaded")
	}
	return err
}
