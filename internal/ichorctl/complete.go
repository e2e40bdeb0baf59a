package ichorctl

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// completionTime is how long a shell is kept waiting for names.
const completionTime = 2 * time.Second

// lists of names that a shell completes.
type list func() client.ObjectList

var (
	clusters   list = func() client.ObjectList { return &v1alpha1.TalosClusterList{} }
	machines   list = func() client.ObjectList { return &v1alpha1.TalosMachineList{} }
	operations list = func() client.ObjectList { return &v1alpha1.TalosOperationList{} }
)

// completes arguments with the names of objects.
func (c *Call) completes(of list) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return c.names(cmd.Context(), of()), cobra.ShellCompDirectiveNoFileComp
	}
}

// names of objects in the namespace; none if they cannot be read.
func (c *Call) names(ctx context.Context, l client.ObjectList) []string {
	ctx, cancel := context.WithTimeout(ctx, completionTime)
	defer cancel()
	kube, ns, err := c.openNamespace()
	if err != nil || kube.List(ctx, l, client.InNamespace(ns)) != nil {
		return nil
	}
	var names []string
	switch l := l.(type) {
	case *v1alpha1.TalosClusterList:
		for i := range l.Items {
			names = append(names, l.Items[i].GetName())
		}
	case *v1alpha1.TalosMachineList:
		for i := range l.Items {
			names = append(names, l.Items[i].GetName())
		}
	case *v1alpha1.TalosOperationList:
		for i := range l.Items {
			names = append(names, l.Items[i].GetName())
		}
	}
	return names
}
