package faults

import (
	"context"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// taken has a blank machine show the SMBIOS UUID of cp-1, which nobody could know before the first look at it. It is declared as an
// approved control plane, so it would get the keys of the cluster and join its etcd.
func taken(w *world) {
	before := w.now()
	w.box("twin")
	w.fault("twin", true, simulator.FaultDuplicateUUID)
	w.declare("twin", v1alpha1.RoleControlPlane)
	w.tells("duplicate-uuid, of a blank machine", "twin", v1alpha1.TypeReachable, reasons.DuplicateUUID, "address as cp-1")
	w.tells("duplicate-uuid, of the one whose it is", "cp-1", v1alpha1.TypeReachable, reasons.DuplicateUUID, "address as twin")
	w.nothingSent(before)
	w.members(declared)
	w.votes("cp-1")
	if stage := w.box("twin").Stage(); stage != "maintenance" {
		w.t.Errorf("the twin of cp-1 is in stage %q, want it blank", stage)
	}

	// What the text says: take Delete out, and delete it.
	w.change("twin", func(m *v1alpha1.TalosMachine) {
		m.Spec.ManagementPolicies = xpv2.ManagementPolicies{
			xpv2.ManagementActionObserve, xpv2.ManagementActionCreate, xpv2.ManagementActionUpdate, xpv2.ManagementActionLateInitialize,
		}
	})
	must(w.t, w.Delete(context.Background(), &v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "twin"}}))
	w.removed("twin")
	w.fault("twin", false, simulator.FaultDuplicateUUID)
	w.ready("cp-1")
	w.nothingSent(before)
}
