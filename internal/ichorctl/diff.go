package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
)

// A Diff lists the changes that new manifests would make to the machines of one cluster.
type Diff struct {
	Cluster string           `json:"cluster"`
	Changes []preview.Change `json:"changes"`
}

func (c *Call) newDiffCommand() *cobra.Command {
	var files, against []string
	output := ""
	cmd := &cobra.Command{
		Use:   "diff -f FILE [cluster]",
		Short: "Preview how manifests would change each machine",
		Long: "Preview how manifests would change each machine, without applying them.\n\n" +
			"The files can contain TalosClusters, TalosMachines, topologies and claims. By default, they are compared with the objects\n" +
			"in the management cluster. With --against, they are compared with other files and no cluster is needed, which is useful\n" +
			"in pull request checks. The command does not read Secrets or print secret values.\n\n" +
			"The exit code is 0 even if there are differences.",
		Example: fmt.Sprintf("  %[1]s diff -f prod.yaml\n  git show main:prod.yaml | %[1]s diff -f prod.yaml --against -", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(files) == 0 {
				return errors.New("specify the manifests with -f. To see changes that are applied but not yet rolled out, run: " +
					c.Name + " status")
			}
			after, err := c.loadManifests(files)
			if err != nil {
				return err
			}
			all, err := c.computeDiffs(cmd.Context(), after, against, args)
			if err != nil {
				return err
			}
			return c.print(output, all, func() string { return c.newPrinter().diffs(all) })
		},
	}
	cmd.Flags().StringSliceVarP(&files, "filename", "f", nil, "YAML files to preview; use - for standard input")
	cmd.Flags().StringSliceVar(&against, "against", nil,
		"YAML files to compare with instead of the management cluster; use - for standard input")
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

func (c *Call) loadManifests(files []string) (*preview.Files, error) {
	var all []io.Reader
	for _, name := range files {
		if name == "-" {
			all = append(all, c.In, strings.NewReader("\n---\n"))
			continue
		}
		f, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("cannot open the input file: %w", err)
		}
		defer func() { _ = f.Close() }()
		all = append(all, f, strings.NewReader("\n---\n"))
	}
	return preview.Load(io.MultiReader(all...))
}

func (c *Call) computeDiffs(ctx context.Context, after *preview.Files, against, only []string) ([]Diff, error) {
	is := func(name string) (preview.ClusterObjects, error) { return c.getClusterObjects(ctx, name) }
	if len(against) > 0 {
		before, err := c.loadManifests(against)
		if err != nil {
			return nil, err
		}
		is = func(name string) (preview.ClusterObjects, error) {
			return before.Overlay(preview.ClusterObjects{}, name), nil
		}
	}
	all := []Diff{}
	for _, name := range after.Names() {
		if len(only) > 0 && only[0] != name {
			continue
		}
		before, err := is(name)
		if err != nil {
			return nil, err
		}
		changes, err := preview.Compare(before, after.Overlay(before, name))
		if err != nil {
			return nil, fmt.Errorf("cluster %q: %w", name, err)
		}
		all = append(all, Diff{Cluster: name, Changes: changes})
	}
	if len(all) == 0 {
		return nil, errors.New("the files contain no TalosCluster, TalosMachine, topology or claim")
	}
	return all, nil
}

// getClusterObjects reads a TalosCluster and its TalosMachines from the management cluster. Objects that do not exist are omitted.
func (c *Call) getClusterObjects(ctx context.Context, name string) (preview.ClusterObjects, error) {
	kube, ns, err := c.openNamespace()
	if err != nil {
		return preview.ClusterObjects{}, err
	}
	d, is := preview.ClusterObjects{Machines: map[string]*v1alpha1.TalosMachine{}}, &v1alpha1.TalosCluster{}
	if err := kube.Get(ctx, client.ObjectKey{Namespace: ns, Name: name}, is); client.IgnoreNotFound(err) != nil {
		return d, fmt.Errorf("cannot get TalosCluster %q: %w", name, err)
	} else if err == nil {
		d.Cluster = is
	}
	l := &v1alpha1.TalosMachineList{}
	if err := kube.List(ctx, l, client.InNamespace(ns)); err != nil {
		return d, fmt.Errorf("cannot list the machines of cluster %q: %w", name, err)
	}
	for i := range l.Items {
		if l.Items[i].ClusterName() == name {
			d.Machines[l.Items[i].GetName()] = &l.Items[i]
		}
	}
	return d, nil
}

func (p *printer) diffs(all []Diff) string {
	for _, d := range all {
		if len(d.Changes) == 0 {
			p.linef("%s  no machine would change", p.colorize(bold, d.Cluster))
			continue
		}
		p.linef("%s", p.colorize(bold, d.Cluster))
		for _, change := range d.Changes {
			effect, how := string(change.Effect), plain
			switch change.Effect {
			case preview.Reboots, preview.MayReboot, preview.Removes:
				how = yellow
			case preview.Restarts:
				effect += " the " + strings.Join(change.Restarted, ", the ")
			case preview.NoRestart, preview.Joins:
			}
			p.linef("  %s: %s", p.colorize(how, effect), strings.Join(change.Machines, ", "))
			for line := range strings.Lines(change.Diff) {
				p.linef("    %s", strings.TrimRight(line, "\n"))
			}
			for _, patch := range change.Unread {
				p.wrap("    ", patch+" is stored in a Secret and was not compared")
			}
		}
	}
	return p.String()
}
