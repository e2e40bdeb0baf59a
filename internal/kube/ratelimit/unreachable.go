package ratelimit

import (
	"context"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// BulkPriority is the priority of the workers of a changed cluster. It is also the highest priority of an unreachable object without work
// in progress, whose reconciles last until the connection times out. Both can be thousands of requests, so they share one priority.
const BulkPriority = lowPriority + 1

// isUnreachable reports whether the last reconcile of an object could not reach its machine or cluster.
func isUnreachable(o client.Object) bool {
	switch o := o.(type) {
	case *v1alpha1.TalosMachine:
		c := o.GetCondition(v1alpha1.TypeReachable)
		return c.Status == corev1.ConditionFalse || c.Reason == reasons.ProxyFailed
	case *v1alpha1.TalosCluster:
		reason := o.GetCondition(xpv2.TypeReady).Reason
		return reason == reasons.EtcdUnknown || reason == reasons.APIUnavailable
	}
	return false
}

// Disconnected returns the handler for objects whose connection has just broken, and whose status does not show that yet.
func Disconnected() handler.EventHandler {
	return handler.Funcs{GenericFunc: func(_ context.Context, e event.GenericEvent, q requests) {
		Enqueue(q, BulkPriority, 0, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(e.Object)})
	}}
}
