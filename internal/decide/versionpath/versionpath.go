// Package versionpath decides which versions a cluster gets now, if its target needs several upgrades. It must never start a step before
// the previous one is complete.
package versionpath

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
)

// A Path is the recorded progress of a cluster toward its target. The zero Path means that the target applies directly.
type Path struct {
	// Steps starts with the versions that the cluster had, and ends with the target.
	Steps []compat.Versions
	// Current is the index of the versions that the machines get now. At index 0, they are checked against the other steps.
	Current int
}

// Exists reports whether the cluster follows a path.
func (p Path) Exists() bool { return len(p.Steps) > 0 }

// Remaining returns the steps after the current one.
func (p Path) Remaining() []compat.Versions { return p.Steps[min(p.Current+1, len(p.Steps)):] }

// Describe names each upgrade of the path.
func (p Path) Describe() (all []string) {
	for i := 1; i < len(p.Steps); i++ {
		all = append(all, p.Steps[i].Since(p.Steps[i-1]))
	}
	return all
}

func (p Path) leadsTo(target compat.Versions) bool {
	return p.Exists() && p.Steps[len(p.Steps)-1] == target
}

// Step returns the versions that the machines get now. isFinal is false until Next has recorded a path for the target. The versions are
// then good enough for a new machine, but must not start or withdraw an upgrade.
func (p Path) Step(r compat.Running, target compat.Versions) (step compat.Versions, isFinal bool) {
	if p.Exists() {
		return p.Steps[p.Current].AtMost(target), p.leadsTo(target)
	}
	if slices.Equal(r.Talos, []string{target.Talos}) && slices.Equal(r.Kubernetes, []string{target.Kubernetes}) && r.PinnedTalos == nil {
		return target, true // Every reconcile of an idle machine ends here.
	}
	if steps, _ := compat.Path(r, target, compat.Waypoints{}); steps != nil {
		return steps[0], false
	}
	return r.Limit(target), true
}

// Input is the input of Next.
type Input struct {
	Recorded  Path
	Running   compat.Running
	Target    compat.Versions
	Waypoints compat.Waypoints
	// IsComplete is true if every machine that is up was compared with the recorded step and runs it, and the manifests are updated.
	IsComplete bool
	// IsChecked is true if those machines can take the remaining steps.
	IsChecked bool
}

// Next returns the path to record.
func Next(in Input) Path {
	p := Plan(in)
	switch rest := p.Remaining(); {
	case !in.IsComplete || !in.Recorded.Exists() || p.Current != in.Recorded.Current || !slices.Equal(p.Steps, in.Recorded.Steps):
	case len(rest) == 0:
		return Path{}
	case in.IsChecked && compat.IsDirect(in.Running, rest[0]):
		p.Current++
	}
	return p
}

// Plan returns the recorded path, adjusted to the target, the waypoints and the running versions. It starts no step.
func Plan(in Input) Path {
	p := in.Recorded
	if !p.leadsTo(in.Target) {
		if steps, _ := compat.Path(in.Running, in.Target, in.Waypoints); steps == nil || !p.Exists() {
			return Path{Steps: steps}
		}
	}
	done, step := p.Steps[:p.Current], in.adjustStep()
	for len(done) > 0 && done[len(done)-1].AtMost(step) == step {
		done = done[:len(done)-1] // The target has withdrawn the step.
	}
	steps := compat.StepsFrom(step, in.Target, in.Waypoints)
	if steps == nil { // The record was edited.
		in.Recorded = Path{}
		return Plan(in)
	}
	return Path{Steps: slices.Concat(done, steps), Current: len(done)}
}

// adjustStep returns the versions of the current step. A new target or waypoint corrects the patch version of an upgrade in progress,
// and a manual upgrade counts if the other machines can follow it.
func (in Input) adjustStep() compat.Versions {
	p := in.Recorded
	step, previous := p.Steps[p.Current], p.Steps[max(p.Current-1, 0)]
	chosen, newest := in.Waypoints.For(step, in.Target), in.Running.Newest()
	if step.Talos != previous.Talos && compat.Newer(chosen.Talos, previous.Talos) {
		step.Talos = chosen.Talos
	}
	if step.Kubernetes != previous.Kubernetes && compat.Newer(chosen.Kubernetes, previous.Kubernetes) {
		step.Kubernetes = chosen.Kubernetes
	}
	raised := compat.Running{Talos: []string{step.Talos, newest.Talos}, Kubernetes: []string{step.Kubernetes, newest.Kubernetes}}.Newest()
	if raised = raised.AtMost(in.Target); compat.IsDirect(in.Running, raised) {
		return raised
	}
	return step.AtMost(in.Target)
}
