package taloscluster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/checkpoint"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

// checkpointTask returns a task that records a new checkpoint or writes the recorded one to the control planes, or nil.
func (e *external) checkpointTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) (task, error) {
	operations, err := survey.Operations(ctx, e.uncached, name(c), nil)
	next, behind := checkpoint.Next(f, operations)
	if err != nil || e.access == nil || (next == f.Checkpoint && len(behind) == 0) {
		return nil, err
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (_ managed.ExternalUpdate, err error) {
		defer e.cache.Invalidate(name(c))
		if e.hints.SetSoon(name(c)); next != f.Checkpoint {
			text, _ := json.Marshal(next) // The type has only strings and numbers.
			return managed.ExternalUpdate{}, e.annotate(ctx, c, v1alpha1.AnnotationCheckpoint, string(text))
		}
		for _, m := range behind {
			err = errors.Join(err, act.WriteCheckpoint(ctx, e.access, m, next.At))
		}
		return managed.ExternalUpdate{}, err
	}, nil
}
