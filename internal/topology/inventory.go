package topology

import (
	"fmt"
	"slices"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// prefixInventory is the prefix of the requirement names for inventories.
const prefixInventory = "inventory-"

func usesInventory(p topology.Pool) bool { return p.From != nil && p.From.Class == "" }

// requireInventories adds a requirement for each inventory that a pool refers to.
func requireInventories(f Facts, all map[string]*fnv1.ResourceSelector) {
	for _, p := range f.Spec.Pools {
		if usesInventory(p) {
			all[prefixInventory+p.From.Inventory] = &fnv1.ResourceSelector{
				ApiVersion: v1alpha1.SchemeGroupVersion.String(),
				Kind:       v1alpha1.TalosInventoryKind,
				Namespace:  &f.Owner.Namespace,
				Match:      &fnv1.ResourceSelector_MatchName{MatchName: p.From.Inventory},
			}
		}
	}
}

// readInventories stores the inventories that Crossplane has supplied. It skips those that cannot be decoded.
func (f *Facts) readInventories(req *fnv1.RunFunctionRequest) {
	f.Inventories = map[string]*v1alpha1.TalosInventory{}
	for _, p := range f.Spec.Pools {
		if !usesInventory(p) {
			continue
		}
		for _, r := range req.GetRequiredResources()[prefixInventory+p.From.Inventory].GetItems() {
			inventory := &v1alpha1.TalosInventory{}
			if err := decode(r.GetResource(), inventory); err == nil && inventory.GetName() == p.From.Inventory {
				f.Inventories[p.From.Inventory] = inventory
			}
		}
	}
}

// isSourceKnown reports whether the machines that are available to a pool are known.
func (f *Facts) isSourceKnown(p topology.Pool) bool {
	return !usesInventory(p) || f.Inventories[p.From.Inventory] != nil
}

// addInventoryMachines adds inventory machines to the list of a pool: those that the pool already uses, and those that it can use.
//
// An approval is copied from an approved entry only when the machine is allocated. After that, the approved identity is read from the
// TalosMachine, so that editing the entry cannot transfer the approval to another machine.
func (f *Facts) addInventoryMachines(p topology.Pool) {
	if !usesInventory(p) || !f.isSourceKnown(p) {
		return
	}
	inventory := f.Inventories[p.From.Inventory]
	for _, e := range inventory.Spec.Machines {
		l := roster.FromInventory(p, e)
		m, exists := f.machine(l.Name)
		switch {
		case f.isListed(l.Name), f.vm(l.Name) != nil:
			continue
		case exists && m.Pool == p.Name && address.Normalize(m.forProvider("address")) == address.Normalize(e.Address):
			l.Parameters.Approved, l.Parameters.Address = m.Approved, m.forProvider("address")
			l.Parameters.UUID, l.Parameters.MaintenanceFingerprint = m.forProvider("uuid"), m.forProvider("maintenanceFingerprint")
			l.Parameters.MaintenanceAddress, l.Parameters.HardwareAddress = m.forProvider("maintenanceAddress"), m.forProvider("hardwareAddress")
		case exists || !isFree(inventory, e) || !matchesSelector(p.From, e) || f.usesAddress(e.Address) || f.checkMachineName(l.Name) != nil:
			continue
		}
		f.Listed = append(f.Listed, l)
	}
}

// isFree reports whether the inventory status shows the machine as free at its current address.
func isFree(inventory *v1alpha1.TalosInventory, e v1alpha1.InventoryMachine) bool {
	return slices.ContainsFunc(inventory.Status.Machines, func(s v1alpha1.InventoryMachineStatus) bool {
		return s.Name == e.Name && s.Address == e.Address && s.State == v1alpha1.InventoryFree
	})
}

func matchesSelector(from *topology.Source, e v1alpha1.InventoryMachine) bool {
	if from.Selector == nil {
		return true
	}
	for key, value := range from.Selector.MatchLabels {
		if had, exists := e.Labels[key]; !exists || had != value {
			return false
		}
	}
	return true
}

// usesAddress reports whether a machine of the topology already has an address. The inventory status may not reflect that yet.
func (f *Facts) usesAddress(at string) bool {
	at = address.Normalize(at)
	return slices.ContainsFunc(f.Machines, func(m Machine) bool { return address.Normalize(m.forProvider("address")) == at }) ||
		slices.ContainsFunc(f.Listed, func(l roster.Machine) bool { return address.Normalize(l.Parameters.Address) == at })
}

// describeShortage describes a pool with fewer machines than replicas, and the next step.
func (f *Facts) describeShortage(p topology.Pool, has int) string {
	if p.From == nil {
		return fmt.Sprintf("%s (%d of %d)", p.Name, has, *p.Replicas)
	}
	inventory := f.Inventories[p.From.Inventory]
	why := "has no other machine that is free, approved and selected"
	for _, e := range inventory.Spec.Machines {
		if err := f.checkMachineName(roster.FromInventory(p, e).Name); err != nil && isFree(inventory, e) {
			why = "has a free machine that cannot be used because " + err.Error()
		}
	}
	return fmt.Sprintf("%s (%d of %d: TalosInventory %q %s. Add machines to the inventory, approve them, or lower replicas)",
		p.Name, has, *p.Replicas, p.From.Inventory, why)
}
