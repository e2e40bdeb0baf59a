package ratelimit

import (
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// Later lets through what happens after the start. It is for objects that wake others up: at the start all of those have their first look
// anyway, and to find out ten thousand times whom to wake takes longer than that.
func Later() predicate.Predicate {
	return predicate.Funcs{CreateFunc: func(e event.CreateEvent) bool { return !e.IsInInitialList }}
}
