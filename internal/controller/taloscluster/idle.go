package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// isIdle reports whether a cluster is healthy, up to date and has no work. Observe calls it last. The facts must have been taken after
// the observation began, because older ones may lack the change that has triggered it.
func (e *external) isIdle(c *v1alpha1.TalosCluster, p promotionStatus, lock *clusterlock.Info, began, takenAt time.Time) bool {
	for _, t := range []xpv2.ConditionType{xpv2.TypeReady, v1alpha1.TypeEtcdHealthy, v1alpha1.TypeRolledOut} {
		if is := c.GetCondition(t); is.Status != corev1.ConditionTrue && (is.Reason != reasons.AwaitingPredecessor || !p.mayIdle) {
			return false
		}
	}
	_, awaitsRenewal := c.GetAnnotations()[v1alpha1.AnnotationRenewCredentials]
	isConfirmed := c.Status.AtProvider.Etcd.UnconfirmedSince == nil
	return e.probeOf != nil && isConfirmed && e.todo == nil && !awaitsRenewal && lock == nil && !takenAt.Before(began)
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
