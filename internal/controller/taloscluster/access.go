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

// firstGeneration returns the generation of a new TalosCluster. An imported PKI may have issued credentials that were revoked since.
func firstGeneration(c *v1alpha1.TalosCluster) spec.Generation {
	if c.Spec.ForProvider.SecretsRef == nil {
		return spec.FirstGeneration
	}
	return max(spec.FirstGeneration, generationAt(c.GetCreationTimestamp().Time))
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
	want := max(boundGeneration(c), bound.Newest(e.clock.Now()))
	if want == 0 || (boundGeneration(c) == 0 && c.Spec.ForProvider.RestoreFrom != nil) {
		want = max(want, firstGeneration(c))
	}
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

// generationAt returns the generation that starts at a time.
func generationAt(t time.Time) spec.Generation { return spec.Generation(t.Unix()) }

// withGrant returns a task that binds a generation, and then selects and runs the next task. A failure must not block other work.
func (e *external) withGrant(g spec.Generation, nextTask func(context.Context) (task, error)) task {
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
			e.hints.SetSoon(name(c)) // Another task may precede the new kubeconfig.
		}
		next, err := nextTask(ctx)
		if next == nil {
			return managed.ExternalUpdate{}, err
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
