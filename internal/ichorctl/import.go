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

	"github.com/maesh/provider-ichor/internal/ichorctl/adopt"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// imports are the flags of import.
type imports struct {
	talosconfig, machines, dir string
	withoutSecrets             bool
}

func (c *Call) adopt() *cobra.Command {
	f := &imports{}
	cmd := &cobra.Command{
		Use:   "import [name]",
		Short: "Write the YAML of a Talos cluster that exists, and what would change if it were adopted",
		Long: "Write the YAML of a Talos cluster that exists, and what would change if it were adopted.\n\n" +
			"It reads the machines of that cluster with your talosconfig, and finds them with its kubeconfig: here, --kubeconfig and --context\n" +
			"are those of the cluster that is imported. Nothing is changed there. What is written only looks at the cluster, too: each object\n" +
			"has managementPolicies: [Observe], and above each machine is what would change without that.",
		Example: fmt.Sprintf("  %[1]s import prod --talosconfig talosconfig --kubeconfig prod.kubeconfig -n metal -o prod/\n"+
			"  %[1]s import prod --machines 192.0.2.11-192.0.2.13 --without-secrets", c.Name),
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := ""
			if len(args) > 0 {
				name = args[0]
			}
			return c.importCluster(cmd.Context(), name, f)
		},
	}
	cmd.Flags().StringVar(&f.talosconfig, "talosconfig", "", "Credentials of the machines (default $TALOSCONFIG, or ~/.talos/config)")
	cmd.Flags().StringVar(&f.machines, "machines", "", "Addresses of the machines, if those of their Nodes do not lead there from here")
	cmd.Flags().StringVarP(&f.dir, "output", "o", "", "Directory to write files to (default: all to standard output)")
	cmd.Flags().BoolVar(&f.withoutSecrets, "without-secrets", false, "Leave out the Secret with the keys of the cluster")
	return cmd
}

func (c *Call) importCluster(ctx context.Context, name string, f *imports) error {
	credentials, err := credentialsIn(f.talosconfig)
	if err != nil {
		return err
	}
	addresses, err := c.addresses(ctx, f.machines)
	if err != nil {
		return err
	}
	ns, _, err := c.flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return fmt.Errorf("cannot tell the namespace: %w", err)
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	found, failed := adopt.Read(ctx, func(a string) adopt.API { return pool.Machine(a, credentials) }, addresses)
	for _, err := range failed {
		fmt.Fprintf(c.Err, "left out: %v\n", err)
	}
	d, err := adopt.Declare(ns, name, found)
	if err != nil {
		return err
	}
	files, err := d.Files(!f.withoutSecrets)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		fmt.Fprintf(c.Err, "The cluster is declared with %s. Correct that if one was left out.\n",
			count(d.Cluster.Spec.ForProvider.ControlPlane.Count, "control plane"))
	}
	if f.withoutSecrets {
		fmt.Fprintf(c.Err, "Secret %q is left out. The cluster cannot be read without it: write it where only you can see it.\n",
			d.Secret.GetName())
	} else {
		fmt.Fprintf(c.Err, "Secret %q holds all keys of the cluster. Whoever can read it owns the cluster.\n", d.Secret.GetName())
	}
	return c.write(f.dir, files)
}

// write files into a directory, or one after the other if none is named.
func (c *Call) write(dir string, files []adopt.File) error {
	if dir == "" {
		for i, f := range files {
			if i > 0 {
				fmt.Fprintln(c.Out, "---")
			}
			if _, err := unfiltered(c.Out).Write(f.Data); err != nil {
				return fmt.Errorf("cannot write what was found: %w", err)
			}
		}
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot make the directory: %w", err)
	}
	for _, f := range files {
		// Nothing is written over: a Secret that is there already may be the only copy of the keys.
		path := filepath.Join(dir, f.Name)
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return fmt.Errorf("cannot write %s: %w", f.Name, err)
		}
		_, err = file.Write(f.Data)
		if err := errors.Join(err, file.Close()); err != nil {
			return fmt.Errorf("cannot write %s: %w", path, err)
		}
		fmt.Fprintln(c.Err, "wrote", path)
	}
	return nil
}

// credentialsIn a talosconfig: the named one, or the one that talosctl uses.
func credentialsIn(path string) (talos.Credentials, error) {
	if path = cmp.Or(path, os.Getenv("TALOSCONFIG")); path == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return talos.Credentials{}, fmt.Errorf("cannot find the talosconfig. Name it with --talosconfig: %w", err)
		}
		path = filepath.Join(home, ".talos", "config")
	}
	data, err := readFile(path, maxTalosconfig)
	if err != nil {
		return talos.Credentials{}, fmt.Errorf("cannot read the talosconfig. Name it with --talosconfig: %w", err)
	}
	return talos.ParseTalosconfig(data)
}

// addresses of machines: those that are named, or those of the Nodes.
func (c *Call) addresses(ctx context.Context, named string) ([]string, error) {
	if named != "" {
		return address.Range(named)
	}
	kube, err := c.open()
	if err != nil {
		return nil, err
	}
	nodes := &corev1.NodeList{}
	if err := kube.List(ctx, nodes); err != nil {
		return nil, fmt.Errorf("cannot list the Nodes of the cluster. Name the addresses of its machines with --machines instead: %w", err)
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
		return nil, errors.New("the cluster has no Node with an internal address. Name the addresses of its machines with --machines")
	}
	return all, nil
}
