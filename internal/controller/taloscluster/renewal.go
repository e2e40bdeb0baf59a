package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// dueRenewalRequest returns the time of a renewal request that is due, or nil. Credentials issued before that time must be replaced.
// A request is due only when a new certificate would satisfy it. Otherwise, every reconcile would issue another one.
func (e *external) dueRenewalRequest(c *v1alpha1.TalosCluster) (*time.Time, error) {
	text, ok := c.GetAnnotations()[v1alpha1.AnnotationRenewCredentials]
	if !ok {
		return nil, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return nil, fmt.Errorf("cannot parse annotation %q: %w", v1alpha1.AnnotationRenewCredentials, err)
	}
	remaining := at.Sub(e.clock.Now().Truncate(time.Second)) // Certificates record whole seconds.
	if remaining <= 0 {
		return &at, nil
	}
	if remaining <= requeue.Interval { // A regular poll finds a later request.
		e.hints.SetSoon(name(c))
	}
	return nil, nil
}

// clearRenewalRequest removes the renewal annotation after new credentials have been published.
func (e *external) clearRenewalRequest(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	if err := e.annotate(ctx, c, v1alpha1.AnnotationRenewCredentials, ""); err != nil {
		return managed.ExternalUpdate{}, fmt.Errorf("cannot record that the credentials were renewed: %w", err)
	}
	return managed.ExternalUpdate{}, nil
}
