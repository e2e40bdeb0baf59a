// Package lab runs a management cluster, a fleet of simulated machines and the provider as separate processes on loopback addresses. It
// must never make decisions about a cluster: it only starts, stops and observes processes.
package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/limits"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Options configures a Lab.
type Options struct {
	// Root is the root of the source tree. CRDs, webhook configurations and examples are read from it.
	Root string
	// Bin is the directory that contains the provider and talossim binaries.
	Bin string
	// Machines is the number of machines to start in maintenance mode. Their addresses start at .11 in Subnet.
	Machines int
	Subnet   netip.Prefix
	// Scale is the speed-up factor of the simulated machines.
	Scale int
	// Logs is the directory that receives the logs of a failed lab. Start empties it.
	Logs string
	// SharedAPIServer runs one API server per simulated cluster instead of one per control plane. Use it when resource usage matters more
	// than the effect of losing one API server.
	SharedAPIServer bool
	// Light omits simulator features that are too expensive with hundreds of machines.
	Light bool
	// FakeClusters replaces the etcd members and API servers of simulated clusters with fakes, for hundreds of clusters.
	FakeClusters bool
	// Bare omits the provider, its CRDs and its webhooks. The caller installs them.
	Bare bool
	// Poll is the poll interval of the provider. 0 selects the short intervals of the demo.
	Poll time.Duration
	// MetricsAddress is where the provider serves its metrics. It is optional, and does not work with several replicas.
	MetricsAddress string
	// ProviderEnv is added to the environment of the provider, as KEY=value.
	ProviderEnv []string
	// NotifyURL receives a POST for each call that changed a machine, before the call returns. It is optional.
	NotifyURL string
	// Behind is the address of the workload cluster's API server, if the caller runs a proxy on the cluster endpoint.
	Behind netip.Addr
	// Front inserts a proxy between the provider and the management cluster. It receives the client configuration of the cluster and returns
	// the configuration for the provider. It is optional.
	Front func(*rest.Config) (*rest.Config, error)
	// Out receives progress messages.
	Out io.Writer
}

// A Lab is a running test environment.
type Lab struct {
	// Dir holds logs, disks and certificates.
	Dir string
	// Fleet controls the simulated machines.
	Fleet *Fleet
	// Kubectl is the path of a kubectl binary that matches the management cluster. Kubeconfig is the path of that cluster's kubeconfig.
	Kubectl, Kubeconfig string

	o        Options
	cp       *labkube.ControlPlane
	fleet    *labkube.Process
	provider *labkube.Process
	// kubeconfig is the path of the provider's kubeconfig.
	kubeconfig string
	webhook    netip.AddrPort
	// watched is the label selector for the clusters that the provider reconciles. If it is empty, all clusters match.
	watched string
	certs   string

	mu       sync.Mutex // mu guards the fields below, because providers can start concurrently.
	cleanups []func() error
	replicas []*Replica
}

// Start starts a lab. On failure, it stops all started processes and keeps their logs.
func Start(ctx context.Context, o Options) (*Lab, error) {
	if _, err := labkube.EnsureBinaries(ctx, o.Out); err != nil {
		return nil, err
	}
	l, err := StartMachines(ctx, o)
	if err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{l.StartManagementCluster, l.StartControllers} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, l.keepStartupLogs(ctx), l.Stop())
		}
	}
	return l, nil
}

// StartMachines starts only the machines, which need no external programs. Call StartManagementCluster and StartControllers before a
// machine is configured. On failure, it stops all started processes and keeps their logs.
func StartMachines(ctx context.Context, o Options) (_ *Lab, err error) {
	l := &Lab{o: o}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.keepStartupLogs(ctx), l.Stop())
		}
	}()
	if err := l.createDir(); err != nil {
		return nil, err
	}
	return l, l.startFleet(ctx)
}

// createDir removes the logs of an earlier lab, and creates a directory that does not outlive this process.
func (l *Lab) createDir() error {
	if err := os.RemoveAll(l.o.Logs); err != nil {
		return fmt.Errorf("cannot remove the logs of an earlier lab: %w", err)
	}
	dir, remove, err := limits.TempDir("ichor-lab-")
	if err != nil {
		return err
	}
	l.Dir = dir
	l.addCleanup(remove)
	l.addCleanup(l.findPanics) // The search runs after the processes have stopped, and before their logs are removed.
	return nil
}

// StartManagementCluster starts the provider and the management cluster, without its Kubernetes controllers.
func (l *Lab) StartManagementCluster(ctx context.Context) error {
	paths, err := tools.Ensure(ctx, l.o.Out, tools.Etcd, tools.KubeAPIServer, tools.Kubectl)
	if err != nil {
		return err
	}
	l.Kubectl = paths[tools.Kubectl.Name]
	binaries := labkube.Binaries{Etcd: paths[tools.Etcd.Name], APIServer: paths[tools.KubeAPIServer.Name]}
	steps := []func(context.Context) error{func(ctx context.Context) error { return l.startManagement(ctx, binaries) }}
	if !l.o.Bare {
		steps = append(steps, l.installCRDs, l.writeProviderKubeconfig, l.issueWebhookCertificate, l.StartProvider, l.installWebhooks)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// StartControllers starts the controllers of the management cluster. It also builds kube-scheduler, which only the machines run.
func (l *Lab) StartControllers(ctx context.Context) error {
	paths, err := tools.Ensure(ctx, l.o.Out, tools.KubeControllerManager, tools.KubeScheduler)
	if err != nil {
		return err
	}
	if err := l.cp.StartControllers(paths[tools.KubeControllerManager.Name], labkube.ManagementControllers()); err != nil {
		return fmt.Errorf("cannot start the controllers of the management cluster: %w", err)
	}
	return nil
}

// Config returns an administrator's client configuration for the management cluster.
func (l *Lab) Config() *rest.Config { return l.cp.RESTConfig() }

// Subnet returns the subnet of the machines.
func (l *Lab) Subnet() netip.Prefix { return l.o.Subnet }

// ManagementPID returns the process ID of the management cluster's kube-apiserver.
func (l *Lab) ManagementPID() int { return l.cp.APIServerPID() }

// ManagementEtcd returns the URL of the management cluster's etcd.
func (l *Lab) ManagementEtcd() string { return l.cp.EtcdEndpoint() }

// Err returns an error if a lab process has exited unexpectedly. Callers should then stop waiting.
func (l *Lab) Err() error {
	var err error
	if l.fleet != nil {
		err = l.fleet.Err()
	}
	if l.cp != nil {
		err = errors.Join(l.cp.Err(), err)
	}
	if l.provider != nil {
		err = errors.Join(err, l.provider.Err())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.replicas {
		err = errors.Join(err, r.process.Err())
	}
	return err
}

// Root returns the root of the source tree.
func (l *Lab) Root() string { return l.o.Root }

// Program returns the path of a binary that was built from the source tree.
func (l *Lab) Program(name string) string { return filepath.Join(l.o.Bin, name) }

// ProviderLog returns the path of the log that all provider processes append to.
func (l *Lab) ProviderLog() string { return filepath.Join(l.Dir, "provider.log") }

// Stop stops all processes in reverse order and removes the lab's directory. It returns an error if the product has logged a panic.
func (l *Lab) Stop() error {
	var errs []error
	for _, v := range slices.Backward(l.cleanups) {
		errs = append(errs, v())
	}
	l.cleanups = nil
	return errors.Join(errs...)
}

// printf writes a progress line and ignores write errors.
func (l *Lab) printf(format string, args ...any) { _, _ = fmt.Fprintf(l.o.Out, format+"\n", args...) }

// addCleanup registers a function for Stop to call.
func (l *Lab) addCleanup(undo func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cleanups = append(l.cleanups, undo)
}

func (l *Lab) startManagement(ctx context.Context, binaries labkube.Binaries) (err error) {
	l.printf("starting the management cluster (etcd, kube-apiserver)")
	l.cp, err = labkube.Start(ctx, labkube.Options{
		Binaries: binaries, Dir: filepath.Join(l.Dir, "management"),
		APIServerArgs: []string{"--enable-priority-and-fairness=true"}, // Match a production cluster.
	})
	if err != nil {
		return fmt.Errorf("cannot start the management cluster: %w", err)
	}
	l.addCleanup(l.cp.Stop)
	kubeconfig, err := l.cp.Kubeconfig()
	if err != nil {
		return err
	}
	l.Kubeconfig = filepath.Join(l.Dir, "kubeconfig")
	if err := os.WriteFile(l.Kubeconfig, kubeconfig, 0o600); err != nil {
		return fmt.Errorf("cannot write the kubeconfig: %w", err)
	}
	return nil
}

func (l *Lab) installCRDs(ctx context.Context) error {
	return labkube.InstallCRDs(ctx, l.Config(), filepath.Join(l.o.Root, "package", "crds"))
}

func (l *Lab) startFleet(ctx context.Context) error {
	l.printf("starting %d machines in maintenance mode in %s", l.o.Machines, l.o.Subnet)
	port, err := labkube.ReservePort()
	if err != nil {
		return err
	}
	defer port.Release()
	args := []string{
		"serve", "--kubernetes", "--later", "--control", port.Loopback().String(), "--machines", strconv.Itoa(l.o.Machines),
		"--subnet", l.o.Subnet.String(), "--scale", strconv.Itoa(l.o.Scale), "--dir", filepath.Join(l.Dir, "machines"),
	}
	if l.o.SharedAPIServer {
		args = append(args, "--shared-api-server")
	}
	if l.o.Light {
		args = append(args, "--light", "--quiet")
	}
	if l.o.FakeClusters {
		args = append(args, "--fake-clusters")
	}
	if l.o.Behind.IsValid() {
		args = append(args, "--behind", l.o.Behind.String())
	}
	if l.o.NotifyURL != "" {
		args = append(args, "--tell", l.o.NotifyURL)
	}
	p, err := labkube.StartProcess(labkube.Command{
		Name:  "talossim",
		Path:  l.Program("talossim"),
		Log:   filepath.Join(l.Dir, "talossim.log"),
		Grace: 30 * time.Second,
		Args:  args,
	})
	if err != nil {
		return fmt.Errorf("cannot start the machines: %w", err)
	}
	l.fleet = p
	l.addCleanup(p.Stop)
	l.Fleet = NewFleet(port.Loopback().String())
	return Await(ctx, "the simulator is reachable", time.Minute, func(ctx context.Context) error {
		if err := p.Err(); err != nil {
			return err
		}
		_, err := l.Fleet.Machines(ctx)
		return err
	})
}

// AccountNamespace and Account identify the service account of the provider.
const (
	AccountNamespace = "crossplane-system"
	Account          = "provider-ichor"
)

// writeProviderKubeconfig writes a kubeconfig for the provider's service account, which has full access to the management cluster.
func (l *Lab) writeProviderKubeconfig(ctx context.Context) error {
	config, err := l.cp.AccountConfig(AccountNamespace, Account)
	if err != nil {
		return fmt.Errorf("cannot create a service account for the provider: %w", err)
	}
	if err := labkube.BindAdmin(ctx, l.Config(), AccountNamespace, Account); err != nil {
		return err
	}
	if l.o.Front != nil {
		if config, err = l.o.Front(config); err != nil {
			return fmt.Errorf("cannot start the proxy for the management cluster: %w", err)
		}
	}
	kubeconfig, err := labkube.Kubeconfig(config)
	if err != nil {
		return err
	}
	l.kubeconfig = filepath.Join(l.Dir, "provider.kubeconfig")
	if err := os.WriteFile(l.kubeconfig, kubeconfig, 0o600); err != nil {
		return fmt.Errorf("cannot write the provider's kubeconfig: %w", err)
	}
	return nil
}

func (l *Lab) issueWebhookCertificate(context.Context) error {
	ca, err := labkube.NewCA("webhooks")
	if err != nil {
		return err
	}
	pair, err := ca.Issue(labkube.Leaf{CommonName: "webhooks", DNSNames: []string{"localhost"}, IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	if err != nil {
		return err
	}
	l.certs = filepath.Join(l.Dir, "webhook")
	if err := os.MkdirAll(l.certs, 0o700); err != nil {
		return fmt.Errorf("cannot create a directory: %w", err)
	}
	for name, data := range map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": ca.Cert} {
		if err := os.WriteFile(filepath.Join(l.certs, name), data, 0o600); err != nil {
			return fmt.Errorf("cannot write a certificate: %w", err)
		}
	}
	port, err := labkube.ReservePort()
	if err != nil {
		return err
	}
	l.webhook = port.Loopback()
	l.addCleanup(func() error { port.Release(); return nil })
	return nil
}

// StartProvider starts the provider. As under Crossplane, the essential settings come from environment variables.
func (l *Lab) StartProvider(context.Context) (err error) {
	l.provider, err = l.startProvider(l.webhook, l.watched)
	return err
}

func (l *Lab) startProvider(webhook netip.AddrPort, watched string) (*labkube.Process, error) {
	args := []string{
		"--webhook-host=127.0.0.1", "--webhook-port=" + strconv.Itoa(int(webhook.Port())),
		"--metrics-bind-address=" + cmp.Or(l.o.MetricsAddress, "0"), "--health-probe-bind-address=0", "--no-leader-election",
	}
	if watched != "" {
		args = append(args, "--watch-label-selector="+watched)
	}
	if l.o.Poll > 0 {
		args = append(args, "--poll="+l.o.Poll.String())
	} else {
		// Accelerated machines need shorter intervals than real machines.
		args = append(args, "--poll=5s", "--wait=1500ms", "--debug")
	}
	p, err := labkube.StartProcess(labkube.Command{
		Name: "provider", Path: l.Program("provider"), Log: l.ProviderLog(), Grace: 20 * time.Second,
		Env:  append([]string{"KUBECONFIG=" + l.kubeconfig, "POD_NAMESPACE=default", "WEBHOOK_TLS_CERT_DIR=" + l.certs}, l.o.ProviderEnv...),
		Args: args,
	})
	if err != nil {
		return nil, fmt.Errorf("cannot start the provider: %w", err)
	}
	l.addCleanup(p.Stop)
	return p, nil
}

// AwaitProvider waits until the provider serves its webhooks.
func (l *Lab) AwaitProvider(ctx context.Context) error {
	return awaitWebhooks(ctx, l.provider, l.webhook)
}

// awaitWebhooks waits until a provider serves its webhooks.
func awaitWebhooks(ctx context.Context, p *labkube.Process, webhook netip.AddrPort) error {
	return Await(ctx, "the webhooks are served", time.Minute, func(ctx context.Context) error {
		if err := p.Err(); err != nil {
			return err
		}
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", webhook.String())
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// ProviderPID returns the process ID of the provider.
func (l *Lab) ProviderPID() int { return l.provider.PID() }

// KillProvider sends SIGKILL to the provider. It returns an error if the provider had already exited unexpectedly.
func (l *Lab) KillProvider() error { return errors.Join(l.provider.Err(), l.provider.Kill()) }

func (l *Lab) installWebhooks(ctx context.Context) error {
	if err := l.AwaitProvider(ctx); err != nil {
		return err
	}
	return l.routeWebhooksTo(ctx, l.webhook)
}

// routeWebhooksTo points the webhook configurations of the management cluster at the given address.
func (l *Lab) routeWebhooksTo(ctx context.Context, webhook netip.AddrPort) error {
	ca, err := os.ReadFile(filepath.Join(l.certs, "ca.crt"))
	if err != nil {
		return fmt.Errorf("cannot read a certificate: %w", err)
	}
	return labkube.InstallValidatingWebhooks(
		ctx,
		l.Config(),
		"https://"+webhook.String(),
		ca,
		filepath.Join(l.o.Root, "package", "webhooks.yaml"),
	)
}
