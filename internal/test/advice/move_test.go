package advice

import (
	"bytes"
	"testing"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const newLease = "192.0.2.99"

// reportAddresses makes the kubelets keep the addresses of their Nodes up to date.
func (w *world) reportAddresses() {
	for i, b := range w.Machines {
		b.HardwareAddresses = []string{"00:00:5e:00:53:0" + string(rune('1'+i))}
		b.Boots++ // The provider reads them once for each boot.
	}
	w.turn()
	w.turn()
}

func (w *world) composeTwoWorkers() {
	composing(1, func(s *topologyv1.TalosTopologySpec) {
		s.Pools[0].Machines = append(s.Pools[0].Machines, w.listed("w-2"))
	}, "cp-1")(w)
	w.await("w-2 has joined", ready(cluster+"-w-2"))
	w.reportAddresses()
}

func isAt(name, address string) func(*world) bool {
	return func(w *world) bool { return ready(name)(w) && w.machine(name).Address() == address }
}

var moveStories = []story{{
	name: "ControlPlaneHasMoved",
	begin: func(w *world) {
		composing(3, func(*topologyv1.TalosTopologySpec) {}, "cp-1", "cp-2", "cp-3")(w)
		w.reportAddresses()
		w.box("cp-1").Address = newLease
	},
	told: condition(firstControlPlane, v1alpha1.TypeReachable), ends: ready(firstControlPlane),
	ways: []follow{
		{words: "Give the machine its old address back", do: func(w *world, _ string) {
			w.box("cp-1").Address = w.topology.Spec.ControlPlanes.Machines[0].Address
		}},
		{
			words: "correct spec.forProvider.address",
			do:    func(w *world, _ string) { w.topology.Spec.ControlPlanes.Machines[0].Address = newLease },
		},
	},
}}

func TestWorkersSwapTheirLeases(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.composeTwoWorkers()
	one, two := w.box("w-1"), w.box("w-2")
	config := one.Active
	one.Address, two.Address = two.Address, one.Address
	w.await("w-1 is followed", isAt(firstWorker, one.Address))
	w.await("w-2 is followed", isAt(cluster+"-w-2", two.Address))
	if !bytes.Equal(config, one.Active) {
		t.Error("the move has changed the configuration")
	}
	w.removals("w-1")
	w.await("w-1 is removed", gone(firstWorker))
	if one.Active != nil || two.Active == nil {
		t.Error("the removal has reset the wrong machine")
	}
}

func TestMoveNeedsProof(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*world, *box){
		"OtherCluster": func(_ *world, b *box) { b.Foreign = true },
		"OtherUUID":    func(_ *world, b *box) { b.FirmwareUUID, b.UUID = b.UUID, "4c4c4544-0044-4a10-8030-b9c04f303799" },
		"Clone":        func(_ *world, b *box) { b.HardwareAddresses, b.Boots = []string{"00:00:5e:00:53:99"}, b.Boots+1 },
		"Blank":        func(w *world, _ *box) { w.turn(); w.wipe("w-1") },
		"Policy": func(w *world, _ *box) {
			c := &v1alpha1.ClusterProviderConfig{Name: "policy"}
			c.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"192.0.2.0/26"}}
			w.must(w.Create(w.t.Context(), c))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
			w.reportAddresses()
			w.box("w-1").Address = newLease
			change(w, w.box("w-1"))
			for range 5 {
				w.turn()
			}
			if moved := w.machine(firstWorker).Status.AtProvider.Moved; moved != nil {
				t.Errorf("the provider has followed it: %+v", moved)
			}
		})
	}
}

func TestControlPlanesFromAnInventory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.declareTopology(3)
	w.topology.Spec.ControlPlanes.From = &topologyv1.Source{Inventory: "rack"}
	for _, name := range []string{"a", "b", "c", "d"} {
		w.stock("rack", name, true)
	}
	w.composeAll([]string{"cp-a", "cp-b", "cp-c"})
	if w.box("d").Active != nil {
		t.Error("the spare machine was configured")
	}
	w.removals("cp-b")
	w.await("cp-b is removed", gone(cluster+"-cp-b"))
	w.await("the spare machine has replaced it", ready(cluster+"-cp-a", cluster+"-cp-c", cluster+"-cp-d"))
	if len(w.Members) != 3 || w.box("b").Active != nil {
		t.Errorf("etcd has %d members after the replacement", len(w.Members))
	}
}

func TestResetIsVerifiedAtADiscoveredAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(s *topologyv1.TalosTopologySpec) { s.Pools[0].Machines[0].UUID = w.box("w-1").UUID }, "cp-1")(w)
	b := w.box("w-1")
	b.MaintenanceAddress = newLease
	w.removals("w-1")
	w.await("w-1 is reset", func(*world) bool { return b.Stage == maintenance })
	if w.turn(); gone(firstWorker)(w) {
		t.Fatal("the removal has ended without a response")
	}
	inventory := scanning()
	inventory.Spec.Machines = []v1alpha1.InventoryMachine{{Name: "a", UUID: b.UUID, Approved: true}}
	inventory.Status.Scan.Machines = []v1alpha1.DiscoveredMachine{{Name: "a", Address: newLease, UUID: b.UUID}}
	w.must(w.Create(t.Context(), inventory))
	w.await("w-1 is removed", gone(firstWorker))
}

// TestMoveWithoutARecordedNode uses a pinned hardware address, so that the UUID does not identify the Node.
func TestMoveWithoutARecordedNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
	w.reportAddresses()
	b := w.box("w-1")
	w.topology.Spec.Pools[0].Machines[0].HardwareAddress = b.HardwareAddresses[0]
	b.Address = newLease
	b.Boots++
	w.Settle()
	w.await("w-1 is followed", isAt(firstWorker, newLease))
}

func TestRemovalSparesTheNextHolderOfAnAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.composeTwoWorkers()
	dead, next := w.box("w-1"), w.box("w-2")
	next.Address, dead.Address = dead.Address, newLease
	w.losePower(dead)
	w.await("w-2 is followed", isAt(cluster+"-w-2", next.Address))
	w.removals("w-1")
	told := condition(firstWorker, v1alpha1.TypeRemovable)
	w.await("the removal names a next step", func(w *world) bool { return toldAnnotation.MatchString(told(w)) })
	w.annotateAsTold(w.machine(firstWorker), told(w))
	w.await("w-1 is removed", gone(firstWorker))
	if next.Active == nil || !ready(cluster+"-w-2")(w) {
		t.Error("the removal has changed the wrong machine")
	}
}

func TestMoveDuringATry(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w)
	w.reportAddresses()
	b := w.box("w-1")
	w.patchTopology()
	w.await("w-1 tries the change", func(*world) bool { return b.IsTrying() })
	b.Address = newLease
	w.await("w-1 is followed", func(w *world) bool { return w.machine(firstWorker).Address() == newLease })
}
