package model

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// clusterShort lists the clusters that every test run explores. Each request meets at least one fault at any moment.
var clusterShort = []config{
	{
		voters: 1, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1,
		deaths: true, cancels: true, changes: true, teardowns: true, forbiddenDeletes: true,
	},
	{voters: 2, declared: 1, replicas: 1, faults: 1, deletes: 2, deaths: true},
	{voters: 2, declared: 1, replicas: 2, faults: 1, deletes: 1},
	{voters: 2, declared: 1, replicas: 1, deletes: 2, edits: 1, counts: true},
	{voters: 2, spares: 1, declared: 3, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{voters: 2, declared: 1, replicas: 1, faults: 2, deletes: 1, wipeFails: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, deaths: true},
	{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 2},
	{voters: 3, declared: 1, replicas: 2, deletes: 2, clockSkew: true},
	{
		voters: 3, declared: 1, replicas: 1, deletes: 1, edits: 1,
		cancels: true, changes: true, counts: true, teardowns: true, forbiddenDeletes: true,
	},
	{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, reboots: true},
	{voters: 3, declared: 1, replicas: 1, edits: 2, reboots: true, changes: true},
	{voters: 3, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, reboots: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, addressSwaps: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, wipes: true},
	{voters: 3, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, rejoins: true},
	{voters: 4, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, rejoins: true},
	{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 2, lockDeleted: true},
	{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, changes: true, alarms: true},
	{voters: 3, spares: 1, declared: 3, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, deaths: true, disposable: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, addressSwaps: true, disposable: true},
	{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, cancels: true, disposable: true},
	{voters: 2, declared: 1, replicas: 1, faults: 2, edits: 1, deaths: true, teardowns: true, disposable: true},
	{voters: 3, declared: 3, replicas: 1, faults: 1, edits: 1, deaths: true, teardowns: true, disposable: true},
	{voters: 1, workers: 1, declared: 1, replicas: 1, faults: 1, deletes: 1, deaths: true, wipes: true, wipeFails: true, apiOutages: true},
	{voters: 1, workers: 1, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, cancels: true, teardowns: true},
	{voters: 2, workers: 1, declared: 1, replicas: 1, deletes: 1, edits: 1, teardowns: true},
	{voters: 2, declared: 1, replicas: 1, faults: 1, deletes: 1, apiOutages: true},
	{voters: 2, declared: 1, replicas: 1, faults: 2, deletes: 1, joinsFail: true},
	{voters: 2, spares: 1, declared: 1, replicas: 1, deletes: 1, edits: 1, joinsFail: true},
	{voters: 4, declared: 3, replicas: 1, faults: 1, deletes: 2},
	{voters: 5, declared: 3, replicas: 1, faults: 1, deletes: 2},
	{
		voters: 1, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1,
		cancels: true, changes: true, reboots: true, teardowns: true, forbiddenDeletes: true, staleCache: true,
	},
	{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, cancels: true, staleCache: true},
}

// TestModel explores each small configuration with the product's rules. The explorations share no state and run as parallel subtests, so
// -parallel limits the memory use.
func TestModel(t *testing.T) {
	checkClusters(t, clusterShort)
	check(t, "Bootstrap", bootstrapModel{faults: 2})
	checkAll(t, sharingShort)
	checkRollouts(t, rolloutShort)
	check(t, "Liveness/AllChanges", combinations{cps: 1, workers: 1, slowDrains: 1})
	checkMirrors(t, combinations{cps: 1, workers: 1, oneEdit: true})
	operationsShort.check(t)
}

// TestMutants breaks each guard on purpose, and fails unless the model finds a violation.
func TestMutants(t *testing.T) {
	all := slices.Concat(lockMutants(), rolloutMutants(), livenessMutants(), operationMutants())
	for _, m := range mutants() {
		all = append(all, m.search())
	}
	for _, m := range all {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			if m.explore() == nil {
				t.Error("the model found no violation")
			}
		})
	}
}

func checkClusters(t *testing.T, configs []config) {
	for _, c := range configs {
		check(t, "Cluster/"+c.String(), newChecker(c, rules{}))
	}
}

func checkRollouts(t *testing.T, models map[string]rollouts) {
	for _, name := range slices.Sorted(maps.Keys(models)) {
		d := models[name]
		d.known = map[rollQuestion]answer{}
		check(t, name, d)
	}
}

// checkMirrors explores each set of machines that need a registry mirror.
func checkMirrors(t *testing.T, d combinations) {
	for _, d.mirrored = range []uint8{0b01, 0b10, 0b11} {
		check(t, fmt.Sprintf("Liveness/Mirror/%02b", d.mirrored), d)
	}
}

func checkAll[S comparable, T system[S]](t *testing.T, systems map[string]T) {
	for _, name := range slices.Sorted(maps.Keys(systems)) {
		check(t, name, system[S](systems[name]))
	}
}

// check explores a system completely in a parallel subtest. It fails with a trace if a rule is violated.
func check[S comparable](t *testing.T, name string, s system[S]) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		x := explore(s)
		s = nil // Releases the cached decisions.
		t.Logf("%d states, %d transitions", len(x.hashes), x.transitions)
		if x.found != nil {
			t.Error(x.found)
		}
	})
}

// A mutantSearch explores a mutant until the first violation.
type mutantSearch struct {
	name    string
	explore func() *finding
}

func newSearch[S comparable](name string, s system[S]) mutantSearch {
	return mutantSearch{name, func() *finding {
		defer func() { s = nil }() // Releases the cached decisions.
		return explore(s).found
	}}
}

// TestSymmetry holds canon against what it says: a world and one that differs from it in the order of machines only have the
// same moves, up to that order. It asks that of every world of some configs, in which most things happen.
func TestSymmetry(t *testing.T) {
	asked := 0
	for _, cfg := range []config{
		{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, changes: true, teardowns: true},
		{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, addressSwaps: true, wipes: true},
		{voters: 3, spares: 1, declared: 3, replicas: 1, deletes: 1, edits: 1},
		{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, cancels: true, staleCache: true},
	} {
		c := newChecker(cfg, rules{})
		seen := map[world]bool{}
		todo := []world{canon(c.begin())}
		for len(todo) > 0 && len(seen) < 3000 {
			w := todo[0]
			todo = todo[1:]
			if seen[w] {
				continue
			}
			seen[w] = true
			want := c.next(w)
			todo = slices.AppendSeq(todo, maps.Keys(want))
			for _, order := range [][maxMachines]uint8{{1, 0, 2, 3, 4, 5}, {2, 1, 0, 3, 4, 5}, {1, 2, 0, 3, 4, 5}} {
				asked++
				if got := c.next(w.permuted(order)); !maps.Equal(got, want) {
					t.Fatalf("in order %v, %d worlds follow and %d in the first order, or others, from %s", order, len(got), len(want), w)
				}
			}
		}
	}
	t.Logf("asked of %d worlds in another order", asked)
}

// next are the worlds that follow on a world.
func (c *checker) next(w world) map[world]bool {
	all := map[world]bool{}
	c.moves(w, func(m move[world]) { all[canon(m.to)] = true })
	return all
}
