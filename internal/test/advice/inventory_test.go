package advice

import (
	"strings"
	"testing"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// stock has an inventory with one more machine, which waits.
func (w *world) stock(inventory, name string, approved bool) {
	w.t.Helper()
	if w.inventory == nil {
		w.inventory = &v1alpha1.TalosInventory{Namespace: namespace, Name: inventory}
	}
	w.inventory.Spec.Machines = append(w.inventory.Spec.Machines,
		v1alpha1.InventoryMachine{Name: name, Address: w.AddUnconfigured(name).Address, Approved: approved})
}

// stocked is what Crossplane finds where the function asks for an inventory.
func (w *world) stocked(found map[string]*fnv1.Resources) {
	for _, p := range roster.Pools(w.topology.Spec) {
		if p.From == nil {
			continue
		}
		r := &fnv1.Resources{}
		if w.inventory != nil && w.inventory.Name == p.From.Inventory {
			w.inventory.Status.Machines = nil
			for _, m := range w.inventory.Spec.Machines {
				state := v1alpha1.InventoryNotApproved
				_, lastCluster, isReserved := strings.Cut(m.Name, "-of-") // The name gives the cluster whose volumes the machine has.
				if isReserved {
					state = v1alpha1.InventoryReserved
				} else if m.Approved {
					state = v1alpha1.InventoryFree
				}
				w.inventory.Status.Machines = append(w.inventory.Status.Machines,
					v1alpha1.InventoryMachineStatus{Name: m.Name, Address: m.Address, State: state, LastCluster: namespace + "/" + lastCluster})
			}
			r.Items = []*fnv1.Resource{w.resource(w.inventory)}
		}
		found["inventory-"+p.From.Inventory] = r
	}
}

// taking has one more pool, which takes one machine from the inventory rack.
func taking(s *topologyv1.TalosTopologySpec) {
	s.Pools = append(s.Pools,
		topologyv1.Pool{Name: "more", Settings: settings(), Replicas: new(1), From: &topologyv1.Source{Inventory: "rack"}})
}

func hasEnough(w *world) bool {
	return saysOf(topologyv1.TypeMachinesListed)(w) == "" && saysOf(topologyv1.TypeMachinesReady)(w) == ""
}

func TestReservedMachineReturnsOnlyToItsCluster(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, taking, "cp-1")(w)
	w.stock("rack", "a-of-other", true)
	w.stock("rack", "b-of-"+cluster, true)
	w.await("the pool has its machine", ready(cluster+"-more-b-of-"+cluster))
	if w.box("a-of-other").Active != nil {
		t.Error("the machine with the volumes of another cluster was configured")
	}
}

// inventoryStories follow what a topology says of the machines that it takes.
var inventoryStories = []story{
	{
		name: "NoInventory", begin: composing(1, taking, "cp-1"), told: saysOf(topologyv1.TypeMachinesListed), ends: hasEnough,
		ways: []follow{
			{words: "Create the inventory in the namespace of the cluster", do: func(w *world, _ string) { w.stock("rack", "m-1", true) }},
			{words: "correct the pool's from field", do: func(w *world, _ string) {
				w.stock("shelf", "m-1", true)
				w.topology.Spec.Pools[1].From.Inventory = "shelf"
			}},
		},
	},
	{
		name: "NoneIsFree",
		begin: func(w *world) {
			composing(1, taking, "cp-1")(w)
			w.stock("rack", "m-1", false)
		},
		told: saysOf(topologyv1.TypeMachinesListed), ends: hasEnough,
		ways: []follow{
			{words: "Add machines to the inventory", do: func(w *world, _ string) { w.stock("rack", "m-2", true) }},
			{words: "approve them", do: func(w *world, _ string) { w.inventory.Spec.Machines[0].Approved = true }},
			{words: "lower replicas", do: func(w *world, _ string) { w.topology.Spec.Pools[1].Replicas = new(0) }},
		},
	},
	{
		name: "HalfASource",
		begin: composing(1, func(s *topologyv1.TalosTopologySpec) {
			s.Pools = append(s.Pools, topologyv1.Pool{Name: "more", From: &topologyv1.Source{}})
		}, "cp-1"),
		told: saysOf(topologyv1.TypeValid), ends: valid,
		ways: []follow{{words: "set its from.inventory, replicas and install", do: func(w *world, _ string) {
			w.topology.Spec.Pools = w.topology.Spec.Pools[:1]
			taking(&w.topology.Spec)
		}}},
	},
}
