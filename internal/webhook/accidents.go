package webhook

import (
	"context"
	"fmt"

	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// setupAccidents registers the webhooks that refuse common accidents with GitOps tools.
func setupAccidents(s ctrlwebhook.Server, reader client.Reader) {
	s.Register("/namespace-deletion", &admission.Webhook{Handler: namespaceValidator{reader}})
	s.Register("/edit-that-flux-reverts", &admission.Webhook{Handler: admission.HandlerFunc(denyEditThatFluxReverts)})
}

type namespaceValidator struct{ reader client.Reader }

// Handle rejects the deletion of a Namespace that has a cluster. Kubernetes would delete its VMs, and no lock could be created for it.
func (v namespaceValidator) Handle(ctx context.Context, r admission.Request) admission.Response {
	clusters := &v1alpha1.TalosClusterList{}
	if err := v.reader.List(ctx, clusters, client.InNamespace(r.Name), client.Limit(1)); err != nil && !apimeta.IsNoMatchError(err) {
		// A provider without access to a Namespace has no cluster there, and must not keep its owner from deleting it.
		return admission.Allowed("").WithWarnings(fmt.Sprintf("cannot determine whether Namespace %q has a TalosCluster: %v", r.Name, err))
	}
	if len(clusters.Items) == 0 {
		return admission.Allowed("")
	}
	return admission.Denied(fmt.Sprintf("Namespace %q has TalosCluster %q, and its deletion cannot be undone. Delete the cluster first, "+
		"and the Namespace when the cluster is gone", r.Name, clusters.Items[0].GetName()))
}

// denyEditThatFluxReverts rejects a hold, a pause or a confirmation that Flux would remove because of its field manager.
func denyEditThatFluxReverts(_ context.Context, r admission.Request) admission.Response {
	return admission.Denied(fmt.Sprintf("Flux manages %s %q, and would silently remove this hold, pause or confirmation because kubectl "+
		"has written it. Add --field-manager=ichorctl to the command", r.Kind.Kind, r.Name))
}
