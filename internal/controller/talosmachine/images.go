package talosmachine

import (
	"context"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// imagesDue are those of a newer Kubernetes that the machine has to fetch before any machine of the cluster is upgraded to it.
func (e *external) imagesDue(mg *v1alpha1.TalosMachine) (act.Images, error) {
	wanted := e.cluster.Spec.ForProvider.Versions.Kubernetes
	config, known := e.seen.Config.Get()
	if !known || e.seen.desired == nil || mg.Status.AtProvider.Config.Images == wanted ||
		!compat.Newer(wanted, machineconfig.KubeletVersion(config.Active)) {
		return act.Images{}, nil
	}
	pods, kubelet, err := machineconfig.NextImages(e.seen.desired, config.Active, wanted)
	return act.Images{For: "Kubernetes " + wanted, Pods: pods, System: kubelet}, err
}

// fetchImages has the machine fetch what it will need. One that cannot keeps all others from the upgrade, while everything still runs.
func (e *external) fetchImages(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	i := e.seen.images
	t := act.Target{ID: idOf(mg), Name: mg.GetName(), UUID: strings.ToLower(mg.PinnedUUID())}
	done, err := e.actor.FetchImages(ctx, t, e.clients.Machine(mg.Spec.ForProvider.Address), i)
	switch {
	case err != nil:
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ImageUnavailable, sentence(err))
	case done:
		mg.Status.AtProvider.Config.Images = e.cluster.Spec.ForProvider.Versions.Kubernetes
		e.soon(mg)
	default:
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, xpv2.ConditionReason(reasons.Upgrading),
			"The machine fetches the images of "+i.For+". No machine is upgraded before all have them")
		e.wait(mg)
	}
	return err
}
