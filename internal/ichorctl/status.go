package ichorctl

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// redrawInterval is the refresh interval of status --watch.
const redrawInterval = 2 * time.Second

func (c *Call) newStatusCommand() *cobra.Command {
	output, selector, watch := "", "", false
	cmd := &cobra.Command{
		Use:   "status [cluster]",
		Short: "Show the status of clusters",
		Long: "Show the status of clusters.\n\n" +
			"For one cluster, the output shows its state and the causes, followed by etcd health, work in progress and the machines. For\n" +
			"several clusters, it shows one row each. The exit code is 0 even if a cluster is unhealthy. The state is Unknown if the provider\n" +
			"is not known to be running.\n\n" +
			"The state includes the topology or claim of a cluster and its VMs, if you have permission to list that kind.",
		Example: fmt.Sprintf("  %[1]s status\n  %[1]s status -A -l stage=prod\n  %[1]s status prod -w\n  %[1]s status prod -o json", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			isWide := output == "wide"
			if isWide {
				output = ""
			}
			format := func(f view.Fleet) string {
				p := c.newPrinter()
				p.isWide = isWide
				return p.fleet(f, len(args) > 0)
			}
			switch {
			case !slices.Contains([]string{"", "json", "yaml"}, output):
				return fmt.Errorf("invalid --output=%q: must be wide, json or yaml", output)
			case watch && output != "":
				return fmt.Errorf("--watch cannot be combined with --output=%s", output)
			case watch:
				return c.redraw(cmd.Context(), func(ctx context.Context) (string, error) {
					f, err := c.selectFleet(ctx, args, selector)
					return format(f), err
				})
			}
			f, err := c.selectFleet(cmd.Context(), args, selector)
			if err != nil {
				return err
			}
			return c.print(output, f, func() string { return format(f) })
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "",
		"Output format: wide, json or yaml; wide lists every machine with its addresses, Node and extensions")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "Refresh the output in place until interrupted")
	addSelectorFlag(cmd, &selector)
	return cmd
}

// readFleet returns the view of the named clusters, or of all clusters in the selected namespace if names is empty.
func (c *Call) readFleet(ctx context.Context, names []string) (view.Fleet, error) {
	kube, ns, err := c.openNamespace()
	if err != nil {
		return view.Fleet{}, err
	}
	objects, err := view.Read(ctx, kube, ns)
	if err != nil {
		return view.Fleet{}, err
	}
	f := view.NewFleet(objects, c.Clock.Now())
	if len(f.Clusters) == 0 && len(f.Missing) > 0 { // An empty list would suggest that there are no clusters.
		return f, fmt.Errorf("cannot list the clusters. %s", f.Missing[0])
	}
	if len(names) == 0 {
		return f, nil
	}
	f.Clusters = slices.DeleteFunc(f.Clusters, func(v view.Cluster) bool { return v.Name != path.Base(names[0]) }) // It may be kind/name.
	if len(f.Clusters) == 0 {
		return f, fmt.Errorf("cluster %q not found in %s. To list all clusters, run: %s status -A", names[0], describeNamespace(ns), c.Name)
	}
	return f, nil
}

func describeNamespace(ns string) string {
	if ns == "" {
		return "any namespace"
	}
	return fmt.Sprintf("namespace %q", ns)
}

// print writes a result as text, or as JSON or YAML if output selects that format.
func (c *Call) print(output string, found any, text func() string) error {
	var data []byte
	var err error
	out := c.Out // The escapes of plainWriter are valid in JSON strings.
	switch output {
	case "":
		data = []byte(text())
	case "json":
		data, err = json.MarshalIndent(found, "", "  ")
		data = append(data, '\n')
	case "yaml":
		data, err = marshalYAML(found)
		out = unfiltered(out)
	default:
		return fmt.Errorf("invalid --output=%q: must be json or yaml", output)
	}
	if err != nil {
		return fmt.Errorf("cannot encode the output: %w", err)
	}
	_, err = out.Write(data)
	return err
}
