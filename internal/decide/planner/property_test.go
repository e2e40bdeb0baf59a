package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestNoVMIsDeletedEarly interleaves edits, failures and controllers in any order. Each write is checked. When the failures have
// ended, and a quorum of etcd is healthy, the topology must reach its spec.
func TestNoVMIsDeletedEarly(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(200) {
		w := newWorld(t, seed, seen)
		w.edit()
		w.converge()
		for range 2 + w.random.IntN(6) {
			oneOf(w.random, w.edit, w.edit, w.changeTemplate, w.killMachine, w.killMachine, w.requestRemoval, w.revertRemovals, w.loseMachine)()
			for range w.random.IntN(12) {
				w.round(true)
			}
		}
		w.converge()
		w.checkConverged()
	}
	for _, event := range []string{
		"VM deleted", "crash", "join refused", "removal refused", "removal failed", "dead voter removed", "dead worker removed", "machine lost",
		"removal canceled", "removal reverted",
	} {
		if seen[event] == 0 {
			t.Errorf("the event %q never occurred: %v", event, seen)
		}
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (w *world) edit() {
	w.counts = map[string]int{"": oneOf(w.random, 1, 3, 3, 5), "w": w.random.IntN(4)}
}

func (w *world) changeTemplate() { w.template++ }

// anyMember returns a random cluster member, or an empty string.
func (w *world) anyMember() string {
	return oneOf(w.random, append(slices.DeleteFunc(sortedKeys(w.boxes), func(name string) bool { return !w.boxes[name].isMember }), "")...)
}

// killMachine stops a machine permanently, if etcd keeps its quorum.
func (w *world) killMachine() {
	name := w.anyMember()
	if voters, healthy := w.voters(); name != "" && (w.boxes[name].Role == Worker || healthy-1 > voters/2) {
		w.boxes[name].isDead = true
	}
}

func (w *world) requestRemoval() {
	if name := w.anyMember(); name != "" && !slices.Contains(w.removals, name) {
		w.removals = append(w.removals, name)
	}
}

func (w *world) revertRemovals() { w.removals = nil }

// loseMachine deletes a TalosMachine without its removal, as a restore or a canceled removal can. It may be in any step of a removal.
func (w *world) loseMachine() {
	name := w.anyMember()
	if m := w.machines[name]; m != nil && w.boxes[name].MachineUID == m.UID {
		if delete(w.machines, name); m.Deleting {
			w.seen["removal canceled"]++
		}
		w.seen["machine lost"]++
		w.removals = slices.DeleteFunc(w.removals, func(other string) bool { return other == name })
	}
}

// converge runs all controllers without failures. A user adds the dead machines to spec.removals, as the conditions advise, if they
// are not replaced automatically. The user also removes a name from that list while its VM is kept without a TalosMachine.
func (w *world) converge() {
	for range 3 {
		for quiet, rounds := 0, 0; quiet < 3; quiet, rounds = quiet+1, rounds+1 {
			before := w.String()
			if w.round(false); w.String() != before {
				quiet = 0
			}
			if rounds > 500 {
				w.fatalf("the topology never settles")
			}
		}
		for _, name := range sortedKeys(w.boxes) {
			if w.machines[name] == nil {
				w.removals = slices.DeleteFunc(w.removals, func(other string) bool { return other == name })
			} else if w.boxes[name].isDead && !slices.Contains(w.removals, name) {
				w.removals = append(w.removals, name)
			}
		}
	}
}

func (w *world) checkConverged() {
	counts := map[string]int{"": 0, "w": 0}
	for name, b := range w.boxes {
		counts[b.Pool]++
		if m := w.machines[name]; m == nil || !m.Ready.True() || b.template != w.template || slices.Contains(w.removals, name) {
			w.fatalf("%s is not a current, ready member", name)
		}
	}
	if fmt.Sprint(counts) != fmt.Sprint(w.counts) || len(w.machines) != len(w.boxes) {
		w.fatalf("got the VMs %v and %d TalosMachines, want %v", counts, len(w.machines), w.counts)
	}
}
