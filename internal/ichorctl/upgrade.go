package ichorctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

func (c *Call) newPlanUpgradeCommand() *cobra.Command {
	to, output := v1alpha1.ClusterVersions{}, ""
	cmd := &cobra.Command{
		Use:   "upgrade <cluster> [--talos v1.14.1] [--kubernetes v1.36.0]",
		Short: "Plan a Talos or Kubernetes upgrade",
		Long: "Check whether an upgrade can start now, without making changes.\n\n" +
			"The command validates the target versions with a server-side dry run, and shows the order of the machines and the steps for\n" +
			"each machine. Without a version flag, it checks the versions in the current spec.\n\n" +
			planExitCodes,
		Example: fmt.Sprintf("  %[1]s plan upgrade prod --talos v1.14.1", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := c.planUpgrade(cmd.Context(), args[0], to)
			if err != nil {
				return err
			}
			return c.printPlan(output, p)
		},
	}
	cmd.Flags().StringVar(&to.Talos, "talos", "", "Target Talos version")
	cmd.Flags().StringVar(&to.Kubernetes, "kubernetes", "", "Target Kubernetes version")
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

// planUpgrade validates the target versions with a server-side dry run and predicts the rollout order.
func (c *Call) planUpgrade(ctx context.Context, name string, to v1alpha1.ClusterVersions) (Plan, error) {
	d, err := c.getClusterObjects(ctx, name)
	if err != nil {
		return Plan{}, err
	}
	if d.Cluster == nil {
		return Plan{}, fmt.Errorf("cluster %q not found", name)
	}
	after := d.Cluster.DeepCopy()
	versions := &after.Spec.ForProvider.Versions
	if to.Talos != "" {
		versions.Talos = to.Talos
	}
	if to.Kubernetes != "" {
		versions.Kubernetes = to.Kubernetes
	}
	err = c.kube.Patch(ctx, after, client.MergeFrom(d.Cluster), client.DryRunAll)
	if status := kerrors.APIStatus(nil); errors.As(err, &status) && (kerrors.IsInvalid(err) || isWebhookDenial(err)) {
		return Plan{Plan: view.Plan{Verdict: v1alpha1.PlanBlocked, Reason: "NotSupported", Message: formatError(err)}}, nil
	}
	if err != nil {
		return Plan{}, fmt.Errorf("cannot validate the versions with a dry run: %w", err)
	}
	op := &v1alpha1.TalosOperation{}
	op.Spec.Kind, op.Spec.ClusterRef.Name = v1alpha1.OperationReboot, name
	for m := range d.Machines {
		op.Spec.Targets.Machines = append(op.Spec.Targets.Machines, m)
	}
	p, err := c.evaluateOperation(ctx, op)
	if p.Steps = []string{
		"run preflight checks",
		"pull the images",
		"install",
		"drain",
		"reboot",
		"verify health",
	}; to.Talos == "" {
		p.Steps = []string{
			"run preflight checks", "pull the images", "API servers, one control plane node at a time", "kubelets",
			"CoreDNS and kube-proxy",
		}
	}
	if why := d.Cluster.Spec.ForProvider.Rollout.Paused; why != "" && p.Verdict == v1alpha1.PlanReady {
		p.Verdict, p.Reason, p.Message = v1alpha1.PlanBlocked, "RolloutPaused", "The cluster is paused: "+why
		p.WayOut = fmt.Sprintf("Resume the cluster: %s resume %s", c.Name, name)
	}
	return p, err
}
