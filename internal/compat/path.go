package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Versions are a Talos version and a Kubernetes version.
type Versions struct{ Talos, Kubernetes string }

// AtMost limits each version to that of limit.
func (v Versions) AtMost(limit Versions) Versions {
	return Versions{AtMost(v.Talos, limit.Talos), AtMost(v.Kubernetes, limit.Kubernetes)}
}

// Since names the versions that differ from earlier ones, such as "Talos v1.14.1".
func (v Versions) Since(earlier Versions) string {
	var all []string
	if v.Talos != earlier.Talos {
		all = append(all, "Talos "+v.Talos)
	}
	if v.Kubernetes != earlier.Kubernetes {
		all = append(all, "Kubernetes "+v.Kubernetes)
	}
	return strings.Join(all, " and ")
}

// Running holds the distinct versions of a cluster. PinnedTalos has those of the workers that run their pinned version, and Talos has
// those of all other machines.
type Running struct{ Talos, PinnedTalos, Kubernetes []string }

// Newest returns the newest running versions. A version is empty if it is unknown.
func (r Running) Newest() Versions { return Versions{Latest(r.Talos), Latest(r.Kubernetes)} }

// Oldest returns the oldest running versions, without those of pinned workers.
func (r Running) Oldest() Versions { return Versions{Oldest(r.Talos), Oldest(r.Kubernetes)} }

// Limit returns the versions that the machines may get if a target has no path, as when its other version is a downgrade. A version that
// is several steps away stays at the newest running one. Unsupported versions are unchanged, because each machine refuses them.
func (r Running) Limit(target Versions) Versions {
	if cmp.Or(checkSupported(target), checkSupported(r.Oldest())) != nil {
		return target
	}
	limit := func(running []string, to string) string {
		if HasNewerMinor(to, nextMinor(Oldest(running))) {
			return AtMost(to, Latest(running))
		}
		return to
	}
	return Versions{limit(r.Talos, target.Talos), limit(r.Kubernetes, target.Kubernetes)}
}

// A VersionError means that one version of a target is unreachable.
type VersionError struct {
	error

	// Field is talos or kubernetes.
	Field string
}

// CheckPin returns an error unless a worker may keep a Talos version in a cluster with the given versions.
func CheckPin(pin string, cluster Versions) error {
	switch err := cmp.Or(CheckTalos(pin), CheckKubernetes(pin, cluster.Kubernetes)); {
	case !Newer(cluster.Talos, pin):
	case err != nil:
		return err
	case HasNewerMinor(cluster.Talos, nextMinor(pin)):
		return fmt.Errorf("a worker can be at most one minor version behind Talos %s", cluster.Talos)
	}
	return nil
}

// CheckDirect returns a *VersionError unless one upgrade takes a cluster to the given versions. A pinned worker that cannot keep its
// version counts like any other machine. Only the versions that differ from unchanged are checked.
func CheckDirect(r Running, to, unchanged Versions) error {
	talos := slices.Concat(r.Talos, slices.DeleteFunc(slices.Clone(r.PinnedTalos), func(v string) bool { return CheckPin(v, to) == nil }))
	err := cmp.Or(CheckTalosStep(talos, to.Talos), CheckEtcdStep(talos, to.Talos), CheckTalosUnder(r.Kubernetes, to.Talos))
	if err != nil && to.Talos != unchanged.Talos {
		return &VersionError{err, "talos"}
	}
	err = cmp.Or(CheckStep(r.Kubernetes, to.Kubernetes), CheckKubernetesOn(talos, to.Kubernetes))
	if err != nil && to.Kubernetes != unchanged.Kubernetes {
		return &VersionError{err, "kubernetes"}
	}
	return nil
}

// IsDirect reports whether one upgrade takes a cluster to the given versions.
func IsDirect(r Running, to Versions) bool { return CheckDirect(r, to, Versions{}) == nil }

// Waypoints override the built-in patch versions that a path uses for the minor versions before its target.
type Waypoints struct{ Talos, Kubernetes []string }

// For returns the versions that a path to a target uses for the minor versions of v.
func (w Waypoints) For(v, target Versions) Versions {
	talos := slices.Concat([]string{target.Talos}, w.Talos)
	for _, r := range releases {
		talos = append(talos, r.patch)
	}
	return Versions{
		withMinor(Minor(v.Talos), talos),
		withMinor(Minor(v.Kubernetes), slices.Concat([]string{target.Kubernetes}, w.Kubernetes, kubernetesPatches)),
	}
}

// Path returns the versions through which a cluster reaches a target. The first entry has the newest running versions, and the last one
// is the target. The path is nil if the target needs at most one upgrade. An error has the type *VersionError.
func Path(r Running, target Versions, w Waypoints) ([]Versions, error) {
	if IsDirect(r, target) {
		return nil, nil
	}
	start := r.Newest().AtMost(target)
	if err := cmp.Or(checkSupported(target), CheckDirect(r, start, Versions{})); err != nil {
		return nil, err
	}
	if steps := StepsFrom(start, target, w); steps != nil {
		return steps, nil
	}
	return nil, CheckDirect(r, target, Versions{})
}

// StepsFrom returns the path for a cluster whose machines all run the versions of start. It is nil if there is none.
func StepsFrom(start, target Versions, w Waypoints) []Versions {
	steps := []Versions{start}
	for at := start; checkSupported(at) == nil; steps = append(steps, at) {
		if at == target {
			return steps
		}
		running, talos := Running{Talos: []string{at.Talos}, Kubernetes: []string{at.Kubernetes}}, at.Talos
		next := w.For(Versions{nextMinor(at.Talos), nextMinor(at.Kubernetes)}, target)
		if CheckEtcdStep(running.Talos, next.Talos) != nil {
			talos = Latest([]string{w.For(at, target).Talos, Waypoints{}.For(at, Versions{}).Talos})
		} else if next.Talos != "" {
			talos = next.Talos
		}
		// Talos goes first, because each release supports the newest Kubernetes versions of the previous one.
		options := []Versions{target, {talos, at.Kubernetes}, {target.Talos, at.Kubernetes}, {at.Talos, next.Kubernetes}}
		i := slices.IndexFunc(options, func(v Versions) bool { return v != at && v.AtMost(target) == v && IsDirect(running, v) })
		if i < 0 {
			break
		}
		at = options[i]
	}
	return nil
}

func checkSupported(v Versions) error {
	if err := CheckTalos(v.Talos); err != nil {
		return &VersionError{err, "talos"}
	}
	if err := CheckKubernetes(v.Talos, v.Kubernetes); err != nil {
		return &VersionError{err, "kubernetes"}
	}
	return nil
}

// nextMinor returns the first version of the next minor version, or an empty string if the version is invalid.
func nextMinor(text string) string {
	v, err := parse(text)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("v%d.%d.0", v.Major(), v.Minor()+1)
}

// withMinor returns the first version that has a minor version such as 1.35, or an empty string.
func withMinor(minor string, all []string) string {
	for _, v := range all {
		if Minor(v) == minor {
			return "v" + strings.TrimPrefix(v, "v")
		}
	}
	return ""
}
