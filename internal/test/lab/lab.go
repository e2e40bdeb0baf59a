// Package lab runs provider-ichor with everything around it on loopback: a management cluster, a fleet of simulated
// machines and the provider itself, each as a process of its own. It must never decide anything about a cluster: it only
// starts, stops and looks.
package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Options of a Lab.
type Options struct {
	// Root is the root of the source tree: CRDs, webhooks and examples are read from it.
	Root string
	// Bin is the directory with the binaries of provider and talossim.
	Bin string
	// Machines is how many blank machines there are, and Subnet where: from .11 on.
	Machines int
	Subnet   netip.Prefix
	// Scale divides the waits of simulated machines.
	Scale int
	// Logs is where logs are kept of a lab that did not do what it should. It is emptied by Start.
	Logs string
	// SharedAPIServer has one API server stand for those of all control planes of a simulated cluster, where their cost matters more
	// than what happens when one of them is gone.
	SharedAPIServer bool
	// Light leaves out what hundreds of simulated machines would cost.
	Light bool
	// Bare leaves out the provider with its kinds and webhooks: whoever started the lab installs them.
	Bare bool
	// Poll is how often the provider looks at each object; 0 is the pace of a demo.
	Poll time.Duration
	// Tell is the URL that each call that changed a machine is posted to before it is answered; empty tells nobody.
	Tell string
	// Behind is where the Kubernetes API of the machines' cluster answers, if whoever started the lab stands at its endpoint.
	Behind netip.Addr
	// Front stands between the provider and the management cluster: it gets how to reach the cluster, and returns how the
	// provider is to reach it. Nil is no front.
	Front func(*rest.Config) (*rest.Config, error)
	// Out gets progress.
	Out io.Writer
}

// A Lab is a running lab.
type Lab struct {
	// Dir holds logs, disks and certificates.
	Dir string
	// Fleet is the control API of the simulated machines.
	Fleet *Fleet
	// Kubectl is the path of a kubectl of the management cluster's version; Kubeconfig that of its kubeconfig.
	Kubectl, Kubeconfig string

	o        Options
	cp       *labkube.ControlPlane
	fleet    *labkube.Process
	provider *labkube.Process
	// kubeconfig is the provider's.
	kubeconfig string
	webhook    netip.AddrPort
	// watched are the labels of the clusters that the provider works on; empty is all.
	watched string
	certs   string

	mu       sync.Mutex // of what follows: providers are started while others are
	undo     []func() error
	replicas []*Replica
}

// Start starts a lab. If that fails, whatever was started is stopped again and the logs are kept.
func Start(ctx context.Context, o Options) (*Lab, error) {
	if _, err := labkube.EnsureBinaries(ctx, o.Out); err != nil {
		return nil, err
	}
	l, err := Begin(ctx, o)
	if err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{l.Manage, l.Control} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, l.keepLogsOf(ctx), l.Stop())
		}
	}
	return l, nil
}

// Begin starts the machines, which need nothing that has to be built. Manage and Control have to follow before one of them is given a
// configuration. If it fails, whatever was started is stopped again and the logs are kept.
func Begin(ctx context.Context, o Options) (_ *Lab, err error) {
	l := &Lab{o: o}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.keepLogsOf(ctx), l.Stop())
		}
	}()
	if err := os.RemoveAll(o.Logs); err != nil {
		return nil, fmt.Errorf("cannot remove the logs of an earlier lab: %w", err)
	}
	if l.Dir, err = os.MkdirTemp("", "ichor-lab-"); err != nil {
		return nil, fmt.Errorf("cannot make a directory: %w", err)
	}
	swept, err := sweepLater(l.Dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(l.Dir))
	}
	l.later(swept)
	return l, l.startFleet(ctx)
}

// Manage starts the management cluster, without controllers, and the provider in it.
func (l *Lab) Manage(ctx context.Context) error {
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

// Control starts the controllers of the management cluster. Machines run the same programs, and one more.
func (l *Lab) Control(ctx context.Context) error {
	paths, err := tools.Ensure(ctx, l.o.Out, tools.KubeControllerManager, tools.KubeScheduler)
	if err != nil {
		return err
	}
	if err := l.cp.StartControllers(paths[tools.KubeControllerManager.Name], labkube.ManagementControllers()); err != nil {
		return fmt.Errorf("cannot start the controllers of the management cluster: %w", err)
	}
	return nil
}

// Config reaches the management cluster as an administrator.
func (l *Lab) Config() *rest.Config { return l.cp.RESTConfig() }

// Subnet is where the machines are.
func (l *Lab) Subnet() netip.Prefix { return l.o.Subnet }

// ManagementPID is the process ID of the management cluster's kube-apiserver.
func (l *Lab) ManagementPID() int { return l.cp.APIServerPID() }

// ManagementEtcd is the URL of the management cluster's etcd.
func (l *Lab) ManagementEtcd() string { return l.cp.EtcdEndpoint() }

// Err says which part of the lab has ended by itself, if one has: then nothing can be waited for any more.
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

// Root is the root of the source tree.
func (l *Lab) Root() string { return l.o.Root }

// Program is the path of one of the commands of the source tree.
func (l *Lab) Program(name string) string { return filepath.Join(l.o.Bin, name) }

// ProviderLog is the path of the provider's log: of all providers that ran, one after another.
func (l *Lab) ProviderLog() string { return filepath.Join(l.Dir, "provider.log") }

// Stop stops everything, last things first, and removes the lab's directory.
func (l *Lab) Stop() error {
	var errs []error
	for i := len(l.undo) - 1; i >= 0; i-- {
		errs = append(errs, l.undo[i]())
	}
	l.undo = nil
	return errors.Join(errs...)
}

// sayf writes a line for whoever looks on. One who does not any more misses it.
func (l *Lab) sayf(format string, args ...any) { _, _ = fmt.Fprintf(l.o.Out, format+"\n", args...) }

// later notes what Stop has to undo.
func (l *Lab) later(undo func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.undo = append(l.undo, undo)
}

func (l *Lab) startManagement(ctx context.Context, binaries labkube.Binaries) (err error) {
	l.sayf("starting the management cluster (etcd, kube-apiserver)")
	l.cp, err = labkube.Start(ctx, labkube.Options{
		Binaries: binaries, Dir: filepath.Join(l.Dir, "management"),
		APIServerArgs: []string{"--enable-priority-and-fairness=true"}, // as it is for users
	})
	if err != nil {
		return fmt.Errorf("cannot start the management cluster: %w", err)
	}
	l.later(l.cp.Stop)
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
	l.sayf("starting %d blank machines in %s", l.o.Machines, l.o.Subnet)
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
	if l.o.Behind.IsValid() {
		args = append(args, "--behind", l.o.Behind.String())
	}
	if l.o.Tell != "" {
		args = append(args, "--tell", l.o.Tell)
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
	l.later(p.Stop)
	l.Fleet = &Fleet{address: port.Loopback().String()}
	return Await(ctx, "the machines answer", time.Minute, func(ctx context.Context) error {
		if err := p.Err(); err != nil {
			return err
		}
		_, err := l.Fleet.Machines(ctx)
		return err
	})
}

// The service account of the provider.
const (
	AccountNamespace = "crossplane-system"
	Account          = "provider-ichor"
)

// writeProviderKubeconfig says how the provider reaches the management cluster: as a service account that may do everything.
func (l *Lab) writeProviderKubeconfig(ctx context.Context) error {
	config, err := l.cp.AccountConfig(AccountNamespace, Account)
	if err != nil {
		return fmt.Errorf("cannot make an account for the provider: %w", err)
	}
	if err := labkube.BindAdmin(ctx, l.Config(), AccountNamespace, Account); err != nil {
		return err
	}
	if l.o.Front != nil {
		if config, err = l.o.Front(config); err != nil {
			return fmt.Errorf("cannot stand in front of the management cluster: %w", err)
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
		return fmt.Errorf("cannot make a directory: %w", err)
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
	l.later(func() error { port.Release(); return nil })
	return nil
}

// StartProvider starts the provider as Crossplane does: settings from the environment, no arguments of importance.
func (l *Lab) StartProvider(context.Context) (err error) {
	l.provider, err = l.startProvider(l.webhook, l.watched)
	return err
}

func (l *Lab) startProvider(webhook netip.AddrPort, watched string) (*labkube.Process, error) {
	args := []string{
		"--webhook-host=127.0.0.1", "--webhook-port=" + strconv.Itoa(int(webhook.Port())),
		"--metrics-bind-address=0", "--health-probe-bind-address=0", "--no-leader-election",
	}
	if watched != "" {
		args = append(args, "--watch-label-selector="+watched)
	}
	if l.o.Poll > 0 {
		args = append(args, "--poll="+l.o.Poll.String())
	} else {
		// Machines whose waits are scaled need not be waited for as long as real ones.
		args = append(args, "--poll=5s", "--wait=1500ms", "--debug")
	}
	p, err := labkube.StartProcess(labkube.Command{
		Name: "provider", Path: l.Program("provider"), Log: l.ProviderLog(), Grace: 20 * time.Second,
		Env:  []string{"KUBECONFIG=" + l.kubeconfig, "POD_NAMESPACE=default", "WEBHOOK_TLS_CERT_DIR=" + l.certs},
		Args: args,
	})
	if err != nil {
		return nil, fmt.Errorf("cannot start the provider: %w", err)
	}
	l.later(p.Stop)
	return p, nil
}

// AwaitProvider waits until the provider serves its webhooks.
func (l *Lab) AwaitProvider(ctx context.Context) error { return serves(ctx, l.provider, l.webhook) }

// serves waits until a provider serves its webhooks.
func serves(ctx context.Context, p *labkube.Process, webhook netip.AddrPort) error {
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

// ProviderPID is the process ID of the provider.
func (l *Lab) ProviderPID() int { return l.provider.PID() }

// KillProvider ends the provider at once, as kill -9 does.
func (l *Lab) KillProvider() error { return l.provider.Kill() }

func (l *Lab) installWebhooks(ctx context.Context) error {
	if err := l.AwaitProvider(ctx); err != nil {
		return err
	}
	return l.askWebhooksAt(ctx, l.webhook)
}

// askWebhooksAt has the management cluster ask the provider that serves there.
func (l *Lab) askWebhooksAt(ctx context.Context, webhook netip.AddrPort) error {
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
