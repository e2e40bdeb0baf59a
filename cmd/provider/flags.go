package main

import (
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/version"
)

// options are what the provider can be told. Crossplane starts it without any, so every default is for a pod that
// Crossplane made, and every flag can be set from the environment as well: as PROVIDER_ICHOR_ and its name, or as shown.
type options struct {
	kubeconfig string
	namespace  string
	debug      bool
	changeLogs bool

	leaderElection   bool
	watched          string
	namespaceShard   string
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

// Help texts of the flags.
const (
	helpKubeconfig     = "Kubeconfig of the management cluster. Without it, $KUBECONFIG or the service account of the pod is used."
	helpNamespace      = "Namespace of the leader election Lease. Without it, the namespace of the pod is used."
	helpDebug          = "Log more."
	helpLeaderElection = "Use leader election, so that only one replica reconciles at a time."
	helpLabelSelector  = "Labels of the TalosClusters that this replica works on, with all that belongs to them, such as shard=a. " +
		"Another replica has to take the others: '!shard'. Without it, all."
	helpNamespaceShard = "Part of all namespaces that this replica works on, by a hash of their names: 2/3 is the second of three. " +
		"Other replicas have to take 1/3 and 3/3. It takes the place of --watch-label-selector."
	helpRing = "ControllerRing of kubernetes-controller-sharding that spreads the TalosClusters over all replicas with this " +
		"flag. It takes the place of --watch-label-selector and of --leader-election."
	helpSync            = "How often every object is looked at even though nothing changed it."
	helpPoll            = "How often each cluster and each machine is looked at."
	helpWait            = "How soon a removal or a reboot that waits for something is looked at again."
	helpPollStateMetric = "How often the metrics of the states of managed resources are counted."
	helpReconcileRate   = "How many passes may begin each second, and how many of one kind may run at once. Without it, this follows " +
		"from the number of objects."
	helpWebhookCertDir = "Directory with tls.crt and tls.key for the webhooks, which are served only if it is given. Without it, " +
		"$WEBHOOK_TLS_CERT_DIR or $TLS_SERVER_CERTS_DIR is used."
	helpWebhookHost = "Address that the webhooks are served at. Without it, every address."
	helpWebhookPort = "Port that the webhooks are served at."
	helpMetrics     = "Address that metrics are served at; 0 serves none."
	helpHealth      = "Address that /healthz and /readyz are served at; 0 serves none."
	helpPprof       = "Address that profiles of the process are served at, for whoever looks for its memory or CPU. Without it, none."
)

// parse the command line.
func parse(args []string, lookup func(string) string) (*options, error) {
	f := &options{}
	app := kingpin.New("provider-ichor", "A Crossplane provider that turns Talos Linux machines into Kubernetes clusters and keeps "+
		"etcd's quorum.").DefaultEnvars()
	app.Version(version.Version)
	app.HelpFlag.Short('h')

	app.Flag("kubeconfig", helpKubeconfig).StringVar(&f.kubeconfig)
	app.Flag("namespace", helpNamespace).Envar("POD_NAMESPACE").StringVar(&f.namespace)
	app.Flag("debug", helpDebug).Short('d').BoolVar(&f.debug)
	app.Flag("leader-election", helpLeaderElection).Short('l').Default("true").Envar("LEADER_ELECTION").BoolVar(&f.leaderElection)
	app.Flag("watch-label-selector", helpLabelSelector).StringVar(&f.watched)
	app.Flag("watch-namespace-shard", helpNamespaceShard).StringVar(&f.namespaceShard)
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
	for _, env := range []string{"WEBHOOK_TLS_CERT_DIR", "TLS_SERVER_CERTS_DIR"} {
		if f.webhookCertDir == "" {
			f.webhookCertDir = lookup(env)
		}
	}
	return f, nil
}
