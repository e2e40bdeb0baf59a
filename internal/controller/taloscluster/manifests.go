package taloscluster

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
)

const purposeManifests = "update of CoreDNS and kube-proxy"

// manifestsTask returns a task that updates the bootstrap manifests after an upgrade, or nil.
func (e *external) manifestsTask(c *v1alpha1.TalosCluster, f facts.Cluster) task {
	switch upgrade.NextManifests(f, c.GetAnnotations()[v1alpha1.AnnotationManifests], progressOf(f, c, nil)) {
	case upgrade.RecordManifests:
		return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.recordManifests(ctx, c, f)
		}
	case upgrade.ApplyManifests:
		return e.syncManifests
	case upgrade.KeepManifests:
	}
	return nil
}

func (e *external) recordManifests(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) error {
	if err := e.annotate(ctx, c, v1alpha1.AnnotationManifests, upgrade.ManifestVersions(f)); err != nil {
		return fmt.Errorf("cannot record the CoreDNS and kube-proxy versions: %w", err)
	}
	return nil
}

// syncManifests applies the manifests under the lock, so that no machine changes meanwhile.
func (e *external) syncManifests(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	o, err := e.runStep(ctx, c, purposeManifests, func(f facts.Cluster) step.Decision {
		return upgrade.SyncManifests(f, progressOf(f, c, nil))
	})
	switch {
	case err != nil:
		return managed.ExternalUpdate{}, err
	case o.Result == step.Acted:
		m, _ := o.Observed.Machine(o.Machine)
		e.record.Event(
			c,
			event.Normal("UpdatedManifests", fmt.Sprintf("Updated CoreDNS, kube-proxy and the other bootstrap manifests from %s", m.Name)),
		)
		return managed.ExternalUpdate{}, e.recordManifests(ctx, c, o.Observed)
	case o.Reason == reasons.RollingOut:
		c.SetConditions(conditions.New(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RollingOut, fmt.Sprintf(
			"All machines are up to date, but %s. Resumes automatically when those pods are ready. If it does not, see kubectl describe "+
				"for those pods", o.Cause)))
	}
	e.hints.Set(name(c))
	return managed.ExternalUpdate{}, nil
}
