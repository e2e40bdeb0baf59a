// Package product starts the provider in tests with the same caches, clients and features as the provider command. It must never wire a
// component differently from that command.
package product

import (
	"context"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/maesh/provider-ichor/internal/controller"
	"github.com/maesh/provider-ichor/internal/kube/consistent"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/webhook"
)

// Options for all controllers, with a pool of connections that ends with the test.
func Options(t *testing.T, poll time.Duration) controller.Options {
	t.Helper()
	pool := talos.NewPool(talos.Options{})
	t.Cleanup(pool.Close)
	clk := clock.RealClock{}
	return controller.Options{Options: kit.Controllers(poll), Clock: clk, Pace: ratelimit.New(clk, 0), Pool: pool}
}

// Client reaches a management cluster with all kinds that the provider knows.
func Client(t *testing.T, api *rest.Config) client.Client {
	t.Helper()
	scheme, err := controller.NewScheme()
	must(t, err)
	c, err := client.New(api, client.Options{Scheme: scheme})
	must(t, err)
	return c
}

// Manager makes one that has not been started, changed by whoever needs another.
func Manager(t *testing.T, api *rest.Config, change ...func(*ctrl.Options)) ctrl.Manager {
	t.Helper()
	scheme, err := controller.NewScheme()
	must(t, err)
	caches, err := controller.CacheOptions(ptr.To(time.Hour))
	must(t, err)
	o := ctrl.Options{
		Scheme: scheme, Cache: caches, Client: controller.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)}, // One process plays several.
	}
	for _, c := range change {
		c(&o)
	}
	mgr, err := ctrl.NewManager(api, o)
	must(t, err)
	return consistent.Manager(mgr)
}

// Start the controllers, and the webhooks if there is a place for them, until they are stopped.
func Start(ctx context.Context, t *testing.T, mgr ctrl.Manager, o controller.Options, hook *kit.Hook) (stop func()) {
	t.Helper()
	if hook != nil {
		must(t, webhook.Setup(mgr, mgr.GetAPIReader()))
	}
	must(t, controller.SetupGated(mgr, o, func(err error) { t.Errorf("the controllers could not be added: %v", err) }))
	end := kit.Run(ctx, mgr)
	if hook != nil {
		must(t, kit.Listens(ctx, mgr.GetWebhookServer()))
	}
	return func() {
		if err := end(); err != nil {
			t.Errorf("the provider failed: %v", err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
