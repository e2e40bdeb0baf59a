package taloscluster

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// markIfIdle replaces the polls of the cluster with probes if it is healthy, up to date and has no work. Observe calls it last.
func (e *external) markIfIdle(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) {
	for _, t := range []xpv2.ConditionType{xpv2.TypeReady, v1alpha1.TypeEtcdHealthy, v1alpha1.TypeRolledOut} {
		if c.GetCondition(t).Status != corev1.ConditionTrue {
			return
		}
	}
	if e.probeOf != nil && e.todo == nil && (e.nextSnapshot.IsZero() || e.nextSnapshot.After(e.clock.Now())) {
		idle.Mark(ctx, e.probeOf(name(c), f), e.nextSnapshot)
	}
}

// labelTask returns a task that adds the cluster label to the connection Secret, or nil. Only Secrets with that label are watched, and
// the publisher of the managed reconciler cannot set it.
func (e *external) labelTask() task {
	if e.unwatched == nil {
		return nil
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		labeled := e.unwatched.DeepCopy()
		meta.AddLabels(labeled, map[string]string{v1alpha1.LabelCluster: c.GetName()})
		if err := optimistic.Patch(ctx, e.kube, e.unwatched, labeled); err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot label the connection Secret %q: %w", labeled.GetName(), err)
		}
		return managed.ExternalUpdate{}, nil
	}
}
