package watch

import (
	"context"
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// transitionTraits returns the traits of a machine that depends on the state of its cluster.
func transitionTraits(m *v1alpha1.TalosMachine) []trait {
	var traits []trait
	isControlPlane := m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane
	if isControlPlane {
		traits = append(traits, controlPlane)
	}
	if ready := m.GetCondition(xpv2.TypeReady).Reason; ready == reasons.AwaitingCluster || ready == reasons.MembershipUnknown {
		traits = append(traits, awaitsCluster)
	}
	// The other waits of a worker do not depend on other machines, or have their own events. Thousands of workers may be waiting.
	removal := m.GetCondition(v1alpha1.TypeRemoval)
	isRefused := m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true" &&
		m.GetCondition(v1alpha1.TypeRemovable).Status == corev1.ConditionFalse
	if (isControlPlane && (isRefused || removal.Status == corev1.ConditionFalse)) || removal.Reason == reasons.ClusterTransitioning {
		traits = append(traits, awaitsRemoval)
	}
	return traits
}

// clusterStateHandler enqueues the machines that depend on the readiness of a TalosCluster or on its etcd members. The reconcile that
// wrote the status has already refreshed the cached cluster state.
func (f finder) clusterStateHandler() handler.EventHandler {
	return handler.Funcs{UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
		was, known := e.ObjectOld.(*v1alpha1.TalosCluster)
		is, ok := e.ObjectNew.(*v1alpha1.TalosCluster)
		if !known || !ok {
			return
		}
		changed := func(t xpv2.ConditionType) bool { return was.GetCondition(t).Reason != is.GetCondition(t).Reason }
		var traits []trait
		if changed(xpv2.TypeReady) {
			traits = append(traits, awaitsCluster)
		}
		if changed(xpv2.TypeReady) || changed(v1alpha1.TypeEtcdHealthy) ||
			was.Status.AtProvider.ControlPlanes != is.Status.AtProvider.ControlPlanes {
			traits = append(traits, controlPlane, awaitsRemoval)
		}
		for _, t := range traits {
			for _, r := range requests(f.find(ctx, client.ObjectKeyFromObject(is), t)) {
				q.Add(r)
			}
		}
	}}
}

// removalHandler enqueues the blocked removals of a cluster when another machine is removed or deleted, or a control plane is uncordoned.
// It does not use the release of the lock, because a refused removal releases the lock and would trigger itself in a loop.
func (f finder) removalHandler(c Cache) handler.EventHandler {
	enqueue := func(ctx context.Context, m *v1alpha1.TalosMachine, q queue) {
		blocked := slices.DeleteFunc(requests(f.find(ctx, m.ClusterKey(), awaitsRemoval)), func(r reconcile.Request) bool {
			return r.Name == m.GetName()
		})
		if len(blocked) > 0 {
			c.Invalidate(m.ClusterKey())
		}
		for _, r := range blocked {
			q.Add(r)
		}
	}
	return handler.Funcs{
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			was, known := e.ObjectOld.(*v1alpha1.TalosMachine)
			if is, ok := e.ObjectNew.(*v1alpha1.TalosMachine); known && ok && unblocksRemovals(was, is) {
				enqueue(ctx, is, q)
			}
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) {
			if m, ok := e.Object.(*v1alpha1.TalosMachine); ok {
				enqueue(ctx, m, q)
			}
		},
	}
}

func unblocksRemovals(was, is *v1alpha1.TalosMachine) bool {
	isRemoved := func(m *v1alpha1.TalosMachine) bool {
		return m.GetCondition(v1alpha1.TypeRemoval).Reason == reasons.Removed
	}
	isUncordoned := was.Status.AtProvider.Cordoned && !is.Status.AtProvider.Cordoned
	return (isRemoved(is) && !isRemoved(was)) || (isUncordoned && is.Spec.ForProvider.Role == v1alpha1.RoleControlPlane)
}
