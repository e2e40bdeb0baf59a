package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// renew has the controller of the cluster issue its credentials anew. That is done once what asks for it was taken off.
func (p *pass) renew(ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster) (reconcile.Result, error) {
	p.steps = []string{"issue a kubeconfig and a talosconfig", "publish them in the connection Secret"}
	_, asks := cluster.GetAnnotations()[v1alpha1.AnnotationRenewCredentials]
	switch {
	case f.Gone, p.over():
		return reconcile.Result{}, p.stop(ctx)
	case p.record.Asked && !asks:
		return reconcile.Result{}, p.end(ctx, v1alpha1.OperationSucceeded)
	case p.isPaused():
		p.paused(nil)
	case cluster.GetWriteConnectionSecretToReference() == nil:
		return p.stuck(errors.New("the TalosCluster publishes no credentials: set its spec.writeConnectionSecretToRef")), nil
	case p.record.Asked:
		p.planned(nil)
		p.running("Credentials are being issued")
	default:
		request := map[string]string{v1alpha1.AnnotationRenewCredentials: p.clock.Now().UTC().Format(time.RFC3339)}
		if err := optimistic.Annotate(ctx, p.kube, cluster, request); err != nil {
			return reconcile.Result{}, fmt.Errorf("cannot ask for credentials of TalosCluster %q: %w", cluster.GetName(), err)
		}
		p.record.Asked = true
		p.running("Credentials are asked for")
		return reconcile.Result{RequeueAfter: p.wait}, p.write(ctx, func() {})
	}
	return reconcile.Result{RequeueAfter: p.wait}, nil
}
