package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	xpcontroller "github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/gate"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/statemetrics"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/controller"
	"github.com/maesh/provider-ichor/internal/kube/consistent"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/webhook"
)

const (
	leaseDuration = 60 * time.Second
	// renewDeadline is long so that a slow API server does not cost the leader its Lease and force a restart.
	renewDeadline = 50 * time.Second

	// syncTimeout is the timeout of the cache readiness check.
	syncTimeout = 2 * time.Second
	// initialListTimeout limits the initial list of each kind, including CRDs. It is long, because the provider exits on timeout, and a
	// restart would only repeat the list against a slow API server.
	initialListTimeout = 15 * time.Minute
)

// newProvider builds the manager of the provider without starting it. Setup errors that occur after the start are passed to failed.
func newProvider(f *options, pool *talos.Pool, log logging.Logger, failed context.CancelCauseFunc) (ctrl.Manager, error) {
	cfg, err := restConfig(f)
	if err != nil {
		return nil, fmt.Errorf("cannot load the kubeconfig of the management cluster: %w", err)
	}
	managementCA, err := readCA(cfg)
	if err != nil {
		return nil, err
	}
	watched, err := shardOf(f)
	if err != nil {
		return nil, err
	}
	mgr, err := newManager(cfg, f, watched)
	if err != nil {
		return nil, err
	}
	options, err := controllerOptions(f, log)
	if err != nil {
		return nil, err
	}
	options.Shard, options.ManagementCA, options.Pool = watched, managementCA, pool
	if options.Heartbeat, err = setupHeartbeat(mgr, f, watched); err != nil {
		return nil, err
	}
	return mgr, errors.Join(controller.SetupGated(mgr, options, failed), setupEndpoints(mgr, f))
}

// shardOf returns the shard of clusters that this replica reconciles.
func shardOf(f *options) (shard.Shard, error) {
	if f.ring == "" {
		s, err := shard.Parse(f.watched)
		if err != nil {
			return s, fmt.Errorf("cannot read --watch-label-selector=%q: %w", f.watched, err)
		}
		return s, nil
	}
	if f.watched != "" || f.namespace == "" {
		return shard.Shard{}, errors.New("--controller-ring requires --namespace and cannot be combined with --watch-label-selector")
	}
	name, err := os.Hostname()
	if err != nil {
		return shard.Shard{}, fmt.Errorf("cannot determine the hostname of this replica: %w", err)
	}
	return shard.Join(f.ring, name)
}

// restConfig returns the client configuration for the management cluster. It disables client-side rate limiting and relies on API
// Priority and Fairness. A fixed client limit would delay the lock renewals of a thousand clusters.
func restConfig(f *options) (*rest.Config, error) {
	cfg, err := ctrl.GetConfig()
	if f.kubeconfig != "" {
		cfg, err = clientcmd.BuildConfigFromFlags("", f.kubeconfig)
	}
	if err != nil {
		return nil, err
	}
	cfg.QPS = -1
	// The API server is nearby, and compressing a list of thousands of objects takes longer than building it.
	cfg.DisableCompression = true
	return cfg, nil
}

// readCA returns the certificates that verify the API server. A pod has them in a file, and a kubeconfig may embed them.
func readCA(cfg *rest.Config) ([]byte, error) {
	loaded := rest.CopyConfig(cfg) // The clients keep the file names, so that they can read renewed certificates.
	if err := rest.LoadTLSFiles(loaded); err != nil {
		return nil, fmt.Errorf("cannot read the certificates for the management cluster: %w", err)
	}
	return loaded.CAData, nil
}

func newManager(cfg *rest.Config, f *options, watched shard.Shard) (ctrl.Manager, error) {
	scheme, err := controller.NewScheme()
	if err != nil {
		return nil, err
	}
	caches, err := controller.CacheOptions(&f.sync)
	if err != nil {
		return nil, err
	}
	lease, renew := leaseDuration, renewDeadline
	replicaLock, err := watched.Lease(cfg, f.namespace, renew)
	if err != nil {
		return nil, err
	}
	o := ctrl.Options{
		Scheme: scheme,
		Cache:  caches,
		Client: controller.ClientOptions(),

		Controller: ctrlconfig.Controller{CacheSyncTimeout: initialListTimeout},

		LeaderElection:                      f.leaderElection || replicaLock != nil,
		LeaderElectionID:                    leaderLease + watched.Suffix(),
		LeaderElectionNamespace:             f.namespace,
		LeaderElectionResourceLock:          "leases",
		LeaderElectionResourceLockInterface: replicaLock, // In a ring, each replica has its own Lease.
		LeaseDuration:                       &lease,
		RenewDeadline:                       &renew,
		// Release the Lease so that the next leader need not wait for it to expire. This is safe because the process exits as soon as the
		// manager stops.
		LeaderElectionReleaseOnCancel: true,

		Metrics:                metricsserver.Options{BindAddress: f.metricsAddress},
		HealthProbeBindAddress: f.healthAddress,
		PprofBindAddress:       f.pprofAddress,
	}
	if f.webhookCertDir != "" {
		o.WebhookServer = ctrlwebhook.NewServer(ctrlwebhook.Options{Host: f.webhookHost, Port: f.webhookPort, CertDir: f.webhookCertDir})
	}
	mgr, err := ctrl.NewManager(cfg, o)
	if err != nil {
		return nil, fmt.Errorf("cannot create the manager: %w", err)
	}
	return consistent.Manager(mgr), nil
}

func controllerOptions(f *options, log logging.Logger) (controller.Options, error) {
	mrMetrics, states := managed.NewMRMetricRecorder(), statemetrics.NewMRStateMetrics()
	if err := utilerrors.NewAggregate([]error{
		ctrlmetrics.Registry.Register(mrMetrics),
		ctrlmetrics.Registry.Register(states),
		metrics.Register(ctrlmetrics.Registry, reasons.Refusals()...),
	}); err != nil {
		return controller.Options{}, fmt.Errorf("cannot register metrics: %w", err)
	}
	limiter := ratelimit.New(clock.RealClock{}, f.maxReconcileRate)
	metrics.Overdue(limiter.Overdue)
	return controller.Options{
		Logger:                  log,
		PollInterval:            f.poll,
		MaxConcurrentReconciles: cmp.Or(f.maxReconcileRate, ratelimit.DefaultConcurrency),
		Gate:                    new(gate.Gate[schema.GroupVersionKind]),
		MetricOptions: &xpcontroller.MetricOptions{
			PollStateMetricInterval: f.pollStateMetric,
			MRMetrics:               mrMetrics,
			MRStateMetrics:          states,
		},
		Clock: clock.RealClock{},
		Wait:  f.wait,
		Pace:  limiter,
	}, nil
}

// setupEndpoints adds the webhooks and the health and readiness checks.
func setupEndpoints(mgr ctrl.Manager, f *options) error {
	err := utilerrors.NewAggregate([]error{
		mgr.AddHealthzCheck("ping", healthz.Ping),
		mgr.AddReadyzCheck("caches", func(r *http.Request) error {
			ctx, cancel := context.WithTimeout(r.Context(), syncTimeout)
			defer cancel()
			if !mgr.GetCache().WaitForCacheSync(ctx) {
				return errors.New("caches have not synced yet")
			}
			return nil
		}),
	})
	if err != nil {
		return fmt.Errorf("cannot add health checks: %w", err)
	}
	if f.webhookCertDir == "" {
		return nil
	}
	if err := webhook.Setup(mgr, mgr.GetAPIReader()); err != nil {
		return fmt.Errorf("cannot set up the webhooks: %w", err)
	}
	if err := mgr.AddReadyzCheck("webhook", mgr.GetWebhookServer().StartedChecker()); err != nil {
		return fmt.Errorf("cannot add the webhook readiness check: %w", err)
	}
	return nil
}
