package ratelimit

import (
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// SkipInitialList returns a predicate that drops the create events of the initial list. Use it for watches that enqueue other objects.
// Every object is reconciled at startup anyway, and mapping 10,000 events would take longer than those reconciles.
func SkipInitialList() predicate.Predicate {
	return predicate.Funcs{CreateFunc: func(e event.CreateEvent) bool { return !e.IsInInitialList }}
}
