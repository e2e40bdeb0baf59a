package survey

import (
	"cmp"
	"context"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/state"
	"github.com/maesh/provider-ichor/internal/versions"
)

const (
	// maxSilence is how old the heartbeat of the process that observes a predecessor may be.
	maxSilence = time.Minute
	// restartDelay is how long a new process may need to notice that a cluster has failed while no provider ran.
	restartDelay = 2 * time.Minute
)

// getFollowed returns nil if a cluster does not exist, or does not allow followers in a namespace. A follower must not learn which.
func getFollowed(ctx context.Context, r client.Reader, key client.ObjectKey, from string) (*v1alpha1.TalosCluster, error) {
	c := &v1alpha1.TalosCluster{}
	if err := r.Get(ctx, key, c); err != nil || !c.AllowsFollowers(from) {
		return nil, client.IgnoreNotFound(err)
	}
	return c, nil
}

// HasCycle reports whether a cluster would wait for itself with a predecessor, which may be nil.
func HasCycle(ctx context.Context, r client.Reader, cluster client.ObjectKey, after *v1alpha1.Predecessor) (bool, error) {
	key, from, seen := after.Key(cluster.Namespace), cluster.Namespace, map[client.ObjectKey]bool{{}: true}
	for key != cluster && !seen[key] {
		c, err := getFollowed(ctx, r, key, from)
		if c == nil {
			return false, err
		}
		seen[key], key, from = true, c.PredecessorKey(), key.Namespace
	}
	return key == cluster, nil
}

// Predecessor reads the cluster that c follows. The reader must be uncached, because another shard may own that cluster. started is when
// this process has started.
func Predecessor(
	ctx context.Context, r client.Reader, c *v1alpha1.TalosCluster, started, now time.Time,
) facts.Known[promotion.Predecessor] {
	unknown := facts.Unknown[promotion.Predecessor]
	followed, err := getFollowed(ctx, r, c.PredecessorKey(), c.GetNamespace())
	follows, cycleErr := HasCycle(ctx, r, client.ObjectKeyFromObject(c), c.Spec.ForProvider.Rollout.After)
	switch {
	case cmp.Or(err, cycleErr) != nil:
		return unknown("cannot be read: " + cmp.Or(err, cycleErr).Error())
	case followed == nil && c.PredecessorKey().Namespace == c.GetNamespace():
		return unknown("does not exist")
	case followed == nil:
		return unknown("does not exist, or lacks " + c.GetNamespace() + " in rollout.followerNamespaces")
	}
	record, _ := versions.Release(followed)
	published := cmp.Or(state.Published(followed).State, v1alpha1.StateUnknown)
	p := promotion.Predecessor{Release: record.Release, State: string(published), Follows: follows}
	switch is := followed.Status.AtProvider.Promotion; {
	case published != v1alpha1.StateHealthy:
	case is.HealthySince == nil || is.Release != record.Revision():
		return unknown("has not published its release yet")
	case is.HealthySince.Time.Before(started.Truncate(time.Second)) && now.Sub(started) < restartDelay, !isObserved(ctx, r, followed, now):
		return unknown("was not observed recently")
	default:
		p.HealthySince = is.HealthySince.Time
	}
	return facts.Of(p)
}

// isObserved reports whether the process that has published the state of a cluster still runs.
func isObserved(ctx context.Context, r client.Reader, c *v1alpha1.TalosCluster, now time.Time) bool {
	namespace, name, hasHeartbeat := strings.Cut(c.Status.Heartbeat, "/")
	l := &coordinationv1.Lease{}
	return !hasHeartbeat || (r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, l) == nil && l.Spec.RenewTime != nil &&
		now.Sub(l.Spec.RenewTime.Time) <= maxSilence)
}
