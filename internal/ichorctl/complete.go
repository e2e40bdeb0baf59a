package ichorctl

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// completionTimeout limits the request for shell completions.
const completionTimeout = 2 * time.Second

// A listFactory returns an empty list of one kind.
type listFactory func() client.ObjectList

var (
	clusters   listFactory = func() client.ObjectList { return &v1alpha1.TalosClusterList{} }
	machines   listFactory = func() client.ObjectList { return &v1alpha1.TalosMachineList{} }
	operations listFactory = func() client.ObjectList { return &v1alpha1.TalosOperationList{} }
)

// completeNames returns a function that completes arguments with object names.
func (c *Call) completeNames(of listFactory) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return c.listNames(cmd.Context(), of()), cobra.ShellCompDirectiveNoFileComp
	}
}

// listNames returns the object names in the selected namespace, or nil if the list request fails.
func (c *Call) listNames(ctx context.Context, l client.ObjectList) []string {
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	kube, ns, err := c.openNamespace()
	if err != nil || kube.List(ctx, l, client.InNamespace(ns)) != nil {
		return nil
	}
	var names []string
	_ = meta.EachListItem(l, func(item runtime.Object) error { // The function returns no error.
		o, _ := item.(client.Object)
		names = append(names, o.GetName())
		return nil
	})
	return names
}
