package planner

import (
	"fmt"
	"strings"
	"testing"
)

func pinnedEntry(name, pool, at string) Entry {
	e := Entry{Name: name, Pool: pool, Role: Worker, Source: FromInventory, Approved: true, At: at}
	if e.Address, e.UUID = at, "uuid-of-"+name; pool == "" {
		e.Role = ControlPlane
	}
	return e
}

func offerOf(e Entry) Offer { return Offer{Entry: e, IsFree: true, IsSelected: true, IsAtSite: true} }

func running(pool Pool, machines ...Machine) Observed {
	return Observed{Pools: []Pool{pool}, Machines: machines, Cluster: Cluster{Exists: true}, CanComposeCluster: true, IsComplete: true}
}

func addressesOf(r Result) string {
	var all []string
	for _, m := range r.Machines {
		all = append(all, m.Address)
	}
	return strings.Join(all, " ")
}

func TestOnlyUnconfiguredMachinesGetTheLeaseOfTheirEntry(t *testing.T) {
	pool := Pool{Name: "a", Replicas: 1, Inventory: "rack", Offers: []Offer{offerOf(pinnedEntry("a-1", "a", "new"))}}
	for want, isBound := range map[string]bool{"new": false, "old": true} {
		r := Plan(running(pool, Machine{Entry: pinnedEntry("a-1", "a", "old"), Referenced: true, IsBound: isBound}))
		if got := addressesOf(r); got != want || len(r.Kept) > 0 {
			t.Errorf("got %q and the kept machines %q, want %q", got, r.Kept, want)
		}
	}
}

func TestControlPlanesAreTakenTogether(t *testing.T) {
	pool, first := Pool{Replicas: 3, Inventory: "rack"}, Machine{Entry: pinnedEntry("cp-1", "", "1"), Referenced: true}
	for i, want := range []string{"1", "1", "1 2 3"} {
		pool.Offers = append(pool.Offers, offerOf(pinnedEntry(fmt.Sprint("cp-", i+1), "", fmt.Sprint(i+1))))
		r := Plan(running(pool, first))
		if got := addressesOf(r); got != want || strings.Contains(fmt.Sprint(r.Short), "spec.controlPlanes.count") != (want == "1") {
			t.Errorf("with %d machines: got %q and the shortage %q, want %q", i+1, got, r.Short, want)
		}
	}
}

func TestControlPlanesAreReplacedOneByOne(t *testing.T) {
	o := running(Pool{Replicas: 3, Inventory: "rack", Offers: []Offer{offerOf(pinnedEntry("cp-4", "", "4"))}})
	for i := range 3 {
		o.Machines = append(o.Machines, Machine{Entry: pinnedEntry(fmt.Sprint("cp-", i+1), "", fmt.Sprint(i+1)), Referenced: true})
	}
	if o.Removals = []string{"cp-1", "cp-2"}; !strings.Contains(addressesOf(Plan(o)), "4") {
		t.Errorf("the free machine was not taken: %q", addressesOf(Plan(o)))
	}
}

func TestNewSiteNeedsAnApproval(t *testing.T) {
	e := pinnedEntry("a-1", "a", "1")
	for name, tc := range map[string]struct {
		change    func(*Observed)
		isAllowed bool
	}{
		"Unlisted":       {change: func(*Observed) {}},
		"Listed":         {func(o *Observed) { o.Listed = []Entry{e} }, true},
		"Inventory":      {func(o *Observed) { o.Pools[0].Offers = []Offer{offerOf(e)} }, true},
		"OtherInventory": {change: func(o *Observed) { o.Pools[0].Offers = []Offer{{Entry: e}} }},
		"WithoutClass":   {change: func(o *Observed) { o.VMs = []VM{{Name: e.Name}} }},
	} {
		o := running(Pool{Name: "a", Replicas: 1}, Machine{Entry: e, Referenced: true})
		o.Site = "new"
		if tc.change(&o); (Plan(o).SpecErr == nil) != tc.isAllowed {
			t.Errorf("%s: got %v", name, Plan(o).SpecErr)
		}
	}
}
