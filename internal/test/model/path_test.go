package model

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/versionpath"
)

// A pathWorld is a cluster of a control plane and a worker on an upgrade path. An upgrade of one machine is a single move, which the
// rollout model refines.
type pathWorld struct {
	runs [2]compat.Versions
	// sent has the versions that a machine has started to get. Another move completes or withdraws them.
	sent [2]compat.Versions
	// status is what the TalosCluster last reported of runs.
	status [2]compat.Versions
	target compat.Versions
	// steps, length and current are the recorded path.
	steps           [12]compat.Versions
	length, current int
	edits           uint8
}

// paths is the system of such clusters. A user sets any of targets that admission accepts, at any time.
type paths struct {
	start   compat.Versions
	targets []compat.Versions
	edits   uint8
	// ignoresPath is a mutation: the machines read the target.
	ignoresPath bool
}

func (w *pathWorld) path() versionpath.Path {
	return versionpath.Path{Steps: slices.Clone(w.steps[:w.length]), Current: w.current}
}

func runningOf(machines [2]compat.Versions) (r compat.Running) {
	for _, v := range machines {
		r.Talos, r.Kubernetes = slices.Compact(append(r.Talos, v.Talos)), slices.Compact(append(r.Kubernetes, v.Kubernetes))
	}
	return r
}

func (d paths) begin() pathWorld {
	all := [2]compat.Versions{d.start, d.start}
	return pathWorld{runs: all, sent: all, status: all, target: d.start, edits: d.edits}
}

func (paths) canon(w pathWorld) pathWorld { return w }

func (paths) why(w pathWorld) []string {
	return []string{fmt.Sprintf("the machines run %v, the target is %v, and the path is %v", w.runs, w.target, w.path())}
}

func (d paths) moves(w pathWorld, f func(move[pathWorld])) bool {
	emit := func(n pathWorld, c class, format string, args ...any) {
		if n != w {
			f(move[pathWorld]{to: n, class: c, did: action{verb: isDescribed, reason: fmt.Sprintf(format, args...)}, broken: n.check()})
		}
	}
	step, isFinal := w.path().Step(runningOf(w.status), w.target)
	if d.ignoresPath {
		step, isFinal = w.target, true
	}
	for i := range w.runs {
		n := w
		n.runs[i] = w.sent[i]
		emit(n, settle, "machine %d completes its upgrade", i)
		if n = w; isFinal && (i == 0 || w.runs[0] == w.next(0, step)) {
			n.sent[i] = w.next(i, step)
			emit(n, product, "machine %d starts to get %v", i, n.sent[i])
		}
	}
	emit(w.reconciled(step, isFinal), product, "the TalosCluster is reconciled")
	for _, target := range d.targets {
		if _, err := compat.Path(runningOf(w.status), target, compat.Waypoints{}); err == nil && w.edits > 0 {
			n := w
			n.target, n.edits = target, w.edits-1
			emit(n, ask, "a user sets the target %v", target)
		}
	}
	_, refused := compat.Path(runningOf(w.runs), w.target, compat.Waypoints{}) // An edit has lost the race with an upgrade.
	// A machine keeps a newer patch version than the target has.
	return refused != nil || (w.target.AtMost(w.runs[0]).AtMost(w.runs[1]) == w.target && w.length == 0)
}

// next returns the versions that a machine gets next. It gets Talos first, never downgrades, and refuses a step that it cannot take.
func (w *pathWorld) next(i int, step compat.Versions) compat.Versions {
	runs := w.runs[i]
	switch {
	case compat.Newer(step.Talos, runs.Talos) && compat.CheckTalosStep([]string{runs.Talos}, step.Talos) == nil:
		runs.Talos = step.Talos
	case compat.Newer(step.Kubernetes, runs.Kubernetes) && compat.CheckStep([]string{runs.Kubernetes}, step.Kubernetes) == nil &&
		compat.CheckKubernetes(runs.Talos, step.Kubernetes) == nil:
		runs.Kubernetes = step.Kubernetes
	}
	return runs
}

func (w *pathWorld) reconciled(step compat.Versions, isFinal bool) pathWorld {
	n := *w
	isComplete := isFinal && w.sent == w.runs && step.AtMost(w.runs[0]) == step && step.AtMost(w.runs[1]) == step
	p := versionpath.Next(versionpath.Input{
		Recorded: w.path(), Running: runningOf(w.runs), Target: w.target, IsComplete: isComplete, IsChecked: true,
	})
	n.status, n.steps, n.current = w.runs, [len(n.steps)]compat.Versions{}, p.Current
	n.length = copy(n.steps[:], p.Steps)
	return n
}

// check applies the rules for versions that run together.
func (w *pathWorld) check() violation {
	for _, v := range w.runs {
		if err := compat.CheckKubernetes(v.Talos, v.Kubernetes); err != nil {
			return violation{"versions", err.Error()}
		}
	}
	r := runningOf(w.runs)
	if newest := r.Newest(); compat.CheckTalosStep(r.Talos, newest.Talos) != nil || compat.CheckStep(r.Kubernetes, newest.Kubernetes) != nil {
		return violation{"versions", "two machines are more than one minor version apart"}
	}
	return violation{}
}

// TestPathModel changes the target twice after the first edit, at any moment.
func TestPathModel(t *testing.T) {
	d := paths{start: compat.Versions{Talos: "v1.12.4", Kubernetes: "v1.33.1"}, edits: 3, targets: []compat.Versions{
		{Talos: "v1.14.1", Kubernetes: "v1.37.4"}, {Talos: "v1.14.1", Kubernetes: "v1.33.1"}, {Talos: "v1.13.10", Kubernetes: "v1.34.2"},
		{Talos: "v1.12.4", Kubernetes: "v1.35.4"}, {Talos: "v1.12.4", Kubernetes: "v1.33.1"},
	}}
	if found := explore[pathWorld](d).found; found != nil {
		t.Errorf("%s: %s\n%s", found.rule, found.how, strings.Join(found.story, "\n"))
	}
	if d.ignoresPath = true; explore[pathWorld](d).found == nil {
		t.Error("the model finds no violation if the machines ignore the path")
	}
}
