package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

// grantTimeout keeps a slow admission webhook in the workload cluster from delaying other tasks.
const grantTimeout = 15 * time.Second

// boundGeneration returns the generation whose role bindings were last verified, or zero.
func boundGeneration(c *v1alpha1.TalosCluster) spec.Generation {
	return spec.Generation(c.Status.AtProvider.CredentialsGeneration)
}

// observeAccess returns the generation that must be bound in the workload cluster, or zero. The generation never decreases, so neither
// an etcd restore nor a restore of the management cluster brings back revoked credentials.
func (e *external) observeAccess(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) spec.Generation {
	if e.access == nil || !isAPIReachable(f) {
		return 0
	}
	kube, err := e.access.Kubernetes()
	if err != nil {
		return 0 // The Ready condition reports a missing PKI.
	}
	bound, err := survey.ReadBindings(ctx, kube)
	if err != nil {
		e.reportAccess(c, err)
		return 0
	}
	want := max(spec.FirstGeneration, boundGeneration(c), bound.Newest(e.clock.Now()))
	if requested, _ := renewalRequest(c); isDue(requested, e.clock.Now()) {
		want = max(want, generationAt(requested))
	}
	if !bound.Grant(want) {
		return want
	}
	c.Status.AtProvider.CredentialsGeneration = int64(want)
	e.reportAccess(c, nil)
	return 0
}

// generationAt returns the generation for a renewal request.
func generationAt(requested time.Time) spec.Generation { return spec.Generation(requested.Unix()) }

// withGrant returns a task that binds a generation and then runs next, which may be nil. A failure must not block other work.
func (e *external) withGrant(g spec.Generation, next task) task {
	if g == 0 {
		return next
	}
	access := e.access
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		limited, cancel := context.WithTimeout(ctx, grantTimeout)
		defer cancel()
		kube, err := access.Kubernetes()
		if err == nil {
			err = act.GrantAccess(limited, kube, g)
		}
		if e.reportAccess(c, err); err == nil {
			c.Status.AtProvider.CredentialsGeneration = int64(g)
			e.hints.SetSoon(name(c)) // The published kubeconfig may have another group.
		}
		if next == nil {
			return managed.ExternalUpdate{}, nil
		}
		return next(ctx, c)
	}
}

// reportAccess sets the condition AccessGranted, from the first failure.
func (e *external) reportAccess(c *v1alpha1.TalosCluster, err error) {
	if err != nil {
		e.hints.Set(name(c))
		err = fmt.Errorf("%w. Until this is corrected, use talosctl kubeconfig", err)
	}
	if err != nil || c.GetCondition(v1alpha1.TypeAccessGranted).Reason != "" {
		_ = reportAttempt(c, v1alpha1.TypeAccessGranted, e.clock, err)
	}
}
