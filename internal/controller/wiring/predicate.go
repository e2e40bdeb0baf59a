package wiring

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// NeedsReconcile accepts changes to the desired state of a managed resource, and the removal of another finalizer during its deletion.
// The managed reconciler does not start a deletion while the finalizer of another controller exists, and retries only with its backoff of
// up to a minute.
func NeedsReconcile() predicate.Predicate {
	return predicate.Or(resource.DesiredStateChanged(), predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return meta.WasDeleted(e.ObjectNew) && len(e.ObjectNew.GetFinalizers()) < len(e.ObjectOld.GetFinalizers())
	}})
}
