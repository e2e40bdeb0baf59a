package taloscluster

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/decide/versionpath"
	"github.com/maesh/provider-ichor/internal/versions"
)

// pathStatus describes an upgrade that needs several steps.
type pathStatus struct {
	// Path is the path of the spec before this reconcile has advanced it, and next is the path to record.
	versionpath.Path
	next versionpath.Path
	// checks has the results of the machines, once they have completed the current step.
	checks upgrade.PathChecks
}

// pathOf decides the next step. The status of c must have the running versions of f.
func (e *external) pathOf(f facts.Cluster, c *v1alpha1.TalosCluster, p rollout.Progress) (s pathStatus) {
	in := versionpath.Input{Recorded: versions.Recorded(c), Running: versions.Running(c), Target: versions.Goal(c)}
	if e.access == nil { // The provider config is not known.
		return pathStatus{Path: in.Recorded, next: in.Recorded}
	}
	in.Waypoints = compat.Waypoints(e.access.IntermediateVersions())
	manifests := upgrade.ManifestVersions(f)
	in.IsComplete = p.IsSettled() && !p.Active && manifests != "" && manifests == c.GetAnnotations()[v1alpha1.AnnotationManifests]
	s.Path = versionpath.Plan(in)
	if rest := s.Remaining(); len(rest) > 0 && p.Updated+p.Absent == p.Total && versions.Format(s.Path) == versions.Format(in.Recorded) {
		s.checks = upgrade.CheckPath(f, in.Running, s.Steps[s.Current], rest[0])
		in.IsChecked = s.checks == upgrade.PathChecks{}
	}
	s.next = versionpath.Next(in)
	return s
}

// checkPathExists returns an error if the machines are kept behind the spec because no path leads to it.
func checkPathExists(c *v1alpha1.TalosCluster) error {
	target := versions.Goal(c)
	if versions.Recorded(c).Exists() || versions.Step(c) == target {
		return nil
	}
	_, err := compat.Path(versions.Running(c), target, compat.Waypoints{})
	return err
}

// position names the current step, as the start of a message. It is empty without a path.
func (s pathStatus) position() string {
	switch all := s.Describe(); {
	case len(all) == 0:
		return ""
	case s.Current == 0:
		return fmt.Sprintf("Before step 1 of %d (%s): ", len(all), all[0])
	default:
		return fmt.Sprintf("Step %d of %d (%s): ", s.Current, len(all), all[s.Current-1])
	}
}

// pathTask returns a task that records the next step, or nil. This triggers a reconcile of all machines.
func (e *external) pathTask(c *v1alpha1.TalosCluster, s pathStatus) task {
	if record := versions.Format(s.next); record != c.GetAnnotations()[v1alpha1.AnnotationPath] {
		return e.annotationTask(v1alpha1.AnnotationPath, record, "the upgrade path")
	}
	return nil
}
