package taloscluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/checkpoint"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/survey"
)

// checkpointTask returns a task that records a new checkpoint or writes the recorded one to the control planes, or nil.
func (e *external) checkpointTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, lock *clusterlock.Info) (task, error) {
	operations, err := survey.Operations(ctx, e.uncached, name(c), nil)
	next, behind := checkpoint.Next(f, operations)
	// The facts may be too old to show that the holder of the lock has started an upgrade.
	behind = slices.DeleteFunc(behind, func(m facts.Machine) bool { return lock != nil && lock.Holder.Name == m.Name })
	if err != nil || e.access == nil || (next == f.Checkpoint && len(behind) == 0) {
		return nil, err
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (_ managed.ExternalUpdate, err error) {
		defer e.cache.Invalidate(name(c))
		if next != f.Checkpoint {
			e.hints.SetSoon(name(c))
			text, _ := json.Marshal(next) // The type has only strings and numbers.
			return managed.ExternalUpdate{}, e.annotate(ctx, c, v1alpha1.AnnotationCheckpoint, string(text))
		}
		for _, m := range behind {
			err = errors.Join(err, act.WriteCheckpoint(ctx, e.access, m, checkpoint.Value(f, next.At)))
		}
		if err == nil {
			e.hints.SetSoon(name(c))
		}
		return managed.ExternalUpdate{}, err
	}, nil
}
