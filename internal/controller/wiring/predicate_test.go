package wiring

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestNeedsReconcile(t *testing.T) {
	deleted := metav1.Unix(1, 0)
	own, both := []string{v1alpha1.FinalizerMachine}, []string{v1alpha1.FinalizerMachine, "example.org/other"}

	for name, tc := range map[string]struct {
		before, after metav1.ObjectMeta
		want          bool
	}{
		"SpecChanged":  {metav1.ObjectMeta{Generation: 1}, metav1.ObjectMeta{Generation: 2}, true},
		"NotDeleted":   {metav1.ObjectMeta{Finalizers: both}, metav1.ObjectMeta{Finalizers: own}, false},
		"StatusUpdate": {metav1.ObjectMeta{Finalizers: own}, metav1.ObjectMeta{Finalizers: own, DeletionTimestamp: &deleted}, false},
		"Unblocked":    {metav1.ObjectMeta{Finalizers: both}, metav1.ObjectMeta{Finalizers: own, DeletionTimestamp: &deleted}, true},
	} {
		e := event.UpdateEvent{ObjectOld: &v1alpha1.TalosMachine{ObjectMeta: tc.before}, ObjectNew: &v1alpha1.TalosMachine{ObjectMeta: tc.after}}
		if got := NeedsReconcile().Update(e); got != tc.want {
			t.Errorf("%s: Update() = %t, want %t", name, got, tc.want)
		}
	}
}
