package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl/installation"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/release"
	"github.com/maesh/provider-ichor/internal/version"
)

// installFlags holds the flags that install and up share.
type installFlags struct{ installation.Options }

func (f *installFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Packages.Registry, "registry", "", "Registry that the packages were built for (default: that of this build)")
	flags.StringVar(&f.Packages.Version, "package-version", "", "Version of the packages; allows a downgrade (default: that of this build)")
	flags.StringVar(&f.Mirror, "mirror", "", "Registry with copies of the three packages, such as mirror.example.org/ichor")
	flags.StringVar(&f.PullSecret, "pull-secret", "", "Secret with the registry login, in the namespace of Crossplane")
	flags.StringVar(&f.Chart.Reference, "chart", "",
		"Path or URL of the Helm chart of Crossplane (default: version "+installation.CrossplaneVersion+" from its repository)")
	flags.StringArrayVar(&f.Chart.Values.ValueFiles, "values", nil, "File with values for the chart; can be repeated")
	flags.StringArrayVar(&f.Chart.Values.Values, "set", nil, "Value for the chart, such as replicas=2; can be repeated")
}

// options completes the flags with the packages of this build.
func (f *installFlags) options() (installation.Options, error) {
	o := f.Options
	if o.AllowsDowngrade = o.Packages.Version != ""; !o.AllowsDowngrade {
		o.Packages.Version = version.Version
	}
	if o.Packages.Registry == "" {
		o.Packages.Registry = version.Registry
	}
	if o.Packages.Registry == "" || o.Packages.Registry == release.Placeholders.Registry {
		return o, errors.New("this build of ichorctl has no published packages. Use a release, or build them with make release and " +
			"make release-push, and add --registry and --package-version")
	}
	return o, o.Validate()
}

func (c *Call) newInstallCommand() *cobra.Command {
	var f installFlags
	dir, timeout := "", time.Duration(0)
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Install or upgrade Crossplane and the provider",
		Long: "Install or upgrade Crossplane and the three packages in the cluster of your kubeconfig, and wait until they work.\n\n" +
			"The command leaves a Crossplane from another tool alone, and only checks its version. It keeps the values of the chart, and\n" +
			"your edits of the installed objects. It is safe to repeat. The default ClusterProviderConfig lets drains delete emptyDir data.\n\n" +
			"With --export, it writes the objects except that config into a directory as a Kustomization, and contacts no cluster.",
		Example: fmt.Sprintf("  %[1]s install\n  %[1]s install --mirror mirror.example.org/ichor --pull-secret mirror --chart crossplane.tgz\n"+
			"  %[1]s install --export infrastructure/ichor", c.Name),
		Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := f.options()
			if err != nil {
				return err
			}
			ctx, cancel := withOptionalTimeout(cmd.Context(), timeout)
			defer cancel()
			return c.install(ctx, o, dir)
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&dir, "export", "", "Write the manifests for GitOps into this directory instead")
	cmd.Flags().DurationVar(&timeout, "timeout", 15*time.Minute, "Maximum time to wait; 0 has no limit")
	return cmd
}

func (c *Call) install(ctx context.Context, o installation.Options, dir string) error {
	if dir != "" {
		if err := o.Export(ctx, dir); err != nil {
			return err
		}
		fmt.Fprintf(c.Out, "wrote the manifests of %s to %s. Add the ClusterProviderConfig default to your clusters' files\n",
			o.Packages.Version, dir)
		return nil
	}
	target, err := c.openInstallation(c.newLog())
	if err == nil {
		err = target.Install(ctx, o)
	}
	if err == nil {
		fmt.Fprintf(c.Out, "provider-ichor %s is ready\n", o.Packages.Version)
	}
	return err
}

func (c *Call) newUninstallCommand() *cobra.Command {
	yes, timeout := false, time.Duration(0)
	cmd := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove the provider from a management cluster",
		Long: "Delete the classes, the provider configs, the three packages and their settings. Crossplane stays installed.\n\n" +
			"The command refuses to start while a cluster, a machine, an inventory or an operation exists.",
		Example: fmt.Sprintf("  %s uninstall", c.Name),
		Args:    cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.uninstall(cmd.Context(), yes, timeout) },
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "Skip the confirmation")
	cmd.Flags().DurationVar(&timeout, "timeout", 15*time.Minute, "Maximum time to wait; 0 has no limit")
	return cmd
}

func (c *Call) uninstall(ctx context.Context, yes bool, timeout time.Duration) error {
	target, err := c.openInstallation(c.newLog())
	if err == nil {
		err = target.CheckUnused(ctx)
	}
	if err == nil && !yes {
		err = c.confirm(ctx, "Delete the provider, with all of its classes and provider configs?")
	}
	if err != nil {
		return err
	}
	ctx, cancel := withOptionalTimeout(ctx, timeout)
	defer cancel()
	if err = target.Uninstall(ctx); err == nil {
		fmt.Fprintln(c.Out, "provider-ichor is uninstalled. Crossplane stays installed")
	}
	return err
}

func (c *Call) openInstallation(log *progress.Log) (*installation.Cluster, error) {
	if _, err := c.config(); err != nil {
		return nil, err
	}
	return installation.Open(c.flags, log)
}

// newLog returns a log that prints each change with its time.
func (c *Call) newLog() *progress.Log {
	return &progress.Log{Print: func(subject, state string) {
		p := c.newPrinter()
		p.wrap("", fmt.Sprintf("%s  %s  %s", p.now.Format(time.TimeOnly), subject, singleLine(state)))
		fmt.Fprint(c.Out, p)
	}}
}
