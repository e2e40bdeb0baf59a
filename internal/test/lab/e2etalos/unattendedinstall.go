package e2etalos

import (
	"context"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// documentsPatch and controlPlaneDocumentsPatch have the lab's settings in the configuration form of Talos 1.14.
const (
	documentsPatch = `machine:
  sysctls:
    kernel.panic_on_oops: "1"
---
{apiVersion: v1alpha1, kind: KubeletConfig, config: {makeIPTablesUtilChains: false}}
---
{apiVersion: v1alpha1, kind: DiscoveryServiceConfig, name: default, $patch: delete}
`
	controlPlaneDocumentsPatch = `{apiVersion: v1alpha1, kind: KubeSchedulerConfig, enabled: false}
---
{apiVersion: v1alpha1, kind: KubeProxyConfig, enabled: false}
---
{apiVersion: v1alpha1, kind: KubeCoreDNSConfig, enabled: false}
`
)

// unattendedInstall creates a cluster with Talos 1.14, whose installer runs in stage booting and retries within the same boot.
var unattendedInstall = scenario{
	name: "unattended-install", guests: []guest.Spec{{NextMinor: true}, {NextMinor: true}},
	checks: func(s *suite) []probe.Check {
		version := s.artifacts.NextMinorTalos
		missing := &v1alpha1.Installer{Image: "registry.example.org/missing:" + version}
		add := func(name string, role v1alpha1.MachineRole, g *guest.Machine, installer *v1alpha1.Installer) func(context.Context) error {
			m := s.newMachine(name, role, g)
			m.Spec.ForProvider.Installer = installer
			return func(ctx context.Context) error { return s.create(ctx, m) }
		}
		correct := func(ctx context.Context) error {
			patch := client.RawPatch(client.Merge.Type(), []byte(`{"spec":{"forProvider":{"installer":null}}}`))
			return s.kube.Patch(ctx, &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(controlPlaneName)}, patch)
		}
		return []probe.Check{
			{
				Name: "two machines with empty disks boot Talos " + version + " into maintenance mode",
				Run:  steps(s.powerOn, s.eventually(bootLimit, inMaintenance(s.controlPlane()), inMaintenance(s.worker()))),
			},
			{
				Name: "an installer that does not exist fails in stage booting",
				Run: steps(
					s.createNextMinorCluster, add(controlPlaneName, v1alpha1.RoleControlPlane, s.controlPlane(), missing),
					s.eventually(bootLimit, s.on(s.controlPlane(), hasFailedInstaller, inStage(runtime.MachineStageBooting))),
				),
			},
			{
				Name: "the control plane node installs the corrected image, and etcd is bootstrapped",
				Run:  steps(correct, s.eventually(rolloutLimit, s.on(s.controlPlane(), bootedFromDisk, runsTalos(version), hasVoters(1)))),
			},
			{
				Name: "the removal of a worker whose installer fails returns it to maintenance mode",
				Run: steps(
					add(workerName, v1alpha1.RoleWorker, s.worker(), missing),
					s.eventually(bootLimit, s.hasNodes(controlPlaneName), s.on(s.worker(), hasFailedInstaller)), s.removeWorker(),
				),
			},
			{
				Name: "the worker joins with the default installer, and the cluster is healthy",
				Run: steps(
					add(workerName, v1alpha1.RoleWorker, s.worker(), nil),
					s.eventually(rolloutLimit, s.on(s.worker(), bootedFromDisk, hasConfigFromDisk, runsTalos(version))), s.healthy(),
				),
			},
		}
	},
}

func (s *suite) createNextMinorCluster(ctx context.Context) error {
	cluster := s.newCluster()
	cluster.Spec.ForProvider.Versions.Talos = s.artifacts.NextMinorTalos
	cluster.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{
		{Inline: servicesPatch},
		{Inline: documentsPatch},
		{Scope: v1alpha1.PatchScopeControlPlane, Inline: controlPlaneDocumentsPatch},
		{Scope: v1alpha1.PatchScopeControlPlane, Inline: slowEtcdPatch},
	}
	return s.create(ctx, s.newProviderConfig(), cluster)
}

func hasFailedInstaller(ctx context.Context, c *talosclient.Client) error {
	install, err := safe.StateGetByID[*runtime.UnattendedInstallStatus](ctx, c.COSI, runtime.UnattendedInstallStatusID)
	if err != nil {
		return err
	}
	return expect("the phase of the installation", install.TypedSpec().Phase, runtime.UnattendedInstallPhaseFailed)
}
