package e2etalos

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// missingInstaller is a repository that the registry of the lab lacks.
const missingInstaller = "registry.example.org/missing:"

// installationChecks installs a control plane node, and a worker if there is a second guest.
func (s *suite) installationChecks() []probe.Check {
	return []probe.Check{
		s.firstBoot(),
		{
			Name: "the provider installs Talos, and the machines boot the installed system",
			Run:  steps(s.createCluster, s.eventually(rolloutLimit, s.onAll(bootedFromDisk, hasConfigFromDisk))),
		},
		{Name: "the provider bootstraps etcd", Run: s.eventually(bootLimit, s.on(s.controlPlane(), hasVoters(1)))},
		{Name: "the published kubeconfig works, and the Nodes are Ready", Run: s.healthy()},
	}
}

func (s *suite) firstBoot() probe.Check {
	var booted []condition
	for _, g := range s.guests {
		booted = append(booted, inMaintenance(g))
	}
	return probe.Check{
		Name: "the machines with empty disks boot into maintenance mode",
		Run:  steps(s.powerOn, s.eventually(bootLimit, booted...)),
	}
}

// install creates a cluster despite wrong installers and an older boot medium, and verifies a good and a bad change without a reboot.
var install = pair.uninstalled(scenario{name: "install", needsPreviousMinor: true, checks: func(s *suite) []probe.Check {
	return slices.Concat([]probe.Check{s.firstBoot()}, s.wrongInstallerChecks(), s.olderMediumChecks(), s.liveChangeChecks(), []probe.Check{
		{Name: "the machines shut down, and other scenarios get a copy", Run: s.saveCopy(pair)},
	})
}})

// wrongInstallerChecks leave a control plane node, and a worker in maintenance mode. The installer of Talos 1.14 runs in stage booting,
// and retries within the same boot.
func (s *suite) wrongInstallerChecks() []probe.Check {
	version, worker := s.artifacts.Talos, &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(workerName)}
	add := func(name string, role v1alpha1.MachineRole, g *guest.Machine) func(context.Context) error {
		m := s.newMachine(name, role, g)
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: missingInstaller + version}
		return func(ctx context.Context) error { return s.create(ctx, s.newProviderConfig(), s.newCluster(), m) }
	}
	return []probe.Check{
		{
			Name: "Talos keeps pulling an installer that does not exist, in stage booting",
			Run: steps(add(controlPlaneName, v1alpha1.RoleControlPlane, s.controlPlane()),
				s.eventually(bootLimit, s.on(s.controlPlane(), pullsMissingInstaller, inStage(runtime.MachineStageBooting)))),
		},
		{
			Name: "the control plane node installs the corrected image, and etcd is bootstrapped",
			Run: steps(s.editMachine(controlPlaneName, `{"installer":null}`),
				s.eventually(rolloutLimit, s.on(s.controlPlane(), bootedFromDisk, hasConfigFromDisk, runsTalos(version), hasVoters(1)))),
		},
		{
			Name: "the removal of a worker whose installer fails stops it at once, and ends after a power cycle",
			Run: steps(s.eventually(bootLimit, s.hasNodes(controlPlaneName)), add(workerName, v1alpha1.RoleWorker, s.worker()),
				s.eventually(bootLimit, s.on(s.worker(), pullsMissingInstaller)),
				s.requestRemoval(worker), s.eventually(2*time.Minute, unreachable(s.worker())),
				func(context.Context) error { return errors.Join(s.worker().PowerOff(), s.worker().PowerOn()) },
				s.eventually(bootLimit, s.isGone(worker), inMaintenance(s.worker()))),
		},
	}
}

// olderMediumChecks add the worker. Its boot medium rejects the documents of the isolation patch, so its own patch first
// points discovery to the host.
func (s *suite) olderMediumChecks() []probe.Check {
	worker, medium := s.worker(), s.artifacts.PreviousTalos
	changeMedium := func(context.Context) error {
		err := worker.PowerOff()
		worker.Medium = medium
		return errors.Join(err, worker.PowerOn())
	}
	isolate := func(scope v1alpha1.PatchScope) func(context.Context) error {
		return s.edit(func(p *v1alpha1.TalosClusterParameters) {
			i := slices.IndexFunc(p.ConfigPatches, func(c v1alpha1.ClusterConfigPatch) bool { return c.Inline == isolationDocuments })
			p.ConfigPatches[i].Scope = scope
		})
	}
	m := s.newMachine(workerName, v1alpha1.RoleWorker, worker)
	m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{
		Inline: "{apiVersion: v1alpha1, kind: StaticHostConfig, name: " + guest.Host.String() + ", hostnames: [discovery.talos.dev]}",
	}}
	return []probe.Check{
		{
			Name: "the worker installs Talos " + s.artifacts.Talos + " from a boot medium with " + medium,
			Run: steps(changeMedium, s.eventually(bootLimit, insecurely(worker, runsTalos(medium))), isolate(v1alpha1.PatchScopeControlPlane),
				func(ctx context.Context) error { return s.create(ctx, m) },
				s.eventually(rolloutLimit, s.on(worker, bootedFromDisk, runsTalos(s.artifacts.Talos)))),
		},
		{
			Name: "it receives the configuration form of the cluster, and the cluster is healthy",
			Run: steps(s.editMachine(workerName, `{"configPatches":null}`), isolate(v1alpha1.PatchScopeAll),
				s.eventually(rolloutLimit, s.on(worker, hasDocument("KubeletConfig", true))), s.healthy()),
		},
	}
}

// liveChangeChecks restart the provider, so that it compares both machines. It rarely does that while it is idle.
func (s *suite) liveChangeChecks() []probe.Check {
	applied := hasFile("/proc/sys/vm/max_map_count", "1000000")
	var controlPlane, worker revision
	record := s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read))
	powerCut := probe.Check{
		Name: "both machines have the sysctl after a power cut, while the provider is stopped",
		Run:  steps(s.eventually(queryTimeout, s.onAll(applied)), s.afterPowerCut(s.onAll(applied, hasConfigFromDisk))),
	}
	return slices.Concat([]probe.Check{
		{
			Name: "a sysctl patch reaches both machines without a reboot",
			Run: steps(
				record, s.setPatch("sysctl", v1alpha1.PatchScopeAll, `machine: {sysctls: {vm.max_map_count: "1000000"}}`),
				s.eventually(rolloutLimit, s.settled),
				s.eventually(queryTimeout, s.on(s.controlPlane(), applied, controlPlane.isSameBoot), s.on(s.worker(), applied, worker.isSameBoot)),
			),
		},
		{
			Name: "a restarted provider changes no machine",
			Run: steps(
				record, func(context.Context) error { return s.lab.KillProvider() }, s.lab.StartProvider, s.lab.AwaitProvider,
				func(ctx context.Context) error { return s.pause(ctx, providerPoll/2) },
				s.eventually(queryTimeout, s.settled, s.on(s.controlPlane(), controlPlane.isCurrent), s.on(s.worker(), worker.isCurrent)),
			),
		},
	}, s.firewallChecks(&worker), []probe.Check{powerCut, {Name: "the cluster is healthy", Run: s.healthy()}})
}

func pullsMissingInstaller(ctx context.Context, c *talosclient.Client) error {
	install, err := safe.StateGetByID[*runtime.UnattendedInstallStatus](ctx, c.COSI, runtime.UnattendedInstallStatusID)
	if err != nil {
		return err
	}
	return errors.Join(probe.ContainsAll(install.TypedSpec().Image, missingInstaller),
		expect("the phase of the installation", install.TypedSpec().Phase, runtime.UnattendedInstallPhaseInstalling))
}

// healthy returns a step that waits until Talos, Kubernetes and the provider all report a healthy cluster.
func (s *suite) healthy() func(context.Context) error {
	return s.eventually(bootLimit,
		s.onAll(isReady), s.hasNodes(s.machineNames()...), s.hasReadyDaemonSets, s.observedCurrentBoots, s.settled)
}

// observedCurrentBoots is met when the provider reports the current boot ID of each machine, so its status is not from before a reboot.
func (s *suite) observedCurrentBoots(ctx context.Context) error {
	for i, name := range s.machineNames() {
		m := &v1alpha1.TalosMachine{}
		if err := s.kube.Get(ctx, s.objectKey(name), m); err != nil {
			return err
		}
		reported := revision{bootID: m.Status.AtProvider.BootID}
		if err := s.on(s.guests[i], reported.isSameBoot)(ctx); err != nil {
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
