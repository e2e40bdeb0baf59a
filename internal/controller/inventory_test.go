package controller_test

import (
	"fmt"
	"net/netip"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// looksAtInventories: what waits is seen with its disks, and who takes a machine, or gives it back, is seen at once.
func (b *bench) looksAtInventories() {
	b.t.Helper()
	fleet, err := simulator.NewFleet(simulator.Options{Subnet: netip.MustParsePrefix("127.83.19.0/24"), Scale: 60, Light: true})
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() {
		if err := fleet.Close(); err != nil {
			b.t.Error(err)
		}
	}()
	inventory := &v1alpha1.TalosInventory{Namespace: ns, Name: "rack"}
	for _, spec := range []simulator.MachineSpec{{Name: "new"}, {Name: "old", TalosVersion: "v1.12.7"}} {
		spec.Disks = []simulator.Disk{
			{DevPath: "/dev/nvme0n1", Size: 480e9, Model: "Fast", Transport: "nvme"}, {DevPath: "/dev/sr0", ReadOnly: true, CDROM: true},
		}
		m, err := fleet.AddMachine(spec)
		if err != nil {
			b.t.Fatal(err)
		}
		if err := m.Wait(b.ctx, func(m *simulator.Machine) bool { return m.Stage() == "maintenance" && m.APIUp() }); err != nil {
			b.t.Fatal(err)
		}
		inventory.Spec.Machines = append(
			inventory.Spec.Machines,
			v1alpha1.InventoryMachine{Name: spec.Name, Address: m.Address().String(), UUID: m.UUID(), Approved: true},
		)
	}
	b.create(inventory)
	b.stock("machines wait, with their disks", inventory, "2/2", func(m v1alpha1.InventoryMachineStatus) bool {
		return m.State == v1alpha1.InventoryFree && m.UUID != "" && (m.TalosVersion == "v1.13.9") == (m.Name == "new") &&
			len(m.Disks) == 1 && m.Disks[0] == v1alpha1.InventoryDisk{Device: "/dev/nvme0n1", Size: "480 GB", Model: "Fast", Transport: "nvme"}
	})
	taker := &v1alpha1.TalosMachine{
		Namespace: ns, Name: "taker",
		Spec: v1alpha1.TalosMachineSpec{ForProvider: v1alpha1.TalosMachineParameters{
			ClusterRef: &v1alpha1.ClusterReference{Name: "nobody"}, Role: v1alpha1.RoleWorker,
			Address: inventory.Spec.Machines[0].Address, Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
		}},
	}
	b.create(taker)
	b.stock("one is taken", inventory, "1/2", func(m v1alpha1.InventoryMachineStatus) bool {
		return (m.TakenBy == ns+"/taker") == (m.Name == "new")
	})
	b.change(taker, func() { taker.Spec.ForProvider.Address = "127.0.0.1:1" })
	b.stock("it is given back", inventory, "2/2", func(m v1alpha1.InventoryMachineStatus) bool { return m.TakenBy == "" })
}

// stock waits until an inventory sums its machines up like that, and each is as it should be.
func (b *bench) stock(what string, inventory *v1alpha1.TalosInventory, summary string, ok func(v1alpha1.InventoryMachineStatus) bool) {
	b.t.Helper()
	b.eventually(what, func() string {
		b.find(inventory, ns, inventory.Name)
		for _, m := range inventory.Status.Machines {
			if !ok(m) {
				return fmt.Sprintf("%+v", m)
			}
		}
		if inventory.Status.Summary != summary {
			return "free are " + inventory.Status.Summary
		}
		return ""
	})
}
