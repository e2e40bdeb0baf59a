package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/ichorctl/handover"
	"github.com/maesh/provider-ichor/internal/ichorctl/installation"
)

func (c *Call) newHandoverCommand() *cobra.Command {
	to, yes, timeout := genericclioptions.NewConfigFlags(true), false, time.Duration(0)
	cmd := &cobra.Command{
		Use:   "handover CLUSTER --to KUBECONFIG",
		Short: "Move a cluster to another management cluster",
		Long: "Move the resources of a cluster, with its keys and its VMs, to another management cluster. No machine changes.\n\n" +
			"The target needs the provider, the providers of the VMs, and the same provider config, classes and inventories. The command\n" +
			"copies the Secrets and ConfigMaps that the resources refer to. After an interruption, run it again.\n\n" +
			"Stop GitOps for this cluster in the source first, or it creates the cluster there again.",
		Example: fmt.Sprintf("  %[1]s handover prod --to hub.kubeconfig\n  %[1]s handover prod --context old --to-context new", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if *to.KubeConfig == "" && *to.Context == "" {
				return errors.New("specify the target with --to or --to-context")
			}
			if *to.KubeConfig == "" {
				to.KubeConfig = c.flags.KubeConfig
			}
			ctx, cancel := withOptionalTimeout(cmd.Context(), timeout)
			defer cancel()
			return c.handOver(ctx, args[0], to, yes)
		},
	}
	cmd.Flags().StringVar(to.KubeConfig, "to", "", "Kubeconfig of the target (default: that of the source)")
	cmd.Flags().StringVar(to.Context, "to-context", "", "Context of the target (default: the current context of its kubeconfig)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "Skip the confirmation")
	cmd.Flags().DurationVar(&timeout, "timeout", 30*time.Minute, "Maximum time to wait; 0 has no limit")
	return cmd
}

func (c *Call) handOver(ctx context.Context, name string, to *genericclioptions.ConfigFlags, yes bool) error {
	_, ns, err := c.openSingleNamespace()
	if err != nil {
		return err
	}
	log := c.newLog()
	source, sourceErr := c.openInstallation(log)
	target, targetErr := installation.Open(to, log)
	if err := errors.Join(sourceErr, targetErr); err != nil {
		return err
	}
	move := handover.Handover{
		From: source.Kube, To: target.Kube, Cluster: client.ObjectKey{Namespace: ns, Name: name}, Log: log,
		Confirm: func(ctx context.Context, plan []string) error {
			return c.confirmPlan(ctx, name, plan, yes, "GitOps must not create this cluster in the source again. Continue?")
		},
	}
	if err := move.Run(ctx); err != nil && !errors.Is(err, handover.ErrDone) {
		return err
	}
	fmt.Fprintf(c.Out, "The target manages %s. Apply later changes there\n", name)
	return nil
}
