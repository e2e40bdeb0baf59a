package advice

import (
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const byComposition = "apiextensions.crossplane.io/composed/something"

// relist has the topology list w-2 with another address, without approving it.
func (w *world) relist(address string) { w.topology.Spec.Pools[0].Machines[1].Address = address }

// approvedElsewhere is a topology with a machine that is approved past it, at an address that was wrong; elsewhere says when.
func approvedElsewhere(when func(w *world, approve func())) func(w *world) {
	return func(w *world) {
		composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
		listed := w.listed("w-2")
		listed.Address, listed.Approved = wrongAddress, false
		w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, listed)
		w.turn()
		when(w, func() {
			w.editMachine(cluster+"-w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = true })
		})
	}
}

const wrongAddress = "192.0.2.77"

func (w *world) approveListed() { w.topology.Spec.Pools[0].Machines[1].Approved = true }

// takeBack the new address: the machine is at the old one after all.
func (w *world) takeBack() {
	w.box("w-2").Address = wrongAddress
	w.relist(wrongAddress)
}

// approvalStories follow what is said to those who may not approve machines. Whom the API server sends to which webhook is proved
// on a real one, in the tests of package webhook.
var approvalStories = []story{
	{
		name:  "MayNotApprove",
		begin: func(w *world) { w.grown(1, "cp-1"); w.tenant = true; w.add("w-1") },
		told:  refusal, ends: ready("w-1"),
		ways: []follow{{words: "Omit approved, and have a user with that permission set it", do: func(w *world, _ string) {
			w.declare(w.box("w-1"), unapproved)
			w.tenant = false
			w.approve("w-1")
		}}},
	},
	{
		name: "MayNotMove",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("w-1").Address = "192.0.2.99"
			w.await("it does not answer", func(w *world) bool { return !ready("w-1")(w) })
			w.tenant = true
			w.correctAddress("w-1")
		},
		told: refusal, ends: ready("w-1"),
		ways: []follow{
			{words: "Keep its site, addresses, uuid, maintenanceFingerprint and role unchanged", do: func(w *world, _ string) {
				w.box("w-1").Address = w.machine("w-1").Spec.ForProvider.Address
				w.relabel("w-1", "a")
				if w.refused != "" {
					w.t.Error(w.refused)
				}
			}},
			{words: "have a user with that permission change them", do: func(w *world, _ string) { w.tenant = false; w.correctAddress("w-1") }},
		},
	},
	{
		name: "Composed",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.manager = byComposition
			w.add("w-1")
		},
		told: refusal,
		ends: ready("w-1"),
		ways: []follow{
			{words: "Omit approved from the Composition. Then have a user with permission to approve machines set it", do: func(w *world, _ string) {
				w.declare(w.box("w-1"), unapproved)
				w.manager = ""
				w.approve("w-1")
			}},
		},
	},
	{
		name: "ApprovedAtAnotherAddress",
		begin: approvedElsewhere(func(w *world, approve func()) {
			approve()
			w.turn()
			w.relist(w.box("w-2").Address)
		}),
		told: saysOf(topologyv1.TypeValid), ends: ready(cluster + "-w-2"),
		ways: []follow{
			{words: "Set approved: true for it, which requires permission to approve machines", do: func(w *world, _ string) { w.approveListed() }},
			{words: `set address back to "` + wrongAddress + `"`, do: func(w *world, _ string) { w.takeBack() }},
		},
	},
	{
		name: "ApprovedMeanwhile",
		begin: approvedElsewhere(func(w *world, approve func()) {
			w.relist(w.box("w-2").Address)
			w.meanwhile = approve
			w.turn()
		}),
		told: refusal, ends: ready(cluster + "-w-2"),
		ways: []follow{
			{words: "Set approved: true for the machine in the topology, which requires permission to approve machines",
				do: func(w *world, _ string) { w.approveListed() }},
			{words: "undo the change", do: func(w *world, _ string) { w.takeBack() }},
		},
	},
}

func unapproved(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false }

func (w *world) approve(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = true })
}
