package e2etalos

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// patchUpgrades verifies a Kubernetes upgrade, the recovery from a failed installer, and the upgrade of a reset machine that has the
// earlier Talos version.
var patchUpgrades = pair.booted(scenario{
	name: "patch-upgrades", needsNextPatch: true, providerEnv: []string{doubleWait}, checks: (*suite).patchUpgradeChecks,
})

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
		{Name: "a deleted worker returns to maintenance mode with Talos " + current, Run: s.removeWorker()},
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
			Run:  s.afterPowerCutOf(s.guests[:1], s.on(s.controlPlane(), runsTalos(current), hasKubeletImage(kubernetes))),
		},
		{
			Name: "it runs Talos " + next + " after ichorctl retry",
			Run: steps(
				func(ctx context.Context) error {
					_, err := s.runCommand(ctx, s.lab.Program("ichorctl"), "retry", controlPlaneName)
					return err
				},
				s.eventually(rolloutLimit, s.on(s.controlPlane(), runsTalos(next), isReady), s.hasNodes(controlPlaneName), s.settled),
			),
		},
		{
			Name: "the worker joins with Talos " + current + ", and its Node has a taint while the rollout is paused",
			Run: steps(
				swapInstallers,
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "inspection" }),
				func(ctx context.Context) error {
					return s.create(ctx, s.newMachine(workerName, v1alpha1.RoleWorker, s.worker()))
				},
				s.eventually(bootLimit, s.hasNodes(controlPlaneName, workerName)),
				s.isOutdated(workerName, true),
				s.eventually(queryTimeout, s.on(s.worker(), runsTalos(current))),
			),
		},
		{
			Name: "the worker runs Talos " + next + " after the pause, and the taint is removed",
			Run: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "" }),
				s.eventually(rolloutLimit, s.isOutdated(workerName, false)),
				s.on(s.worker(), runsTalos(next)),
				s.healthy(), s.eventually(queryTimeout, s.runsKubernetes(kubernetes)),
			),
		},
	}
}

// isOutdated is met when the presence of the taint for an outdated image on a Node is as wanted.
func (s *suite) isOutdated(name string, want bool) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		node, err := c.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		isTainted := slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == v1alpha1.TaintOutdatedImage })
		return expect("the presence of the taint "+v1alpha1.TaintOutdatedImage, isTainted, want)
	}
}
