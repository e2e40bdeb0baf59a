package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

func addSelectorFlag(cmd *cobra.Command, selector *string) {
	cmd.Flags().StringVarP(selector, "selector", "l", "", "Label selector for TalosClusters, topologies and claims, such as stage=prod")
}

// selectFleet returns the view of the named cluster, or of the clusters that match a selector, which may be empty.
func (c *Call) selectFleet(ctx context.Context, names []string, selector string) (view.Fleet, error) {
	s, err := labels.Parse(selector)
	switch {
	case err != nil:
		return view.Fleet{}, fmt.Errorf("invalid --selector: %w", err)
	case s.Empty():
		return c.readFleet(ctx, names)
	case len(names) > 0:
		return view.Fleet{}, errors.New("specify either a cluster or --selector")
	}
	f, err := c.readFleet(ctx, nil)
	if err == nil && f.LacksLabels {
		return f, fmt.Errorf("cannot apply the selector, because the labels of topologies cannot be read. %s", f.Missing[len(f.Missing)-1])
	}
	f.Clusters = slices.DeleteFunc(f.Clusters, func(v view.Cluster) bool { return !s.Matches(labels.Set(v.Labels)) })
	return f, err
}

// forEachCluster runs an action on the named TalosCluster, or on all that match a selector. A failure does not stop the others.
func (c *Call) forEachCluster(ctx context.Context, names []string, selector string, action func(*v1alpha1.TalosCluster) error) error {
	if s, err := labels.Parse(selector); err == nil && s.Empty() {
		if len(names) == 0 {
			return errors.New("specify either a cluster or --selector")
		}
		o, err := findAs[*v1alpha1.TalosCluster](ctx, c, names[0])
		if err != nil {
			return err
		}
		return action(o)
	}
	f, err := c.selectFleet(ctx, names, selector)
	if err != nil {
		return err
	}
	if len(f.Clusters) == 0 {
		return fmt.Errorf("no cluster matches %q. To select in all namespaces, add --all-namespaces", selector)
	}
	for _, v := range f.Clusters {
		o := &v1alpha1.TalosCluster{Namespace: v.Namespace, Name: v.Name}
		failure := c.kube.Get(ctx, v.Key(), o)
		if failure == nil {
			failure = action(o)
		}
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", v.Key(), failure))
		}
	}
	return err
}

// clusterName includes the namespace if the command covers several.
func (c *Call) clusterName(o *v1alpha1.TalosCluster) string {
	if c.all {
		return displayName(o) + " in " + o.GetNamespace()
	}
	return displayName(o)
}
