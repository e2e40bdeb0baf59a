package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/ichorctl/installation"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/ichorctl/workstation"
	"github.com/maesh/provider-ichor/internal/release"
)

func (c *Call) newUpCommand() *cobra.Command {
	var f localFlags
	var packages installFlags
	assumesNoSnapshots := false
	cmd := &cobra.Command{
		Use:   "up -f FILE [cluster]",
		Short: "Create a cluster that manages itself",
		Long: "Create a cluster from machines in maintenance mode, without a management cluster.\n\n" +
			"The command checks the files and the machines, shows the disks that it will erase, and asks once. It then saves new keys,\n" +
			"installs Talos, bootstraps etcd, applies the add-ons, installs Crossplane and the provider, and applies the files there.\n\n" +
			"After an interruption, run it again with the same keys. It changes nothing in a cluster that already manages itself.",
		Example: fmt.Sprintf("  %[1]s init prod --machines 192.0.2.11-192.0.2.15 --vip 192.0.2.10 > prod.yaml\n  %[1]s up -f prod.yaml", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := packages.options()
			if err != nil {
				return err
			}
			ctx, cancel := withOptionalTimeout(cmd.Context(), f.timeout)
			defer cancel()
			l, err := c.loadLocal(ctx, f, args)
			if err != nil {
				return err
			}
			l.AssumesNoSnapshots = assumesNoSnapshots
			return c.up(ctx, l, o)
		},
	}
	f.add(cmd)
	packages.add(cmd)
	cmd.Flags().BoolVar(&assumesNoSnapshots, "assume-no-snapshots", false,
		"Start an empty etcd with existing keys, although the snapshot store in the files cannot be read")
	return cmd
}

func (c *Call) up(ctx context.Context, l *localCluster, o installation.Options) error {
	l.Confirm = func(ctx context.Context, plan []string) error { return c.confirmUp(ctx, l, plan) }
	machines, err := workstation.Open(ctx, l.Options)
	if err != nil {
		return err
	}
	defer machines.Close()
	api, err := machines.API()
	if err != nil {
		return err
	}
	if !l.HasNewKeys && api.Ready(ctx) == nil && c.useCluster(l) == nil {
		err = c.checkUnmanaged(ctx, l)
	}
	if !errors.Is(err, errManagesItself) {
		err = c.create(ctx, l, o, machines, api)
	}
	if errors.Is(err, errManagesItself) {
		l.Log.Set("files", "not applied, because the cluster already manages itself. To change it, use kubectl apply")
	} else if err != nil {
		return err
	}
	if err := c.waitFor(ctx, cluster.name+"/"+l.Cluster.GetName(), done, 0); err != nil {
		return err
	}
	return c.finishLocal(ctx, l)
}

// confirmUp asks the user, and saves new keys before a machine receives them.
func (c *Call) confirmUp(ctx context.Context, l *localCluster, plan []string) error {
	if !l.HasNewKeys {
		return c.confirmLocal(ctx, l, append(plan, "use the existing keys in "+l.keysSource+". To restore a cluster, use recover instead"))
	}
	if err := c.confirmLocal(ctx, l, append(plan, "save new keys in "+l.flags.secrets)); err != nil {
		return err
	}
	data, err := encodeExport(l.Cluster, l.Bundle, nil)
	if err == nil {
		err = createPrivateFile(l.flags.secrets, func(to *os.File) error { _, err := to.Write(data); return err })
	}
	l.HasNewKeys = err != nil
	return err
}

// errManagesItself means that an earlier run has applied all files, because the TalosCluster comes last.
var errManagesItself = errors.New("the cluster manages itself")

// checkUnmanaged returns nil only if the cluster is known not to have its own TalosCluster.
func (c *Call) checkUnmanaged(ctx context.Context, l *localCluster) error {
	err := c.kube.Get(ctx, client.ObjectKeyFromObject(l.Cluster), &v1alpha1.TalosCluster{})
	if err == nil {
		return errManagesItself
	}
	return progress.Retry(client.IgnoreNotFound(err))
}

// checkTakeover keeps a second provider out of a running cluster. A PKI Secret that no provider has taken shows that an earlier run
// has passed this check.
func (c *Call) checkTakeover(ctx context.Context, l *localCluster, machines *workstation.Cluster) error {
	if err := c.checkUnmanaged(ctx, l); err != nil {
		return err
	}
	key := client.ObjectKey{Namespace: l.Cluster.GetNamespace(), Name: connect.PKISecretName(l.Cluster.GetName())}
	keys := &corev1.Secret{}
	if err := client.IgnoreNotFound(c.kube.Get(ctx, key, keys)); err != nil || keys.Annotations[v1alpha1.AnnotationOffered] != "" {
		return progress.Retry(err)
	}
	switch wasManaged, err := machines.WasManaged(ctx); {
	case err != nil:
		return err
	case wasManaged:
		return fmt.Errorf("a provider in another cluster has managed these machines. To move the cluster into itself, run %[1]s install "+
			"in it, and then %[1]s handover", c.Name)
	}
	return c.confirmLocal(ctx, l, []string{"install the provider in the running cluster, which no other provider may manage"})
}

// awaitAPI waits until the Kubernetes API is ready, and makes it the management cluster of this call.
func (c *Call) awaitAPI(ctx context.Context, l *localCluster, api *workstation.API) error {
	if err := c.useCluster(l); err != nil {
		return err
	}
	return l.Log.Await(ctx, "kubernetes", api.Ready)
}

// create runs the checks, starts the machines, and hands the cluster to its provider.
func (c *Call) create(
	ctx context.Context, l *localCluster, o installation.Options, machines *workstation.Cluster, api *workstation.API,
) error {
	addons, err := machines.Addons(ctx)
	if err == nil {
		err = errors.Join(l.manifests.CheckSelfContained(client.ObjectKeyFromObject(l.Cluster)), c.checkInstallation(ctx, l, o))
	}
	if err == nil {
		err = machines.Start(ctx, func(ctx context.Context) error {
			if err := c.awaitAPI(ctx, l, api); err != nil {
				return err
			}
			return l.Log.Await(ctx, "kubernetes", func(ctx context.Context) error { return c.checkTakeover(ctx, l, machines) })
		})
	}
	if err == nil {
		err = alongside(ctx, machines.AwaitMachines, func(ctx context.Context) error { return c.awaitAPI(ctx, l, api) })
	}
	if err != nil {
		return err
	}
	l.Log.Set("kubernetes", "is ready; wrote "+l.flags.kubeconfig)
	// The provider finishes the add-ons, because one of them may wait for its kinds.
	installAddons := func(ctx context.Context) error { return api.InstallAddons(ctx, addons) }
	return alongside(ctx, machines.AwaitMachines, func(ctx context.Context) error {
		return alongside(ctx, installAddons, func(ctx context.Context) error { return c.handToProvider(ctx, l, o) })
	})
}

// alongside runs a secondary task until the main one has ended. An error of the secondary task ends the main one.
func alongside(ctx context.Context, secondary, main func(context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(ctx)
	g.Go(func() error {
		if err := secondary(running); running.Err() == nil {
			return err
		}
		return nil
	})
	g.Go(func() error { defer stop(); return main(ctx) })
	return g.Wait()
}

// checkInstallation finds what would stop the installation of the provider. The workstation may lack the cluster's access to a registry.
func (c *Call) checkInstallation(ctx context.Context, l *localCluster, o installation.Options) error {
	isPullSecret := func(s client.Object) bool {
		return s.GetName() == o.PullSecret && s.GetNamespace() == installation.DefaultNamespace
	}
	if o.PullSecret != "" && !slices.ContainsFunc(l.Objects, isPullSecret) {
		return fmt.Errorf("the files lack the pull secret %s in the namespace %s", o.PullSecret, installation.DefaultNamespace)
	}
	for _, name := range []string{release.Provider, release.Function, release.Configuration} {
		reference := o.Source().Reference(name)
		err := c.headImage(ctx, reference)
		if e, ok := errors.AsType[*transport.Error](err); ok && e.StatusCode == http.StatusNotFound {
			return fmt.Errorf("the package %s does not exist. Push it, or correct --registry, --mirror or --package-version", reference)
		} else if err != nil {
			fmt.Fprintf(c.Err, "warning: cannot check that %s exists: %s\n", reference, singleLine(err.Error()))
			break
		}
	}
	return o.CheckChart(ctx)
}

// handToProvider stores the keys before the provider exists, because a GitOps controller may apply the topology at once.
func (c *Call) handToProvider(ctx context.Context, l *localCluster, o installation.Options) error {
	target, err := c.openInstallation(l.Log)
	if err != nil {
		return err
	}
	keys, err := l.keySecrets()
	if err != nil {
		return err
	}
	builtIn, own := l.manifests.InOrder(client.ObjectKeyFromObject(l.Cluster))
	err = l.Log.Await(ctx, "files", func(ctx context.Context) error {
		return progress.Retry(cmp.Or(target.Create(ctx, keys...), target.Replace(ctx, builtIn...)))
	})
	// The API server of a new cluster can fail for a moment, when etcd elects a leader or the virtual IP moves. The errors of Helm do not
	// show that cause, so each failure is retried.
	if err == nil {
		err = retry.OnError(wait.Backoff{Steps: 10, Duration: 3 * time.Second},
			func(error) bool { return ctx.Err() == nil }, func() error { return target.Install(ctx, o) })
	}
	if err != nil {
		return err
	}
	return applyFiles(ctx, l, target, own)
}

// keySecrets returns the PKI Secret, and the Secret of secretsRef unless the files have it.
func (l *localCluster) keySecrets() ([]client.Object, error) {
	secret, err := l.PKISecret()
	all := []client.Object{secret}
	if source, key := l.keysSecret(); source == nil && l.Cluster.Spec.ForProvider.SecretsRef != nil {
		all = append(all, &corev1.Secret{
			Namespace: secret.Namespace, Name: l.Cluster.Spec.ForProvider.SecretsRef.Name,
			Data: map[string][]byte{key: secret.Data[connect.PKISecretKey]},
		})
	}
	return all, err
}

// denialPatience is how long a denial may be caused by a new provider that has not received its permissions yet.
const denialPatience = time.Minute

// applyFiles writes objects that the provider validates.
func applyFiles(ctx context.Context, l *localCluster, target *installation.Cluster, objects []*unstructured.Unstructured) error {
	var deniedAt time.Time
	return l.Log.Await(ctx, "files", func(ctx context.Context) error {
		err := target.Replace(ctx, objects...)
		if !isWebhookDenial(err) {
			return progress.Retry(err)
		}
		if deniedAt = cmp.Or(deniedAt, l.Clock.Now()); l.Clock.Since(deniedAt) < denialPatience {
			return progress.Pending(formatError(err))
		}
		return err
	})
}
