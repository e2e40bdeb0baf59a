package talosmachine

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// renderForMedium returns the first configuration of a machine, or an error if the machine would reject it. A machine in maintenance
// mode validates a configuration against the Talos version of its boot medium, not against the version that it installs.
func (e *external) renderForMedium(ctx context.Context, mg *v1alpha1.TalosMachine) ([]byte, error) {
	medium, known := e.seen.Live.TalosVersion.Get()
	if !known {
		return nil, fmt.Errorf("cannot configure %q: its Talos version is unknown: %s", mg.GetName(), e.seen.Live.TalosVersion.Why())
	}
	desired := newest(e.cluster.Spec.ForProvider.Versions.Talos, compat.Oldest(e.cluster.Status.AtProvider.Versions.Talos))
	config, err := e.render(ctx, mg, facts.Of(medium))
	if err == nil {
		err = checkKubernetes(medium, config)
	}
	if err == nil || compat.Minor(medium) == compat.Minor(desired) {
		return config, err
	}
	// The medium is the cause only if the desired Talos version accepts the configuration.
	if _, otherErr := e.render(ctx, mg, facts.Of(desired)); otherErr != nil {
		return nil, otherErr
	}
	err = fmt.Errorf("the machine runs Talos %s in maintenance mode and would reject its configuration: %w. Boot it from a Talos %s medium",
		medium, err, desired)
	mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected, sentence(err))
	return nil, err
}

// checkKubernetes returns an error unless the Talos version supports each Kubernetes version in the configuration.
func checkKubernetes(talosVersion string, config []byte) error {
	all, err := machineconfig.KubernetesVersions(config)
	if err != nil {
		return err
	}
	for _, v := range all {
		if err := compat.CheckKubernetes(talosVersion, v); err != nil {
			return fmt.Errorf("cannot use Kubernetes %s: %w", v, err)
		}
	}
	return nil
}
