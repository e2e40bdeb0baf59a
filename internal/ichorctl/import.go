package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/adopt"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// importOptions holds the flags of the import command.
type importOptions struct {
	talosconfig, machines, dir, site string
	withoutSecrets, topology         bool
}

func (c *Call) newImportCommand() *cobra.Command {
	f := &importOptions{}
	cmd := &cobra.Command{
		Use:   "import [name]",
		Short: "Generate manifests for an existing Talos cluster",
		Long: "Generate manifests for an existing Talos cluster.\n\n" +
			"The command finds the machines through the Nodes of the cluster and reads their configuration with your talosconfig.\n" +
			"For this command, --kubeconfig and --context select the cluster to import, not the management cluster. The cluster is not\n" +
			"modified.\n\n" +
			"Each generated TalosCluster and TalosMachine has managementPolicies: [Observe]. A comment above each TalosMachine lists\n" +
			"the changes that the provider would make if you removed that policy. With --topology, the output is one TalosTopology\n" +
			"with spec.rollout.paused instead.\n\n" +
			"If the manifests cannot reproduce a setting of a machine, the command writes them, names the fields and exits with 1.",
		Example: fmt.Sprintf("  %[1]s import prod --talosconfig talosconfig --kubeconfig prod.kubeconfig -n metal -o prod/\n"+
			"  %[1]s import prod --machines 192.0.2.11-192.0.2.13 --without-secrets", c.Name),
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.importCluster(cmd.Context(), cmp.Or(args...), f)
		},
	}
	cmd.Flags().StringVar(&f.talosconfig, "talosconfig", "", "Path to the talosconfig (default $TALOSCONFIG or ~/.talos/config)")
	cmd.Flags().StringVar(&f.machines, "machines", "", "Machine addresses to use if the Node addresses are not reachable")
	cmd.Flags().StringVar(&f.site, "site", "", "Site through which a management cluster reaches the machines")
	cmd.Flags().StringVarP(&f.dir, "output", "o", "", "Output directory (default: standard output)")
	cmd.Flags().BoolVar(&f.withoutSecrets, "without-secrets", false, "Omit the Secret that contains the cluster secrets")
	cmd.Flags().BoolVar(&f.topology, "topology", false, "Write one TalosTopology instead of a TalosCluster and TalosMachines")
	return cmd
}

func (c *Call) importCluster(ctx context.Context, name string, f *importOptions) error {
	credentials, err := loadCredentials(f.talosconfig)
	if err != nil {
		return err
	}
	addresses, err := c.machineAddresses(ctx, f.machines)
	if err != nil {
		return err
	}
	ns, _, err := c.flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return fmt.Errorf("cannot determine the namespace: %w", err)
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	found, failed := adopt.Read(ctx, func(a string) adopt.API { return pool.Machine(a, credentials).Via(c.via) }, addresses)
	for _, err := range failed {
		fmt.Fprintf(c.Err, "skipped: %v\n", err)
	}
	d, err := adopt.Generate(ns, name, found)
	if err != nil {
		return err
	}
	d.SetSite(v1alpha1.SiteName(f.site))
	encode := d.Files
	if f.topology {
		encode = d.TopologyFiles
	}
	files, err := encode(!f.withoutSecrets)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		fmt.Fprintf(c.Err, "The TalosCluster specifies %s. Correct the count if a control plane node was skipped.\n",
			pluralize(d.Cluster.Spec.ForProvider.ControlPlane.Count, "control plane node"))
	}
	if f.withoutSecrets {
		fmt.Fprintf(c.Err, "Secret %q was omitted, but the provider needs it to observe the cluster. To write it, rerun the command and omit "+
			"--without-secrets. Store the Secret securely.\n",
			d.Secret.GetName())
	} else {
		fmt.Fprintf(c.Err, "Secret %q contains all cluster secrets. Read access to it grants full control of the cluster.\n", d.Secret.GetName())
	}
	return cmp.Or(c.writeFiles(f.dir, files), d.CheckLossless())
}

// writeFiles writes the files to dir. If dir is empty, it writes them to standard output as one YAML stream.
func (c *Call) writeFiles(dir string, files []adopt.File) error {
	if dir == "" {
		for i, f := range files {
			if i > 0 {
				fmt.Fprintln(c.Out, "---")
			}
			if _, err := unfiltered(c.Out).Write(f.Data); err != nil {
				return fmt.Errorf("cannot write the manifests: %w", err)
			}
		}
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot create the output directory: %w", err)
	}
	for _, f := range files {
		// Never overwrite a file, because an existing Secret manifest may be the only copy of the keys.
		path := filepath.Join(dir, f.Name)
		if err := createPrivateFile(path, func(to *os.File) error { _, err := to.Write(f.Data); return err }); err != nil {
			return err
		}
		fmt.Fprintln(c.Err, "wrote", path)
	}
	return nil
}

// loadCredentials reads the talosconfig at path. If path is empty, it uses the same default as talosctl.
func loadCredentials(path string) (talos.Credentials, error) {
	if path = cmp.Or(path, os.Getenv("TALOSCONFIG")); path == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return talos.Credentials{}, fmt.Errorf("cannot find the talosconfig: %w. Specify it with --talosconfig", err)
		}
		path = filepath.Join(home, ".talos", "config")
	}
	data, err := readFile(path)
	if err != nil {
		return talos.Credentials{}, fmt.Errorf("cannot read the talosconfig: %w. Specify it with --talosconfig", err)
	}
	return talos.ParseTalosconfig(data)
}

// machineAddresses returns the addresses from --machines, or the internal addresses of the Nodes if the flag is empty.
func (c *Call) machineAddresses(ctx context.Context, named string) ([]string, error) {
	if named != "" {
		return address.Range(named)
	}
	c.flags.WithWrapConfigFn(c.overRoute)
	kube, err := c.open()
	if err != nil {
		return nil, err
	}
	nodes := &corev1.NodeList{}
	if err := kube.List(ctx, nodes); err != nil {
		return nil, fmt.Errorf("cannot list the Nodes of the cluster: %w. Specify the machine addresses with --machines instead", err)
	}
	var all []string
	for _, n := range nodes.Items {
		for _, a := range n.Status.Addresses {
			if a.Type == corev1.NodeInternalIP {
				all = append(all, a.Address)
				break
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no Node in the cluster has an internal address. Specify the machine addresses with --machines")
	}
	return all, nil
}
