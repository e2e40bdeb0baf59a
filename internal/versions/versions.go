// Package versions reads from a TalosCluster which versions its machines get now. It must never read from an API.
package versions

import (
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/versionpath"
)

// currentMark precedes the current step in the annotation.
const currentMark = "*"

// Target returns the versions in the spec.
func Target(c *v1alpha1.TalosCluster) compat.Versions { return compat.Versions(c.DesiredVersions()) }

// Running returns the versions in the status.
func Running(c *v1alpha1.TalosCluster) compat.Running {
	return compat.Running(c.Status.AtProvider.Versions)
}

// Step returns the versions that the machines get now: those of the current step of a path, or else the goal.
func Step(c *v1alpha1.TalosCluster) compat.Versions {
	step, _ := Recorded(c).Step(Running(c), Goal(c))
	return step
}

// AwaitsPath reports whether the provider has yet to record the path to a new target.
func AwaitsPath(c *v1alpha1.TalosCluster) bool {
	_, isFinal := Recorded(c).Step(Running(c), Goal(c))
	return !isFinal
}

// Pin returns the newest Talos version that a machine may get, or an empty string. m may be nil.
func Pin(m *v1alpha1.TalosMachine) string {
	if m == nil {
		return ""
	}
	return v1alpha1.NormalizeVersion(m.Spec.ForProvider.Versions.Talos)
}

// Pinned returns the versions that a machine gets when its cluster gets v.
func Pinned(v compat.Versions, m *v1alpha1.TalosMachine) compat.Versions {
	return v.AtMost(compat.Versions{Talos: Pin(m)})
}

// Planned returns the path that the provider would record for the spec.
func Planned(c *v1alpha1.TalosCluster, w v1alpha1.IntermediateVersions) versionpath.Path {
	return versionpath.Plan(versionpath.Input{Recorded: Recorded(c), Running: Running(c), Target: Target(c), Waypoints: compat.Waypoints(w)})
}

// Recorded returns the path in the annotation. An invalid annotation counts as none, so the provider plans from the running versions.
func Recorded(c *v1alpha1.TalosCluster) versionpath.Path {
	p := versionpath.Path{Current: -1}
	for i, pair := range strings.Fields(c.GetAnnotations()[v1alpha1.AnnotationPath]) {
		pair, isCurrent := strings.CutPrefix(pair, currentMark)
		talos, kubernetes, _ := strings.Cut(pair, "/")
		if compat.Minor(talos) == "" || compat.Minor(kubernetes) == "" {
			return versionpath.Path{}
		}
		if p.Steps = append(p.Steps, compat.Versions{Talos: talos, Kubernetes: kubernetes}); isCurrent {
			p.Current = i
		}
	}
	if p.Current < 0 {
		return versionpath.Path{}
	}
	return p
}

// Format returns the annotation for a path.
func Format(p versionpath.Path) string {
	var pairs []string
	for i, v := range p.Steps {
		if pairs = append(pairs, v.Talos+"/"+v.Kubernetes); i == p.Current {
			pairs[i] = currentMark + pairs[i]
		}
	}
	return strings.Join(pairs, " ")
}

// Revision identifies a path with its current step. It is empty if the path does not exist.
func Revision(p versionpath.Path) string {
	if !p.Exists() {
		return ""
	}
	return fmt.Sprintf("%s-%d", StepsRevision(p), p.Current)
}

// StepsRevision identifies the steps of a path.
func StepsRevision(p versionpath.Path) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, p.Steps)))
}
