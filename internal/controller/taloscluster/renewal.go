package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// renewalRequest returns the time of a renewal request, or zero. Credentials issued before that time must be replaced.
func renewalRequest(c *v1alpha1.TalosCluster) (time.Time, error) {
	text, ok := c.GetAnnotations()[v1alpha1.AnnotationRenewCredentials]
	if !ok {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, fmt.Errorf("cannot parse annotation %q: %w", v1alpha1.AnnotationRenewCredentials, err)
	}
	return at, nil
}

// isDue reports whether a new certificate would satisfy a renewal request. Otherwise, every reconcile would issue another one.
func isDue(requested, now time.Time) bool {
	return !requested.IsZero() && !requested.After(now.Truncate(time.Second)) // Certificates record whole seconds.
}

// dueRenewalRequest returns the time of a renewal request that is due, or nil.
func (e *external) dueRenewalRequest(c *v1alpha1.TalosCluster) (*time.Time, error) {
	at, err := renewalRequest(c)
	if isDue(at, e.clock.Now()) {
		return &at, nil
	}
	if !at.IsZero() && at.Sub(e.clock.Now().Truncate(time.Second)) <= requeue.Interval { // A regular poll finds a later request.
		e.hints.SetSoon(name(c))
	}
	return nil, err
}

// endRenewalTask returns the task that ends a renewal request, or nil while the limited credentials are not renewed yet.
func (e *external) endRenewalTask(ctx context.Context, c *v1alpha1.TalosCluster, p *clusterPKI) (task, error) {
	_, writes, err := credentialsJob{kube: e.kube, uncached: e.uncached, clock: e.clock}.pendingWrites(ctx, c, p)
	if err != nil || len(writes) > 0 {
		return nil, err
	}
	return e.annotationTask(v1alpha1.AnnotationRenewCredentials, "", "that the credentials were renewed"), nil
}
