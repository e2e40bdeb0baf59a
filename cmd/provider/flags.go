package main

import (
	"cmp"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/version"
)

// options holds the command-line flags. Crossplane starts the provider without arguments, so the defaults suit a pod that Crossplane
// creates. Each flag can also be set with the environment variable PROVIDER_ICHOR_<NAME>, unless parse specifies another variable.
type options struct {
	kubeconfig string
	namespace  string
	debug      bool
	changeLogs bool

	leaderElection   bool
	watched          string
	ring             string
	maxReconcileRate int
	sync             time.Duration
	poll             time.Duration
	wait             time.Duration
	pollStateMetric  time.Duration

	webhookCertDir string
	webhookHost    string
	webhookPort    int
	metricsAddress string
	healthAddress  string
	pprofAddress   string
}

// Help texts.
const (
	helpApp        = "A Crossplane provider that builds and operates Kubernetes clusters on Talos Linux machines."
	helpKubeconfig = "Path to the kubeconfig of the management cluster. Defaults to $KUBECONFIG or the service account of the " +
		"pod."
	helpNamespace      = "Namespace of the leader election Lease. Defaults to the namespace of the pod."
	helpDebug          = "Enable debug logging."
	helpLeaderElection = "Use leader election, so that only one replica reconciles at a time."
	helpLabelSelector  = "Label selector for the TalosClusters that this replica reconciles, including their related objects, such " +
		"as shard=a. Another replica must select the remaining clusters, such as '!shard'. Defaults to all clusters."
	helpRing = "Name of the kubernetes-controller-sharding ControllerRing that distributes TalosClusters across all replicas with " +
		"this flag. Replaces --watch-label-selector and --leader-election."
	helpSync = "Interval at which the cache resyncs all objects, even if they have not changed."
	helpPoll = "Interval at which clusters, inventories and machines are polled. Idle clusters are only probed at this " +
		"interval. They and their watched machines are polled 30 times less often."
	helpWait = "Interval at which a waiting removal, change or reboot is checked again. Try mode lasts 20 intervals, so a short " +
		"interval can revert a valid change."
	helpPollStateMetric = "Interval at which the managed resource state metrics are updated."
	helpReconcileRate   = "Maximum reconciles per second, and maximum concurrent reconciles per controller. By default, the rate " +
		"is unlimited, and a controller runs up to 500 reconciles. One namespace gets a fifth of them for each priority."
	helpWebhookCertDir = "Directory that contains tls.crt and tls.key for the webhook server. Defaults to $WEBHOOK_TLS_CERT_DIR or " +
		"$TLS_SERVER_CERTS_DIR. If none is set, the webhooks are disabled."
	helpWebhookHost = "Address that the webhook server listens on. Defaults to all addresses."
	helpWebhookPort = "Port that the webhook server listens on."
	helpMetrics     = "Address of the metrics endpoint. Set to 0 to disable it."
	helpHealth      = "Address of the /healthz and /readyz endpoints. Set to 0 to disable them."
	helpPprof       = "Address of the pprof endpoint for CPU and memory profiles. Disabled by default."
)

// parse parses the command-line arguments.
func parse(args []string, lookup func(string) string) (*options, error) {
	f := &options{}
	app := kingpin.New("provider-ichor", helpApp).DefaultEnvars()
	app.Version(version.Version)
	app.HelpFlag.Short('h')

	app.Flag("kubeconfig", helpKubeconfig).StringVar(&f.kubeconfig)
	app.Flag("namespace", helpNamespace).Envar("POD_NAMESPACE").StringVar(&f.namespace)
	app.Flag("debug", helpDebug).Short('d').BoolVar(&f.debug)
	app.Flag("leader-election", helpLeaderElection).Short('l').Default("true").Envar("LEADER_ELECTION").BoolVar(&f.leaderElection)
	app.Flag("watch-label-selector", helpLabelSelector).StringVar(&f.watched)
	app.Flag("controller-ring", helpRing).StringVar(&f.ring)
	app.Flag("sync", helpSync).Short('s').Default("1h").DurationVar(&f.sync)
	app.Flag("poll", helpPoll).Default("1m").DurationVar(&f.poll)
	app.Flag("wait", helpWait).Default(requeue.Interval.String()).DurationVar(&f.wait)
	app.Flag("poll-state-metric", helpPollStateMetric).Default("30s").DurationVar(&f.pollStateMetric)
	app.Flag("max-reconcile-rate", helpReconcileRate).IntVar(&f.maxReconcileRate)
	app.Flag("webhook-cert-dir", helpWebhookCertDir).StringVar(&f.webhookCertDir)
	app.Flag("webhook-host", helpWebhookHost).StringVar(&f.webhookHost)
	app.Flag("webhook-port", helpWebhookPort).Default("9443").IntVar(&f.webhookPort)
	app.Flag("metrics-bind-address", helpMetrics).Default(":8080").StringVar(&f.metricsAddress)
	app.Flag("health-probe-bind-address", helpHealth).Default(":8081").StringVar(&f.healthAddress)
	app.Flag("pprof-bind-address", helpPprof).StringVar(&f.pprofAddress)

	// A DeploymentRuntimeConfig that is shared with other providers often sets these flags.
	app.Flag("enable-management-policies", "Ignored. Management policies are always enabled.").Bool()
	app.Flag("enable-changelogs", "Ignored. Change logs are not supported.").BoolVar(&f.changeLogs)
	app.Flag("changelogs-socket-path", "Ignored. Change logs are not supported.").String()

	flags.NameFlags(app)
	if _, err := app.Parse(args); err != nil {
		return nil, err
	}
	f.webhookCertDir = cmp.Or(f.webhookCertDir, lookup("WEBHOOK_TLS_CERT_DIR"), lookup("TLS_SERVER_CERTS_DIR"))
	return f, nil
}
