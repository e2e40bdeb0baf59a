// Command provider-kubernetes runs the unchanged namespaced controllers of crossplane-contrib/provider-kubernetes in the lab.
//
// The upstream command always listens on port 9443 of all addresses, so it cannot share a host with other Crossplane packages. This
// command listens only on POD_IP, and uses the upstream defaults for the controllers. The path of its module is below the upstream path,
// because the controllers are internal packages. The lab's tool cache ignores changes to this file.
package main

import (
	"errors"
	"log"
	"os"
	"time"

	apis "github.com/crossplane-contrib/provider-kubernetes/apis/namespaced"
	provider "github.com/crossplane-contrib/provider-kubernetes/internal/controller"
	controllers "github.com/crossplane-contrib/provider-kubernetes/internal/controller/namespaced"
	"github.com/crossplane-contrib/provider-kubernetes/internal/features"
	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/feature"
	"github.com/crossplane/crossplane-runtime/v2/pkg/gate"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"github.com/crossplane/crossplane-runtime/v2/pkg/ratelimiter"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/customresourcesgate"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/statemetrics"
	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	address := os.Getenv("POD_IP")
	if address == "" {
		return errors.New("POD_IP is not set")
	}
	logger := zap.New()
	ctrl.SetLogger(logger)
	manager, err := ctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{
		Metrics:       metrics.Options{BindAddress: "0"},
		WebhookServer: webhook.NewServer(webhook.Options{Host: address, CertDir: os.Getenv("TLS_SERVER_CERTS_DIR")}),
	})
	if err != nil {
		return err
	}
	manager.GetWebhookServer() // This call enables the server. The lab checks its port to report the package as healthy.

	o := controller.Options{
		Logger: logging.NewLogrLogger(logger), Features: &feature.Flags{}, Gate: &gate.Gate[schema.GroupVersionKind]{},
		PollInterval: 10 * time.Minute, MaxConcurrentReconciles: 100, GlobalRateLimiter: ratelimiter.NewGlobal(100),
		MetricOptions: &controller.MetricOptions{
			PollStateMetricInterval: 5 * time.Second, MRMetrics: managed.NewMRMetricRecorder(), MRStateMetrics: statemetrics.NewMRStateMetrics(),
		},
	}
	o.Features.Enable(feature.EnableBetaManagementPolicies)
	o.Features.Enable(features.EnableBetaServerSideApply)
	err = errors.Join(
		apis.AddToScheme(manager.GetScheme()),
		extv1.AddToScheme(manager.GetScheme()),
		customresourcesgate.Setup(manager, o),
		controllers.SetupGated(manager, o, provider.Options{PollJitter: time.Minute, PollJitterPercentage: 10}),
	)
	if err != nil {
		return err
	}
	return manager.Start(ctrl.SetupSignalHandler())
}
