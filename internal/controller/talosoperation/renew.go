package talosoperation

import (
	"context"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// renew requests new credentials with an annotation on the TalosCluster. The operation succeeds when the TalosCluster controller has
// removed that annotation.
func (p *reconcileState) renew(ctx context.Context, f facts.Cluster) (reconcile.Result, error) {
	p.steps = []string{
		"revoke the earlier kubeconfigs, including personal ones",
		"issue a kubeconfig and a talosconfig",
		"publish them in the connection Secret",
	}
	_, pending := p.cluster.GetAnnotations()[v1alpha1.AnnotationRenewCredentials]
	switch {
	case f.Gone, p.isEnding():
		return reconcile.Result{}, p.stop(ctx)
	case p.record.Asked && !pending:
		return reconcile.Result{}, p.end(ctx, v1alpha1.OperationSucceeded)
	case p.isPaused():
		p.markPaused(nil)
	case p.record.Asked:
		p.markPlanned(nil)
		p.markRunning("Revoking the earlier kubeconfigs, which needs the Kubernetes API, and issuing new credentials")
	default:
		// Certificates record whole seconds. The request names the next second, so that it covers credentials from the current one.
		request := map[string]string{v1alpha1.AnnotationRenewCredentials: p.clock.Now().Add(time.Second).UTC().Format(time.RFC3339)}
		if err := optimistic.Annotate(ctx, p.kube, p.cluster, request); err != nil {
			return reconcile.Result{}, fmt.Errorf("cannot request new credentials for TalosCluster %q: %w", p.cluster.GetName(), err)
		}
		p.record.Asked = true
		p.markRunning("Requested new credentials")
		return reconcile.Result{RequeueAfter: p.wait}, p.write(ctx, func() {})
	}
	return reconcile.Result{RequeueAfter: p.wait}, nil
}
