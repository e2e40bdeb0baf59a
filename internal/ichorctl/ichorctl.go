// Package ichorctl implements the CLI. It reads and writes objects in the management cluster with the caller's permissions, so each
// action is also possible through Git. It must change a machine directly only in up and recover, which have no provider.
package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/version"
)

// Exit codes. They let scripts distinguish a failed command from an action that is blocked.
const (
	exitOK      = 0
	exitError   = 1
	exitDiffers = 2
	exitBlocked = 3
	// exitDetached is the shell convention for Ctrl-C. It is nonzero, so that a command chained with && does not run.
	exitDetached = 130
)

// errBlocked ends a command that has already printed why the action is blocked.
var errBlocked = errors.New("blocked")

// A Call holds the streams, clock and client that all commands share.
type Call struct {
	In       io.Reader
	Out, Err io.Writer
	Clock    clock.WithTicker
	// Name is the name that the program was invoked with. The help uses it in examples.
	Name string
	// Registries is the transport for image registries. If it is nil, no image is checked.
	Registries http.RoundTripper

	flags *genericclioptions.ConfigFlags
	// all is the value of --all-namespaces.
	all bool
	// via is the route of --proxy.
	via route.Route
	// kube is the management cluster client. It is nil until open is called.
	kube client.WithWatch
}

// Main runs a command with the standard streams and returns its exit code.
func Main(name string, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)   // A second Ctrl-C ends the process immediately.
	klog.SetLogger(logr.Discard()) // The clients of Helm would print their retries, and the pod security warnings of each chart.
	c := &Call{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Clock: clock.RealClock{}, Name: name, Registries: http.DefaultTransport}
	return c.Run(ctx, args)
}

// Run runs the command in args and returns its exit code.
func (c *Call) Run(ctx context.Context, args []string) int {
	log.SetLogger(logr.Discard()) // Without a logger, a client that is created after 30 seconds prints a stack trace.
	c.Out, c.Err = plainWriter{unfiltered(c.Out)}, plainWriter{unfiltered(c.Err)}
	root := c.newRootCommand() //nolint:contextcheck // Completion functions use the context of the command.
	root.SetArgs(args)
	root.SetIn(c.In)
	root.SetOut(c.Out)
	root.SetErr(c.Err)
	switch err := root.ExecuteContext(ctx); {
	case err == nil:
		return exitOK
	case errors.Is(err, errBlocked):
		return exitBlocked
	case errors.Is(err, errDiffers):
		return exitDiffers
	case errors.Is(err, errDetached), errors.Is(err, context.Canceled) && ctx.Err() != nil:
		return exitDetached
	default:
		fmt.Fprintf(c.Err, "error: %s\n", formatError(err))
		return exitError
	}
}

func (c *Call) newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   c.Name,
		Short: "Inspect and operate Talos clusters",
		Long: "Inspect and operate Talos clusters.\n\n" +
			"The commands use your kubeconfig and your permissions in the management cluster. Only up and recover modify a machine directly.\n" +
			"Each other action changes Kubernetes objects, so you can also make the same change through Git.\n\n" +
			"Unless a command lists other exit codes, it exits with 0 on success and 1 on error.",
		Example:       fmt.Sprintf("  %[1]s status\n  %[1]s explain prod-cp-3\n  %[1]s plan upgrade prod --talos v1.14.1", c.Name),
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: c.Name},
		Version:       version.Version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	c.flags = genericclioptions.NewConfigFlags(true)
	c.flags.AddFlags(root.PersistentFlags())
	root.PersistentFlags().BoolVarP(&c.all, "all-namespaces", "A", false, "Use all namespaces")
	proxy := root.PersistentFlags().String("proxy", "",
		"SOCKS5 or HTTP proxy for the machines and the Kubernetes API of a Talos cluster (default $"+proxyVariable+")")
	root.PersistentPreRunE = func(*cobra.Command, []string) error { return c.setRoute(*proxy) }
	root.AddCommand(
		c.newStatusCommand(),
		c.newDiffCommand(),
		c.newRenderCommand(),
		c.newConvertCommand(),
		c.newPlanCommand(),
		c.newUICommand(),
	)
	root.AddCommand(
		c.newApproveCommand(),
		c.newRemoveCommand(),
		c.newOperationCommand(),
		c.newPauseCommand(),
		c.newResumeCommand(),
		c.newPromoteCommand(),
		c.newHoldCommand(),
		c.newRetryCommand(),
		c.newExplainCommand(),
		c.newWaitCommand(),
	)
	root.AddCommand(c.newImportCommand(), c.newInitCommand(), c.newSupportCommand(), c.newSnapshotCommand(), c.newExportCommand())
	root.AddCommand(c.newCredentialCommand(kubeconfig), c.newCredentialCommand(talosconfig))
	root.AddCommand(c.newInstallCommand(), c.newUninstallCommand(), c.newUpCommand(), c.newRecoverCommand(), c.newHandoverCommand())
	root.AddCommand(c.newAddonCommand(), c.newVersionCommand())
	addUsageToArgErrors(root)
	return root
}

// addUsageToArgErrors makes each command show its usage after a wrong number of arguments.
func addUsageToArgErrors(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if check := cmd.Args; check != nil {
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if check(cmd, args) == nil {
					return nil
				}
				return fmt.Errorf("wrong number of arguments. Usage: %s", cmd.UseLine())
			}
		}
		addUsageToArgErrors(cmd)
	}
}

// requireSubcommand prints the help of a command group, or returns an error for an unknown subcommand.
func requireSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%s has no subcommand %q. See %[1]s --help", cmd.CommandPath(), args[0])
	}
	return cmd.Help()
}

// config returns the REST configuration of the management cluster.
func (c *Call) config() (*rest.Config, error) {
	cfg, err := c.flags.ToRESTConfig()
	raw, _ := c.flags.ToRawKubeConfigLoader().RawConfig() // ToRESTConfig has reported a read error.
	switch name := *c.flags.ClusterName; {
	case name != "" && raw.Clusters[name] == nil:
		return nil, fmt.Errorf("the kubeconfig has no cluster %q. The flag --cluster selects a kubeconfig entry. Pass a Talos cluster as an "+
			"argument, or with --of", name)
	case err != nil:
		return nil, fmt.Errorf("cannot load the kubeconfig: %w", err)
	case len(raw.Clusters) == 0 && *c.flags.APIServer == "" && cfg.Host == clientcmd.ClusterDefaults.Server:
		return nil, errors.New("no kubeconfig was found. Set KUBECONFIG or --kubeconfig to the kubeconfig of the management cluster")
	}
	cfg.QPS, cfg.Burst = 100, 200 // An interactive client needs little throttling.
	cfg.UserAgent = "ichorctl/" + version.Version
	return cfg, nil
}

// open returns the management cluster client. A static REST mapper avoids discovery requests.
func (c *Call) open() (client.WithWatch, error) {
	if c.kube != nil {
		return c.kube, nil
	}
	cfg, err := c.config()
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			return nil, fmt.Errorf("cannot build the scheme: %w", err)
		}
	}
	// The API server derives the field manager from the user agent. The default for the plugin is kubectl-ichor, and Flux removes the fields
	// of every manager whose name starts with kubectl.
	cfg.UserAgent = "ichorctl"
	kube, err := client.NewWithWatch(cfg, client.Options{Scheme: scheme, Mapper: newRESTMapper(scheme)})
	if err != nil {
		return nil, fmt.Errorf("cannot create the management cluster client: %w", err)
	}
	c.kube = kube
	return kube, nil
}

// newRESTMapper returns a REST mapper for the kinds in a scheme. All kinds that this program reads are namespaced, except
// ClusterProviderConfig, TalosMachineClass and XTalosTopology.
func newRESTMapper(scheme *runtime.Scheme) meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(scheme.PrioritizedVersionsAllGroups())
	for gvk := range scheme.AllKnownTypes() {
		scope := meta.RESTScopeNamespace
		if gvk.Kind == v1alpha1.ClusterProviderConfigKind || gvk.Kind == v1alpha1.TalosMachineClassKind {
			scope = meta.RESTScopeRoot
		}
		mapper.Add(gvk, scope)
	}
	mapper.Add(topology.SchemeGroupVersion.WithKind(topology.KindTopology), meta.RESTScopeNamespace)
	mapper.Add(topology.SchemeGroupVersion.WithKind(topology.KindClaim), meta.RESTScopeNamespace)
	mapper.Add(topology.SchemeGroupVersion.WithKind(topology.KindLegacyTopology), meta.RESTScopeRoot)
	return mapper
}

// namespace returns the selected namespace, or an empty string for all namespaces.
func (c *Call) namespace() (string, error) {
	if c.all {
		return "", nil
	}
	ns, _, err := c.flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return "", fmt.Errorf("cannot determine the namespace: %w", err)
	}
	return ns, nil
}
