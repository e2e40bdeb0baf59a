package model

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"
)

var (
	depth = flag.String("model.depth", "short", `how much is explored: "short", or "full" with up to 4 GiB for each core`)
	out   = flag.String("model.out", "", "file to write the result to, as JSON; none if empty")
)

// rulesChecked lists the invariants and rules that are checked after every move.
var rulesChecked = []string{
	"I1",
	"I2",
	"I3",
	"I4",
	"I5",
	"I6",
	"I7",
	"I9",
	"I12",
	"I13",
	"I14",
	"I17",
	"bootstrap",
	"guard",
	"lock",
	"etcd",
	"order",
	"disk-loss",
	"operation",
	"upgrade",
	"progress",
}

// short are explored in every test run: one fault at any moment of everything that a cluster is asked for.
var short = []config{
	{
		name:      "1, anything asked",
		voters:    1,
		declared:  1,
		replicas:  2,
		faults:    1,
		deletes:   1,
		edits:     1,
		deaths:    true,
		callsOff:  true,
		changes:   true,
		teardowns: true,
		unasked:   true,
	},
	{name: "2, one dies", voters: 2, declared: 1, replicas: 1, faults: 1, deletes: 2, deaths: true},
	{name: "2, down to one, two replicas", voters: 2, declared: 1, replicas: 2, faults: 1, deletes: 1},
	{name: "2, down to one or up to three", voters: 2, declared: 1, replicas: 1, deletes: 2, edits: 1, counts: true},
	{name: "2 and 1 that never joined", voters: 2, spares: 1, declared: 3, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{name: "2, a disk that no reset wipes", voters: 2, declared: 1, replicas: 1, faults: 2, deletes: 1, wears: true},
	{name: "3, two faults", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, deaths: true},
	{name: "3, two deleted", voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 2},
	{name: "3, two replicas, clocks that are wrong", voters: 3, declared: 1, replicas: 2, deletes: 2, skewed: true},
	{
		name:      "3, anything asked",
		voters:    3,
		declared:  1,
		replicas:  1,
		deletes:   1,
		edits:     1,
		callsOff:  true,
		changes:   true,
		counts:    true,
		teardowns: true,
		unasked:   true,
	},
	{name: "3, reboots on demand", voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, operates: true},
	{name: "3, reboots on demand and changes", voters: 3, declared: 1, replicas: 1, edits: 2, operates: true, changes: true},
	{name: "3, reboots on demand, disks are lost", voters: 3, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, operates: true},
	{name: "3, addresses given away", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, swaps: true},
	{name: "3, disks wiped by hand", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, wipes: true},
	{name: "3, a disk is lost and joins again", voters: 3, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, words: true},
	{name: "4, a disk is lost and joins again", voters: 4, declared: 3, replicas: 1, faults: 2, edits: 1, wipes: true, words: true},
	{name: "3, lock deleted by hand", voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 2, tampers: true},
	{name: "3, alarms of etcd", voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, changes: true, alarms: true},
	{name: "3 and 1 that replaces", voters: 3, spares: 1, declared: 3, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{name: "3 disposable, two faults", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, deaths: true, disposable: true},
	{name: "3 disposable, addresses reused", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, swaps: true, disposable: true},
	{name: "3 disposable, canceled", voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, callsOff: true, disposable: true},
	{
		name:       "2 disposable, teardown",
		voters:     2,
		declared:   1,
		replicas:   1,
		faults:     2,
		edits:      1,
		deaths:     true,
		teardowns:  true,
		disposable: true,
	},
	{
		name:       "3 disposable, teardown",
		voters:     3,
		declared:   3,
		replicas:   1,
		faults:     1,
		edits:      1,
		deaths:     true,
		teardowns:  true,
		disposable: true,
	},
	{name: "4, one fault", voters: 4, declared: 3, replicas: 1, faults: 1, deletes: 2},
	{name: "5, one fault", voters: 5, declared: 3, replicas: 1, faults: 1, deletes: 2},
	{
		name:      "1, two replicas, and a cache that is behind",
		voters:    1,
		declared:  1,
		replicas:  2,
		faults:    1,
		deletes:   1,
		edits:     1,
		callsOff:  true,
		changes:   true,
		operates:  true,
		teardowns: true,
		unasked:   true,
		lags:      true,
	},
	{
		name:     "3, two replicas, and a cache that is behind",
		voters:   3,
		declared: 1,
		replicas: 2,
		faults:   1,
		deletes:  1,
		edits:    1,
		callsOff: true,
		lags:     true,
	},
}

// full are explored before a release: more of everything at once.
var full = []config{
	{
		name:      "1, two faults, anything asked",
		voters:    1,
		declared:  1,
		replicas:  2,
		faults:    2,
		deletes:   1,
		edits:     2,
		deaths:    true,
		wipes:     true,
		callsOff:  true,
		changes:   true,
		teardowns: true,
		unasked:   true,
	},
	{name: "2, two faults, two replicas", voters: 2, declared: 1, replicas: 2, faults: 2, deletes: 1, deaths: true},
	{name: "2, down to one, two replicas", voters: 2, declared: 1, replicas: 2, faults: 1, deletes: 2, edits: 1, counts: true},
	{name: "2 and 1 that never joined, two faults", voters: 2, spares: 1, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1},
	{name: "3, down to one, a disk that no reset wipes", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, wears: true},
	{name: "3, three faults", voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, deaths: true},
	{name: "3, two deleted, two die", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, deaths: true},
	{name: "3, two deleted, two replicas", voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 2},
	{
		name:     "3, two replicas, clocks that are wrong",
		voters:   3,
		declared: 1,
		replicas: 2,
		faults:   1,
		deletes:  1,
		edits:    1,
		changes:  true,
		skewed:   true,
	},
	{
		name:      "3, one fault, anything asked",
		voters:    3,
		declared:  1,
		replicas:  1,
		faults:    1,
		deletes:   1,
		edits:     1,
		callsOff:  true,
		changes:   true,
		counts:    true,
		teardowns: true,
		unasked:   true,
	},
	{
		name:      "3, two deleted, anything asked",
		voters:    3,
		declared:  1,
		replicas:  1,
		deletes:   2,
		edits:     1,
		callsOff:  true,
		changes:   true,
		counts:    true,
		teardowns: true,
		unasked:   true,
	},
	{
		name:      "3, anything asked twice",
		voters:    3,
		declared:  3,
		replicas:  1,
		deletes:   2,
		edits:     2,
		callsOff:  true,
		changes:   true,
		counts:    true,
		teardowns: true,
	},
	{name: "3, addresses given away, two deleted", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, swaps: true},
	{name: "3, addresses given away, machines die", voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, swaps: true, deaths: true},
	{name: "3, three faults, disks wiped by hand", voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, wipes: true, deaths: true},
	{
		name:     "3, a disk is lost, one is deleted",
		voters:   3,
		declared: 1,
		replicas: 1,
		faults:   2,
		deletes:  1,
		edits:    1,
		wipes:    true,
		words:    true,
	},
	{name: "3, two disks are lost, two replicas", voters: 3, declared: 3, replicas: 2, faults: 2, edits: 1, wipes: true, words: true},
	{name: "5, two disks are lost", voters: 5, declared: 5, replicas: 1, faults: 3, edits: 1, wipes: true, words: true},
	{name: "3, lock deleted by hand", voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 2, tampers: true},
	{name: "3, alarms of etcd, two faults", voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, edits: 1, changes: true, alarms: true},
	{
		name:     "3 and 1 that replaces, two deleted",
		voters:   3,
		spares:   1,
		declared: 3,
		replicas: 1,
		faults:   1,
		deletes:  2,
		edits:    1,
		changes:  true,
	},
	{name: "3 and 1 that replaces, two faults", voters: 3, spares: 1, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1},
	{
		name:     "4, two faults, anything asked",
		voters:   4,
		declared: 3,
		replicas: 1,
		faults:   2,
		deletes:  1,
		edits:    1,
		callsOff: true,
		counts:   true,
		deaths:   true,
	},
	{name: "5, three faults", voters: 5, declared: 3, replicas: 1, faults: 3, deletes: 1, deaths: true},
	{name: "5, two deleted, two faults", voters: 5, declared: 3, replicas: 1, faults: 2, deletes: 2, deaths: true},
	{name: "5, one that reboots, two faults", voters: 5, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1, changes: true},
	{name: "5 and 1 that replaces", voters: 5, spares: 1, declared: 5, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{
		name:      "2, two replicas, and a cache that is behind",
		voters:    2,
		declared:  1,
		replicas:  2,
		faults:    1,
		deletes:   1,
		edits:     1,
		callsOff:  true,
		changes:   true,
		teardowns: true,
		lags:      true,
	},
	{
		name:     "3, two replicas, and caches that are behind",
		voters:   3,
		declared: 1,
		replicas: 2,
		faults:   2,
		deletes:  1,
		edits:    1,
		callsOff: true,
		lags:     true,
	},
}

// TestModel explores each configuration with the product's rules, and each mutant until it violates a rule. The explorations share no
// state and run as parallel subtests, so -parallel limits the memory use and -run selects rows.
func TestModel(t *testing.T) {
	checks, searches := rowChecks(t), mutantSearches()
	r := Result{Rules: rulesChecked, Rows: make([]Row, len(checks)), Mutants: make([]Mutant, len(searches))}
	t.Cleanup(func() { report(t, r) })
	for i, c := range checks {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r.Rows[i] = c.run(t)
		})
	}
	for i, s := range searches {
		t.Run("mutant: "+s.name, func(t *testing.T) {
			t.Parallel()
			r.Mutants[i] = s.run(t)
		})
	}
}

// rowChecks returns the configurations that -model.depth selects.
func rowChecks(t *testing.T) []rowCheck {
	t.Helper()
	configs, dawnFaults, locks, changes, asked := short, uint8(2), sharingShort, rolloutShort, operationsShort
	switch *depth {
	case "short":
	case "full":
		configs, dawnFaults, locks, changes, asked = full, 3, sharingFull, rolloutFull, operationsFull
	default:
		t.Fatalf("-model.depth is %q; it may be short or full", *depth)
	}
	var all []rowCheck
	for _, c := range configs {
		all = append(all, newCheck(c.name, newChecker(c, rules{})))
	}
	all = append(all, newCheck("3 that wait for their etcd", dawns{faults: dawnFaults}))
	all = append(all, newChecks(locks)...)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		d := changes[name]
		d.known = map[rollQuestion]answer{}
		all = append(all, newCheck(name, d))
	}
	all = append(all, newCheck("all changes combined, 1 and 1", combinations{cps: 1, workers: 1, slowDrains: 1}))
	for _, mirrored := range []uint8{0b01, 0b10, 0b11} {
		name := fmt.Sprintf("machines %02b need a mirror, 1 and 1", mirrored)
		all = append(all, newCheck(name, combinations{cps: 1, workers: 1, oneEdit: *depth != "full", mirrored: mirrored}))
	}
	if *depth == "full" {
		all = append(all, newCheck("all changes in one edit, 3 and 1", combinations{cps: 3, workers: 1, oneEdit: true}),
			newCheck("all changes in one edit, 1 and 2", combinations{cps: 1, workers: 2, slowDrains: 1, oneEdit: true}))
	}
	return append(all, asked.checks()...)
}

func mutantSearches() []mutantSearch {
	var all []mutantSearch
	for _, m := range mutants() {
		all = append(all, m.search())
	}
	return slices.Concat(all, lockMutants(), rolloutMutants(), livenessMutants(), operationMutants())
}

// A rowCheck explores one configuration completely. It fails the test with a trace if a rule is violated.
type rowCheck struct {
	name string
	run  func(*testing.T) Row
}

func newCheck[S comparable](name string, s system[S]) rowCheck {
	return rowCheck{name, func(t *testing.T) Row {
		begun := time.Now()
		x := explore(s)
		row := Row{Config: name, States: len(x.hashes), Transitions: x.transitions, Seconds: time.Since(begun).Seconds()}
		switch s := any(s).(type) {
		case *checker:
			row.Questions = len(s.judge.known)
		case rollouts:
			row.Questions = len(s.known)
		}
		s = nil // Releases the cached decisions.
		if x.found != nil {
			row.Violation = x.found.rule
			t.Error(x.found)
		}
		return row
	}}
}

// newChecks returns one check for each system, sorted by name.
func newChecks[S comparable, T system[S]](systems map[string]T) (all []rowCheck) {
	for _, name := range slices.Sorted(maps.Keys(systems)) {
		all = append(all, newCheck(name, system[S](systems[name])))
	}
	return all
}

// A mutantSearch explores a mutant until the first violation. It fails the test if there is none.
type mutantSearch struct {
	name string
	run  func(*testing.T) Mutant
}

func newSearch[S comparable](name string, s system[S]) mutantSearch {
	return mutantSearch{name, func(t *testing.T) Mutant {
		found := explore(s).found
		s = nil // Releases the cached decisions.
		if found == nil {
			t.Error("the mutant was not found")
			return Mutant{Name: name}
		}
		t.Log(found)
		return Mutant{Name: name, Rule: found.rule, Story: found.story}
	}}
}

// report logs and writes the result, without the subtests that -run excluded.
func report(t *testing.T, r Result) {
	r.Rows = slices.DeleteFunc(r.Rows, func(row Row) bool { return row.Config == "" })
	r.Mutants = slices.DeleteFunc(r.Mutants, func(m Mutant) bool { return m.Name == "" })
	t.Logf("\n%s", r.Table())
	if err := write(r); err != nil {
		t.Error(err)
	}
}

func write(r Result) error {
	if *out == "" {
		return nil
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("cannot encode the result: %w", err)
	}
	return os.WriteFile(*out, text, 0o600)
}

// TestSymmetry holds canon against what it says: a world and one that differs from it in the order of machines only have the
// same moves, up to that order. It asks that of every world of some configs, in which most things happen.
func TestSymmetry(t *testing.T) {
	asked := 0
	for _, cfg := range []config{
		{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, changes: true, teardowns: true},
		{voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, swaps: true, wipes: true},
		{voters: 3, spares: 1, declared: 3, replicas: 1, deletes: 1, edits: 1},
		{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, callsOff: true, lags: true},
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
