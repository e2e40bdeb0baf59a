package versions

import (
	"encoding/json"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
)

// Release returns the record in the annotation. An invalid annotation counts as none.
func Release(c *v1alpha1.TalosCluster) (r promotion.Record, exists bool) {
	text := c.GetAnnotations()[v1alpha1.AnnotationRelease]
	if text == "" || json.Unmarshal([]byte(text), &r) != nil || compat.Minor(r.Talos) == "" || compat.Minor(r.Kubernetes) == "" {
		return promotion.Record{}, false
	}
	return r, true
}

// ReleaseRevision identifies the recorded release. It is empty if there is none.
func ReleaseRevision(c *v1alpha1.TalosCluster) string {
	r, _ := Release(c)
	return r.Revision()
}

// Promoted limits a target to the versions that the predecessor of the cluster has passed on. Before the first record, those are the
// running versions.
func Promoted(c *v1alpha1.TalosCluster, target compat.Versions) compat.Versions {
	if c.Spec.ForProvider.Rollout.After == nil {
		return target
	}
	if r, exists := Release(c); exists {
		return target.AtMost(r.Versions())
	}
	return target.AtMost(Running(c).Newest())
}

// Goal returns the versions that the machines are upgraded to now.
func Goal(c *v1alpha1.TalosCluster) compat.Versions { return Promoted(c, Target(c)) }

// HeldTalos returns the recorded release if the Talos version in the spec waits for the predecessor.
func HeldTalos(c *v1alpha1.TalosCluster) (_ promotion.Release, waits bool) {
	if c.Spec.ForProvider.Rollout.After == nil {
		return promotion.Release{}, false
	}
	r, _ := Release(c)
	return r.Release, compat.Newer(Target(c).Talos, r.Talos)
}

// AwaitsRelease reports whether a follower may be an imported cluster whose versions are not known yet. Its spec may have a change that
// must wait.
func AwaitsRelease(c *v1alpha1.TalosCluster) bool {
	p := c.Spec.ForProvider
	return p.Rollout.After != nil && p.SecretsRef != nil && c.GetAnnotations()[v1alpha1.AnnotationRelease] == "" &&
		len(c.Status.AtProvider.Versions.Talos) == 0
}
