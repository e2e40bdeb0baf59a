package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (c *Call) newPauseCommand() *cobra.Command {
	reason, selector := "", ""
	cmd := &cobra.Command{
		Use:   "pause [cluster]",
		Short: "Pause disruptive changes to a cluster",
		Long: "Pause disruptive changes to a cluster.\n\n" +
			"The provider starts no configuration change, reboot or removal while the cluster is paused. Work in progress finishes.\n" +
			"Your reason appears in the conditions of blocked resources. The command sets spec.forProvider.rollout.paused.",
		Example: fmt.Sprintf("  %[1]s pause prod --reason \"no changes before Monday\"\n"+
			"  %[1]s pause -A -l stage=prod --reason incident", c.Name),
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(reason) == "" {
				return errors.New("--reason must not be empty, because other users see it on blocked resources")
			}
			return c.setAllPaused(cmd.Context(), args, selector, reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "One-line reason for the pause (required)")
	_ = cmd.MarkFlagRequired("reason")
	addSelectorFlag(cmd, &selector)
	return cmd
}

func (c *Call) newResumeCommand() *cobra.Command {
	selector := ""
	cmd := &cobra.Command{
		Use:   "resume [cluster]",
		Short: "Resume a paused cluster",
		Long: "Resume a paused cluster.\n\n" +
			"The command clears spec.forProvider.rollout.paused, so pending configuration changes, reboots and removals can start.",
		Example: fmt.Sprintf("  %s resume prod", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.setAllPaused(cmd.Context(), args, selector, "")
		},
	}
	addSelectorFlag(cmd, &selector)
	return cmd
}

func (c *Call) setAllPaused(ctx context.Context, names []string, selector, reason string) error {
	return c.forEachCluster(ctx, names, selector, func(o *v1alpha1.TalosCluster) error { return c.setPaused(ctx, o, reason) })
}

// setPaused sets the pause reason of a cluster. An empty reason resumes the cluster.
func (c *Call) setPaused(ctx context.Context, o *v1alpha1.TalosCluster, reason string) error {
	before := ""
	if err := c.patchWithRetry(ctx, o, func() error {
		before, o.Spec.ForProvider.Rollout.Paused = o.Spec.ForProvider.Rollout.Paused, reason
		return nil
	}); err != nil {
		return err
	}
	switch {
	case reason == "" && before == "":
		fmt.Fprintf(c.Out, "%s is not paused\n", c.clusterName(o))
		return nil
	case reason == "":
		fmt.Fprintf(c.Out, "%s is resumed. The pause reason was: %s\n", c.clusterName(o), before)
	default:
		fmt.Fprintf(c.Out, "%s is paused. Work in progress finishes, and no new disruption starts\n", c.clusterName(o))
	}
	if before != "" && reason != "" && before != reason {
		fmt.Fprintf(c.Out, "The previous pause reason was: %s\n", before)
	}
	return c.printSourceHint(o, reason)
}

// printSourceHint prints the change to make in the topology or Git repository that manages a cluster. Without that change, the source may
// revert the pause or the resume.
func (c *Call) printSourceHint(o *v1alpha1.TalosCluster, reason string) error {
	rollout, where, owner := map[string]any{"rollout": map[string]string{"paused": reason}}, "spec.rollout", gitOpsOwner(o)
	if of := o.GetLabels()[topology.LabelTopology]; of != "" {
		owner = fmt.Sprintf("topology %q", of)
	} else {
		rollout, where = map[string]any{"forProvider": rollout}, "spec.forProvider.rollout"
	}
	switch {
	case owner == "":
		return nil
	case reason == "":
		fmt.Fprintf(c.Out, "\nThe cluster is managed by %s, which may pause it again. Also remove paused from %s in that source\n", owner, where)
		return nil
	}
	lines, err := yaml.Marshal(map[string]any{"spec": rollout})
	if err != nil {
		return fmt.Errorf("cannot marshal the YAML snippet: %w", err)
	}
	fmt.Fprintf(c.Out, "\nThe cluster is managed by %s, which may revert this change. Also add this to that source:\n\n    %s\n", owner,
		strings.ReplaceAll(strings.TrimSpace(string(lines)), "\n", "\n    "))
	return nil
}

// Labels and annotations that GitOps tools set on the objects that they apply.
const (
	labelFlux      = "kustomize.toolkit.fluxcd.io/"
	labelHelm      = "helm.toolkit.fluxcd.io/"
	annotationArgo = "argocd.argoproj.io/tracking-id"
	labelArgo      = "argocd.argoproj.io/instance"
)

// gitOpsOwner describes the GitOps tool that applies an object. It returns an empty string if none is detected.
func gitOpsOwner(o client.Object) string {
	l := o.GetLabels()
	for _, by := range []struct{ kind, prefix string }{{"Kustomization", labelFlux}, {"HelmRelease", labelHelm}} {
		if name := l[by.prefix+"name"]; name != "" {
			return fmt.Sprintf("Git (Flux %s %s/%s)", by.kind, l[by.prefix+"namespace"], name)
		}
	}
	app, _, _ := strings.Cut(o.GetAnnotations()[annotationArgo], ":")
	if app = cmp.Or(app, l[labelArgo]); app != "" {
		return fmt.Sprintf("Git (Argo CD application %s)", app)
	}
	for _, f := range o.GetManagedFields() {
		switch {
		case f.Manager == "kustomize-controller", f.Manager == "helm-controller":
			return "Git (Flux)"
		case strings.HasPrefix(f.Manager, "argocd-"):
			return "Git (Argo CD)"
		}
	}
	return ""
}
