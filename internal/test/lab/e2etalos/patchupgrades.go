package e2etalos

import (
	"context"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// patchUpgrades verifies a Kubernetes upgrade and the recovery from a failed installer, on one control plane node.
var patchUpgrades = scenario{
	name: "patch-upgrades", profile: withPods, guests: []guest.Spec{{CPUs: 2}}, needsNextPatch: true, providerEnv: []string{doubleWait},
	checks: func(s *suite) []probe.Check { return slices.Concat(s.installationChecks(), s.patchUpgradeChecks()) },
}

func (s *suite) patchUpgradeChecks() []probe.Check {
	const kubernetes = talosimage.NextKubernetes
	current, next := s.artifacts.Talos, s.artifacts.NextPatchTalos
	swapInstallers := func(context.Context) error {
		s.network.SwapImages(talosimage.FactoryInstaller(next), talosimage.FailingInstaller)
		return nil
	}
	var before revision
	return []probe.Check{
		s.kubernetesUpgrade(kubernetes),
		{
			Name: "the control plane node restarts into Talos " + current + " after its installer has failed",
			Run: steps(
				s.eventually(queryTimeout, s.on(s.controlPlane(), before.read)),
				swapInstallers,
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Talos = next }),
				s.eventually(rolloutLimit, s.on(s.controlPlane(), before.hasRebooted, runsTalos(current)),
					s.reports(controlPlaneName, v1alpha1.TypeConfigApplied, reasons.RolledBack)),
			),
		},
		{
			Name: "it also boots Talos " + current + " and selects the new kubelet after a power cut, while the provider is stopped",
			Run:  s.afterPowerCut(s.on(s.controlPlane(), runsTalos(current), hasKubeletImage(kubernetes))),
		},
		{
			Name: "it runs Talos " + next + " after ichorctl retry",
			Run: steps(
				func(ctx context.Context) error {
					_, err := s.runCommand(ctx, s.lab.Program("ichorctl"), "retry", controlPlaneName)
					return err
				},
				s.eventually(rolloutLimit, s.on(s.controlPlane(), runsTalos(next))),
				s.healthy(), s.eventually(queryTimeout, s.runsKubernetes(kubernetes)),
			),
		},
	}
}
