package talosmachine

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// pullImages pulls the images of a Kubernetes upgrade in the background. No machine is upgraded before all machines have them.
func (e *external) pullImages(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	done, err := e.fetchImages(ctx, mg)
	switch {
	case err != nil:
		status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ImageUnavailable, conditions.Sentence(err))
	case done:
		e.requeueSoon(mg)
	default:
		status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.Upgrading, "The machine is pulling the images for "+
			"Kubernetes "+versions.Step(e.cluster).Kubernetes+". The upgrade starts when all machines have them")
		e.requeueAfterWait(mg)
	}
	return err
}

// fetchImages advances the pull of the Kubernetes images, and records its result in the status.
func (e *external) fetchImages(ctx context.Context, mg *v1alpha1.TalosMachine) (done bool, err error) {
	version, config := versions.Step(e.cluster).Kubernetes, &mg.Status.AtProvider.Config
	switch done, err = e.fetch(ctx, mg, "Kubernetes "+version, *e.observed.drift.Images); {
	case done:
		config.Images, config.PullFailed = version, ""
	case errors.As(err, new(*act.PullError)):
		config.PullFailed = version
	}
	return done, e.observed.drift.Screen.HideError(err)
}

func (e *external) fetch(ctx context.Context, mg *v1alpha1.TalosMachine, purpose string, i spec.Images) (done bool, err error) {
	t := act.Target{
		ID: idOf(mg), Name: mg.GetName(), Namespace: mg.GetNamespace(), UUID: mg.PinnedUUID(), HardwareAddress: mg.PinnedHardwareAddress(),
	}
	return e.actor.FetchImages(ctx, t, e.clients, mg.Address(), act.Images{For: purpose, Pods: i.Pods, System: i.System})
}

// setInstallerPullStatus records that the installer of a Talos upgrade could not be pulled, until a later step has succeeded.
func (v configWorkflow) setInstallerPullStatus(o step.Outcome) {
	switch config := &v.mg.Status.AtProvider.Config; {
	case errors.As(o.Cause, new(*act.PullError)):
		config.PullFailed = v.config.Upgrade.Image
	case o.Result == step.Acted && o.Step != step.InstallTalos && config.PullFailed == v.config.Upgrade.Image:
		config.PullFailed = ""
	}
}

// retryInstallerPull forgets a failed installer pull after an error in the change that precedes the upgrade. That change may need the new
// Talos version.
func (e *external) retryInstallerPull(mg *v1alpha1.TalosMachine) {
	if config := &mg.Status.AtProvider.Config; !e.observed.drift.Config.IsUpgrade() &&
		config.PullFailed != versions.Step(e.cluster).Kubernetes {
		config.PullFailed = ""
	}
}

// failedPull describes the failed pull that defers the Kubernetes upgrade of the machine, if any. f has all machines with a failed pull.
func (e *external) failedPull(f facts.Cluster, mg *v1alpha1.TalosMachine) string {
	desired := versions.Step(e.cluster).Kubernetes
	notice := upgrade.FailedPullNotice(f, idOf(mg), desired, e.cluster.GetAnnotations()[v1alpha1.AnnotationKubelets])
	config, _ := e.observed.Config.Get()
	if running, err := machineconfig.Parse(config.Active); err != nil || !upgrade.IsKubeletOutdated(running.KubeletVersion(), desired) {
		return ""
	}
	return notice
}
