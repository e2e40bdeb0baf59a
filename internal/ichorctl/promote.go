package ichorctl

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// The command checks at promoteInterval whether the provider has started the change.
const promoteInterval, promotePatience = 200 * time.Millisecond, time.Minute

func (c *Call) newPromoteCommand() *cobra.Command {
	selector := ""
	cmd := &cobra.Command{
		Use:   "promote [cluster]",
		Short: "Skip the wait for a preceding cluster",
		Long: "Start the change that waits for the cluster in rollout.after, for example an urgent fix.\n\n" +
			"The command covers only the change that it prints. Pauses, windows and health checks still apply, and the followers of the\n" +
			"cluster still wait for it.",
		Example: fmt.Sprintf("  %[1]s promote prod\n  %[1]s promote -A -l stage=prod", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.forEachCluster(cmd.Context(), args, selector, func(o *v1alpha1.TalosCluster) error { return c.promote(cmd.Context(), o) })
		},
	}
	addSelectorFlag(cmd, &selector)
	return cmd
}

func (c *Call) promote(ctx context.Context, o *v1alpha1.TalosCluster) error {
	waiting := o.Status.AtProvider.Promotion
	if waiting.Pending == "" {
		fmt.Fprintf(c.Out, "%s has no change that waits. If you have just made one, run the command again\n", c.clusterName(o))
		return nil
	}
	err := c.patchWithRetry(ctx, o, func() error {
		meta.AddAnnotations(o, map[string]string{v1alpha1.AnnotationPromote: waiting.Pending})
		return nil
	})
	if err != nil {
		return err
	}
	err = wait.PollUntilContextTimeout(ctx, promoteInterval, promotePatience, true, func(ctx context.Context) (bool, error) {
		err := c.kube.Get(ctx, client.ObjectKeyFromObject(o), o)
		now := o.Status.AtProvider.Promotion // An error in the provider also clears the waiting change, but records no release.
		return now.Pending != waiting.Pending && (now.Pending != "" || now.Release != waiting.Release), err
	})
	switch now := o.Status.AtProvider.Promotion; {
	case err != nil:
		return fmt.Errorf("the provider has not confirmed the request for %s, which applies while its change waits: %w. Check: %s status",
			c.clusterName(o), err, c.Name)
	case now.Pending != "":
		return fmt.Errorf("another change of %s waits now: %s. To skip its wait, run the command again", c.clusterName(o), now.Change)
	}
	fmt.Fprintf(c.Out, "%s gets this change without a wait: %s\n", c.clusterName(o), waiting.Change)
	return nil
}
