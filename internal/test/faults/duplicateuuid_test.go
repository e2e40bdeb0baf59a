package faults

import (
	"context"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// taken gives a machine in maintenance mode the SMBIOS UUID of cp-1, and creates an approved control plane for it. Without
// LateInitialize it cannot pin a hardware address, so it stays blocked. The established member is not.
func taken(w *world) {
	before := w.now()
	w.box("twin")
	w.fault("twin", true, simulator.FaultDuplicateUUID)
	w.declare("twin", v1alpha1.RoleControlPlane, func(m *v1alpha1.TalosMachine) {
		m.Spec.ManagementPolicies = xpv2.ManagementPolicies{
			xpv2.ManagementActionObserve, xpv2.ManagementActionCreate, xpv2.ManagementActionUpdate, xpv2.ManagementActionDelete,
		}
	})
	w.tells("duplicate-uuid, of a blank machine", "twin", v1alpha1.TypeReachable, reasons.DuplicateUUID, "address as cp-1")
	w.ready("cp-1")
	cp1, err := w.machine(context.Background(), "cp-1")
	must(w.t, err)
	f, err := survey.NewWith(w, nil, nil, clock.RealClock{}).Objects(context.Background(), types.NamespacedName{
		Namespace: namespace, Name: clusterName,
	})
	must(w.t, err)
	if r := guard.Identity(f, facts.MachineID(cp1.GetUID())); r != nil {
		w.t.Errorf("the newcomer blocks cp-1: %s", r.Message)
	}
	w.nothingSent(before)
	w.members(declared)
	w.votes("cp-1")
	if stage := w.box("twin").Stage(); stage != "maintenance" {
		w.t.Errorf("the twin of cp-1 is in stage %q, want it blank", stage)
	}

	// What the text says: take Delete out, and delete it.
	w.change("twin", func(m *v1alpha1.TalosMachine) {
		m.Spec.ManagementPolicies = xpv2.ManagementPolicies{
			xpv2.ManagementActionObserve, xpv2.ManagementActionCreate, xpv2.ManagementActionUpdate,
		}
	})
	must(w.t, w.Delete(context.Background(), &v1alpha1.TalosMachine{Namespace: namespace, Name: "twin"}))
	w.removed("twin")
	w.fault("twin", false, simulator.FaultDuplicateUUID)
	w.ready("cp-1")
	w.nothingSent(before)
}
