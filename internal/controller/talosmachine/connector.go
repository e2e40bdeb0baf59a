package talosmachine

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A connector creates the external client for each reconcile of a machine.
type connector struct {
	parts

	usage       resource.ModernTracker
	openCluster wiring.Opener
}

// Connect returns the external client. A missing cluster or PKI is not an error here, because its effect depends on the machine's state.
func (c *connector) Connect(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.TypedExternalClient[*v1alpha1.TalosMachine], error) {
	// A deleted object needs no usage record. In a terminating namespace the usage cannot be created, but a deletion-protected machine
	// remains there and must still report its status.
	if !meta.WasDeleted(mg) {
		if err := c.usage.Track(ctx, mg); err != nil && !kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
			return nil, fmt.Errorf("cannot track the ProviderConfig usage: %w", err)
		}
	}
	e, err := c.open(ctx, mg)
	if err != nil || e.clients == nil {
		mg.Status.AtProvider.NodeNotReadySince = nil // The state of the Node is unknown.
		c.recordIdentity(ctx, mg)
	}
	return e, err
}

// recordIdentity saves the identity of an approved machine whose cluster is not available. Without it, another TalosMachine could take
// the machine by another name for its address.
func (c *connector) recordIdentity(ctx context.Context, mg *v1alpha1.TalosMachine) {
	if !mg.Spec.ForProvider.Approved || meta.WasDeleted(mg) || meta.GetExternalName(mg) != "" {
		return
	}
	if uuid, addresses, ok := c.survey.IdentifyBlank(ctx, mg); ok {
		mg.Status.AtProvider.UUID, mg.Status.AtProvider.HardwareAddresses = uuid, addresses
	}
}

func (c *connector) open(ctx context.Context, mg *v1alpha1.TalosMachine) (*external, error) {
	e := &external{parts: c.parts}
	if mg.ClusterName() == "" {
		e.connectErr = errors.New("the machine does not belong to a TalosCluster yet")
		return e, nil
	}
	cluster := &v1alpha1.TalosCluster{}
	err := c.kube.Get(ctx, mg.ClusterKey(), cluster)
	if kerrors.IsNotFound(err) {
		c.watches.Nodes.Forget(mg.ClusterKey())
		e.connectErr = fmt.Errorf("TalosCluster %q does not exist", mg.ClusterName())
		return e, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot get the TalosCluster: %w", err)
	}
	e.cluster = cluster
	if problem := survey.SiteProblem(cluster, mg); problem != "" {
		e.connectErr = errors.New(problem)
		return e, nil
	}
	clients, err := c.openCluster(ctx, cluster, meta.WasDeleted(mg))
	// A machine that was never configured can be deleted although its site is not defined.
	if errors.As(err, new(*connect.NotReadyError)) || (err != nil && meta.WasDeleted(mg) && mg.Spec.ForProvider.Site != "") {
		e.connectErr = err
		return e, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the cluster: %w", err)
	}
	e.clients = clients
	c.watchNodes(cluster, clients) //nolint:contextcheck // The watch outlives the reconcile.
	return e, nil
}

// watchNodes watches the Nodes of a cluster until the cluster is deleted.
func (c *connector) watchNodes(cluster *v1alpha1.TalosCluster, d wiring.Clients) {
	key := client.ObjectKeyFromObject(cluster)
	if meta.WasDeleted(cluster) {
		c.watches.Nodes.Forget(key)
		return
	}
	api, err := d.Kubernetes()
	if err != nil {
		return // The survey reports this error.
	}
	c.watches.Nodes.Ensure(key, api)
}
