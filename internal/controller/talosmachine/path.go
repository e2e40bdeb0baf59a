package talosmachine

import (
	"context"
	"errors"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/versions"
)

// observePath selects the work that an upgrade path needs from a configured machine.
func (e *external) observePath(mg *v1alpha1.TalosMachine) {
	switch {
	case versions.AwaitsPath(e.cluster):
		e.requeueAfterWait(mg) // The wait can also end with a status update of the cluster, which enqueues no machine.
	case e.observed.action == noAction && e.needsPathImages(mg):
		e.observed.action = actionPullPathImages
	}
}

// setPathStatus reports the check of the upgrade path. A failed pull stays visible until the images are pulled or the path changes.
func (e *external) setPathStatus(mg *v1alpha1.TalosMachine) {
	c, path, result := &mg.Status.AtProvider.Config, versions.Recorded(e.cluster), e.observed.drift.Path
	check := v1alpha1.PathCheck{Problem: result.Problem}
	if path.Exists() {
		check.Pulled = c.PathCheck.Pulled
	}
	if e.needsPathImages(mg) && c.Path == versions.Revision(path) && c.PathCheck.Pulled == pullFailed {
		check.Problem = c.PathCheck.Problem
	}
	check.Passed = result.Images != nil && !e.needsPathImages(mg)
	c.Path, c.PathCheck = versions.Revision(path), check
}

// pullFailed is the value of PathCheck.Pulled after a failure.
const pullFailed = "failed"

// needsPathImages reports whether the machine has yet to prove that the images of the remaining steps exist.
func (e *external) needsPathImages(mg *v1alpha1.TalosMachine) bool {
	images := e.observed.drift.Path.Images
	return images != nil && len(images.Pods)+len(images.System) > 0 &&
		mg.Status.AtProvider.Config.PathCheck.Pulled != versions.StepsRevision(versions.Recorded(e.cluster))
}

// pullPathImages pulls the images of the remaining steps in the background. Only the machine has its mirrors and registry credentials.
func (e *external) pullPathImages(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	path, check := versions.Recorded(e.cluster), &mg.Status.AtProvider.Config.PathCheck
	for _, step := range path.Remaining() {
		if err := e.registerSchematic(ctx, mg, versions.Pinned(step, mg).Talos); err != nil {
			*check = v1alpha1.PathCheck{Problem: err.Error(), Pulled: pullFailed}
			return err
		}
	}
	done, err := e.fetch(ctx, mg, "path "+versions.StepsRevision(path), *e.observed.drift.Path.Images)
	isPullError := errors.As(err, new(*act.PullError))
	switch err = e.observed.drift.Screen.HideError(err); {
	case isPullError:
		*check = v1alpha1.PathCheck{Problem: err.Error(), Pulled: pullFailed}
	case done:
		*check = v1alpha1.PathCheck{Passed: true, Pulled: versions.StepsRevision(path)}
	default:
		e.requeueAfterWait(mg)
	}
	return err
}
