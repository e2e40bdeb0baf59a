package topology

import (
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// prefixInventory is the prefix of the requirement names for inventories.
const prefixInventory = "inventory-"

// requireInventories adds a requirement for each inventory that a pool refers to.
func requireInventories(in *Input, all map[string]*fnv1.ResourceSelector) {
	for _, p := range roster.Pools(in.Spec) {
		if roster.UsesInventory(p) {
			name := p.From.Inventory
			all[prefixInventory+name] = selectByName(v1alpha1.SchemeGroupVersion.String(), v1alpha1.TalosInventoryKind, &in.Owner.Namespace, name)
		}
	}
}

// readInventories returns the inventories that Crossplane has supplied. It skips those that cannot be decoded.
func (in *Input) readInventories(req *fnv1.RunFunctionRequest) map[string]*v1alpha1.TalosInventory {
	all := map[string]*v1alpha1.TalosInventory{}
	for _, p := range roster.Pools(in.Spec) {
		if !roster.UsesInventory(p) {
			continue
		}
		for _, r := range req.GetRequiredResources()[prefixInventory+p.From.Inventory].GetItems() {
			inventory := &v1alpha1.TalosInventory{}
			if err := decode(r.GetResource(), inventory); err == nil && inventory.GetName() == p.From.Inventory {
				all[p.From.Inventory] = inventory
			}
		}
	}
	return all
}
