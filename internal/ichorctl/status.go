package ichorctl

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// redrawEvery is how often status -w reads anew while nothing changes, so that times go on.
const redrawEvery = 2 * time.Second

func (c *Call) status() *cobra.Command {
	output, watch := "", false
	cmd := &cobra.Command{
		Use:     "status [cluster]",
		Short:   "Show clusters: problems first, then etcd, machines and what goes on",
		Example: fmt.Sprintf("  %[1]s status\n  %[1]s status prod -w\n  %[1]s status prod -o json", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completes(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if watch {
				return c.redraw(cmd.Context(), func(ctx context.Context) (string, error) { return c.drawn(ctx, args) })
			}
			f, err := c.fleet(cmd.Context(), args)
			if err != nil {
				return err
			}
			return c.print(output, f, func() string { return c.paper().fleet(f, len(args) > 0) })
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "json or yaml")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "Redraw in place as things change")
	return cmd
}

// fleet is what may be seen of the clusters that are asked for: the named one, or all of the namespace.
func (c *Call) fleet(ctx context.Context, names []string) (view.Fleet, error) {
	kube, ns, err := c.openNamespace()
	if err != nil {
		return view.Fleet{}, err
	}
	objects, err := view.Read(ctx, kube, ns)
	if err != nil {
		return view.Fleet{}, err
	}
	f := view.Of(objects, c.Clock.Now())
	if len(names) == 0 {
		return f, nil
	}
	f.Clusters = slices.DeleteFunc(f.Clusters, func(v view.Cluster) bool { return !slices.Contains(names, v.Name) })
	if len(f.Clusters) == 0 {
		return f, fmt.Errorf("there is no cluster %q in %s. %s status -A shows all that you may see", names[0], inNamespace(ns), c.Name)
	}
	return f, nil
}

func inNamespace(ns string) string {
	if ns == "" {
		return "any namespace that you may see"
	}
	return fmt.Sprintf("namespace %q", ns)
}

func (c *Call) drawn(ctx context.Context, args []string) (string, error) {
	f, err := c.fleet(ctx, args)
	if err != nil {
		return "", err
	}
	return c.paper().fleet(f, len(args) > 0), nil
}

// print what was found, as JSON or YAML if that is asked for.
func (c *Call) print(output string, found any, text func() string) error {
	var data []byte
	var err error
	out := c.Out // Its escapes are valid in JSON strings.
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
		return fmt.Errorf("cannot read --output=%q: it must be json or yaml", output)
	}
	if err != nil {
		return fmt.Errorf("cannot write what was found: %w", err)
	}
	_, err = out.Write(data)
	return err
}
