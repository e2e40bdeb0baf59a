// Package ichorctl implements the CLI. It reads and writes objects in the management cluster with the caller's permissions, so each
// action is also possible through Git. It must never change a machine directly.
package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/version"
)

// Exit codes. Scripts tell by them whether something is wrong with the call or with the cluster.
const (
	exitOK      = 0
	exitError   = 1
	exitBlocked = 3
	// exitDetached is what a shell makes of Ctrl-C: what follows a command with && must not begin.
	exitDetached = 130
)

// errBlocked ends a command that has said already why something may not begin.
var errBlocked = errors.New("blocked")

// A Call is what all commands work with.
type Call struct {
	In       io.Reader
	Out, Err io.Writer
	Clock    clock.WithTicker
	// Name under which the program was called, for examples.
	Name string

	flags *genericclioptions.ConfigFlags
	// all is true if all namespaces are meant.
	all bool
	// kube is the management cluster, once it was opened.
	kube client.WithWatch
}

// Main runs one command, and returns its exit code.
func Main(name string, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return (&Call{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Clock: clock.RealClock{}, Name: name}).Run(ctx, args)
}

// Run a command, and return its exit code.
func (c *Call) Run(ctx context.Context, args []string) int {
	c.Out, c.Err = plainWriter{unfiltered(c.Out)}, plainWriter{unfiltered(c.Err)}
	root := c.root() //nolint:contextcheck // Whoever completes names has the context of the command.
	root.SetArgs(args)
	root.SetIn(c.In)
	root.SetOut(c.Out)
	root.SetErr(c.Err)
	switch err := root.ExecuteContext(ctx); {
	case err == nil:
		return exitOK
	case errors.Is(err, errBlocked):
		return exitBlocked
	case errors.Is(err, errDetached):
		return exitDetached
	default:
		fmt.Fprintf(c.Err, "error: %s\n", explained(err))
		return exitError
	}
}

func (c *Call) root() *cobra.Command {
	root := &cobra.Command{
		Use:   c.Name,
		Short: "See Talos clusters, ask what a change would do, and ask for it",
		Long: "See Talos clusters, ask what a change would do, and ask for it.\n\n" +
			"It works with the kubeconfig of the management cluster, and with your rights there. It changes no machine: what it does is\n" +
			"written to objects, as Git would write it.",
		Version:       version.Version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	c.flags = genericclioptions.NewConfigFlags(true)
	c.flags.AddFlags(root.PersistentFlags())
	root.PersistentFlags().BoolVarP(&c.all, "all-namespaces", "A", false, "All namespaces that you may see")
	root.AddCommand(c.status(), c.diff(), c.plan(), c.ui())
	root.AddCommand(c.approve(), c.remove(), c.operation(), c.pause(), c.resume(), c.retry(), c.explain(), c.wait())
	root.AddCommand(c.adopt(), c.draft(), c.support())
	root.AddCommand(c.newVersionCommand())
	return root
}

// needsCommand is what a group of commands does by itself.
func needsCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%s has no command %q. See %[1]s --help", cmd.CommandPath(), args[0])
	}
	return cmd.Help()
}

// config of the management cluster.
func (c *Call) config() (*rest.Config, error) {
	cfg, err := c.flags.ToRESTConfig()
	if err != nil {
		return nil, fmt.Errorf("cannot use the kubeconfig: %w", err)
	}
	cfg.QPS, cfg.Burst = 100, 200 // One person asks at a time.
	cfg.UserAgent = "ichorctl/" + version.Version
	return cfg, nil
}

// open the management cluster. Kinds are known, so that nothing has to be asked before the first request.
func (c *Call) open() (client.WithWatch, error) {
	if c.kube != nil {
		return c.kube, nil
	}
	cfg, err := c.config()
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1alpha1.SchemeBuilder.AddToScheme} {
		if err := add(scheme); err != nil {
			return nil, fmt.Errorf("cannot build the scheme: %w", err)
		}
	}
	// The API server derives the field manager from the user agent. The default for the plugin is kubectl-ichor, and Flux removes the fields
	// of every manager whose name starts with kubectl.
	cfg.UserAgent = "ichorctl"
	kube, err := client.NewWithWatch(cfg, client.Options{Scheme: scheme, Mapper: mapperOf(scheme)})
	if err != nil {
		return nil, fmt.Errorf("cannot open the management cluster: %w", err)
	}
	c.kube = kube
	return kube, nil
}

// mapperOf knows the kinds of a scheme. All kinds that this program reads are namespaced, except ClusterProviderConfig.
func mapperOf(scheme *runtime.Scheme) meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(scheme.PrioritizedVersionsAllGroups())
	for gvk := range scheme.AllKnownTypes() {
		scope := meta.RESTScopeNamespace
		if gvk.Kind == v1alpha1.ClusterProviderConfigKind {
			scope = meta.RESTScopeRoot
		}
		mapper.Add(gvk, scope)
	}
	return mapper
}

// namespace that is asked for; empty if that is all of them.
func (c *Call) namespace() (string, error) {
	if c.all {
		return "", nil
	}
	ns, _, err := c.flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return "", fmt.Errorf("cannot tell the namespace: %w", err)
	}
	return ns, nil
}
