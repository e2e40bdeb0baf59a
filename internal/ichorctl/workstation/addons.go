package workstation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
)

// probeTimeout limits a request to an API server that has not started, because a virtual IP drops connections until a machine holds it.
const probeTimeout = 3 * time.Second

// An API is the Kubernetes API of the cluster. It is safe for concurrent use.
type API struct {
	kube      kubernetes.Interface
	installer *addon.Installer
	log       *progress.Log
	// otherEndpoint is that of Options.
	otherEndpoint string
}

// API returns the Kubernetes API without contacting it.
func (c *Cluster) API() (*API, error) {
	kube, kubeErr := c.clients.Kubernetes()
	objects, objectsErr := c.clients.Objects()
	if err := errors.Join(kubeErr, objectsErr); err != nil {
		return nil, err
	}
	return &API{kube: kube, installer: addon.NewInstaller(kube, objects), log: c.Log, otherEndpoint: c.OtherEndpoint}, nil
}

// An Addon is an entry of addons with the objects of its source.
type Addon struct {
	name      string
	manifests *addon.Manifests
}

// Addons returns the add-ons in order, or an error if the files lack a source.
func (c *Cluster) Addons(ctx context.Context) (all []Addon, _ error) {
	for _, a := range c.Cluster.Spec.ForProvider.Addons {
		m, err := addon.SourcesIn(c.objects).Load(ctx, c.Cluster, a)
		if err != nil {
			return nil, fmt.Errorf("add-on %s: %w. Each source must be in the files, unencrypted", a.Name, err)
		}
		all = append(all, Addon{a.Name, m})
	}
	return all, nil
}

// Ready returns a progress.Pending error unless the endpoint leads to a ready API server of this cluster.
func (a *API) Ready(ctx context.Context) error {
	const waiting = "waiting for an API server at the endpoint. "
	switch err := a.probe(ctx, probeTimeout); {
	case err == nil:
		return nil
	case errors.Is(err, connect.ErrUntrustedServer):
		return progress.Pending(waiting + "A server with another certificate responds there. Check the virtual IP or the load balancer")
	case a.otherEndpoint != "":
		return progress.Pendingf(waiting+"If this persists, check whether the machines still have the earlier endpoint %s", a.otherEndpoint)
	}
	return progress.Pending(waiting + "If this persists, check the virtual IP or the load balancer")
}

// checkEndpointIsFree refuses the endpoint of another cluster, because a second holder of a virtual IP would disrupt that cluster.
func (c *Cluster) checkEndpointIsFree(ctx context.Context) error {
	api, err := c.API()
	if err == nil && errors.Is(api.probe(ctx, time.Second), connect.ErrUntrustedServer) {
		return fmt.Errorf("another server responds at the endpoint %s. Use a free virtual IP, or direct the load balancer to these machines",
			c.Cluster.Spec.ForProvider.Endpoint)
	}
	return err
}

func (a *API) probe(ctx context.Context, timeout time.Duration) error {
	return a.kube.Discovery().RESTClient().Get().AbsPath("/readyz").MaxRetries(0).Timeout(timeout).Do(ctx).Error()
}

// InstallAddons installs the unfinished add-ons in order. A provider continues them from the state in the cluster.
func (a *API) InstallAddons(ctx context.Context, all []Addon) error {
	for _, each := range all {
		name := each.name
		err := a.log.AwaitEvery(ctx, time.Second, "add-on "+name, func(ctx context.Context) error {
			finished, err := a.installer.Finished(ctx)
			if err == nil && !finished[name] {
				_, err = a.installer.Advance(ctx, name, each.manifests)
			}
			switch p, isProblem := errors.AsType[*addon.Problem](err); {
			case !isProblem:
				return progress.Retry(err)
			case p.Reason == reasons.AddonInstalling, p.Reason == reasons.AddonNotReady:
				return progress.Pending(p.Cause)
			}
			return fmt.Errorf("add-on %s: %w", name, err)
		})
		if err != nil {
			return err
		}
		a.log.Set("add-on "+name, "ready")
	}
	return nil
}
