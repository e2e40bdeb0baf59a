package taloscluster

import (
	"context"
	"fmt"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// cachedFacts returns the cached state of the cluster and the number of approved control planes. It does not accept the long-lived entry
// of an idle cluster, because this poll refreshes the cached state for all machines of the cluster.
func (e *external) cachedFacts(ctx context.Context, c *v1alpha1.TalosCluster) (facts.Cluster, int, error) {
	approved, err := e.cache.ApprovedControlPlanes(ctx, name(c))
	if err != nil {
		return facts.Cluster{}, 0, fmt.Errorf("cannot count the approved control planes: %w", err)
	}
	if age, behind := e.rolloutAge(c); isConverging(c, approved) || (behind && requeue.IsRecent(age)) {
		e.cache.Expire(name(c))
		e.cache.ExpireObjects(name(c)) // The event of this reconcile may be newer than a recent entry.
	}
	f, err := e.cache.Cluster(ctx, name(c), 0)
	if err != nil {
		return f, 0, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	return f, approved, nil
}

// isConverging reports whether the status shows a cluster that is not ready, or whose healthy voters are not its approved control planes.
func isConverging(c *v1alpha1.TalosCluster, approved int) bool {
	return c.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue ||
		c.Status.AtProvider.ControlPlanes.HealthyVoters.IntValue() != approved
}

// rolloutAge returns for how long the status has counted a machine that is not up to date. It returns false if it counts none.
func (e *external) rolloutAge(c *v1alpha1.TalosCluster) (time.Duration, bool) {
	if r := c.Status.AtProvider.Rollout; r != nil && r.Since != nil {
		return e.clock.Since(r.Since.Time), true
	}
	return 0, false
}

// pollIfStarting shortens the requeue delay while the cluster is new or a machine is being installed. No event reports that etcd or the
// Kubernetes API has started, and the cached state of a large cluster may be older than the event of its last machine.
func (e *external) pollIfStarting(c *v1alpha1.TalosCluster, f facts.Cluster, approved int) {
	if approved != f.ApprovedControlPlanes() { // The facts are older than the event that triggered this reconcile.
		e.hints.Shorten(name(c), 0)
		return
	}
	if age, behind := e.rolloutAge(c); behind {
		e.hints.Shorten(name(c), age)
	}
	if !isConverging(c, approved) {
		return
	}
	age := e.clock.Since(c.GetCreationTimestamp().Time)
	for i := range f.Machines {
		if m := &f.Machines[i]; m.Role == facts.ControlPlane && m.Install.Phase != "" && !install.Check(f, *m).Stalled {
			age = min(age, e.clock.Since(m.Install.Since))
		}
	}
	e.hints.Shorten(name(c), age)
}
