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

func (c *Call) pause() *cobra.Command {
	reason := ""
	cmd := &cobra.Command{
		Use:   "pause <cluster>",
		Short: "Let nothing begin on the machines of a cluster",
		Long: "Let nothing begin on the machines of a cluster: no change, no reboot, no removal. What has begun is finished.\n" +
			"Whoever waits is told your reason.",
		Example: fmt.Sprintf("  %s pause prod --reason \"no changes before Monday\"", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completes(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(reason) == "" {
				return errors.New("--reason must say why: others read it")
			}
			return c.setPaused(cmd.Context(), args[0], reason)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "Why, in one line")
	_ = cmd.MarkFlagRequired("reason")
	return cmd
}

func (c *Call) resume() *cobra.Command {
	return &cobra.Command{
		Use:     "resume <cluster>",
		Short:   "Let things begin again on the machines of a cluster that was paused",
		Example: fmt.Sprintf("  %s resume prod", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completes(clusters),
		RunE: func(cmd *cobra.Command, args []string) error { return c.setPaused(cmd.Context(), args[0], "") },
	}
}

// setPaused writes why a cluster is paused; an empty reason ends the pause.
func (c *Call) setPaused(ctx context.Context, name, reason string) error {
	o, err := findAs[*v1alpha1.TalosCluster](ctx, c, name)
	if err != nil {
		return err
	}
	before := ""
	if err := c.change(ctx, o, func() error {
		before, o.Spec.ForProvider.Rollout.Paused = o.Spec.ForProvider.Rollout.Paused, reason
		return nil
	}); err != nil {
		return err
	}
	switch {
	case reason == "" && before == "":
		fmt.Fprintf(c.Out, "%s is not paused\n", called(o))
		return nil
	case reason == "":
		fmt.Fprintf(c.Out, "%s goes on. It was paused: %s\n", called(o), before)
	default:
		fmt.Fprintf(c.Out, "%s is paused: nothing begins on its machines. What has begun is finished\n", called(o))
	}
	if before != "" && reason != "" && before != reason {
		fmt.Fprintf(c.Out, "It was paused before: %s\n", before)
	}
	return c.declaredElsewhere(o, reason)
}

// declaredElsewhere says what has to be written where a cluster comes from, lest that undoes a pause or its end.
func (c *Call) declaredElsewhere(o *v1alpha1.TalosCluster, reason string) error {
	rollout, where, who := map[string]any{"rollout": map[string]string{"paused": reason}}, "spec.rollout", keeper(o)
	if of := o.GetLabels()[topology.LabelTopology]; of != "" {
		who = fmt.Sprintf("topology %q", of)
	} else {
		rollout, where = map[string]any{"forProvider": rollout}, "spec.forProvider.rollout"
	}
	switch {
	case who == "":
		return nil
	case reason == "":
		fmt.Fprintf(c.Out, "\nIt comes from %s, which may pause it again. Take paused out of %s there, too\n", who, where)
		return nil
	}
	lines, err := yaml.Marshal(map[string]any{"spec": rollout})
	if err != nil {
		return fmt.Errorf("cannot write the lines for Git: %w", err)
	}
	fmt.Fprintf(c.Out, "\nIt comes from %s, which may undo this. Write it there, too:\n\n    %s\n", who,
		strings.ReplaceAll(strings.TrimSpace(string(lines)), "\n", "\n    "))
	return nil
}

// Marks that GitOps tools put on what they apply.
const (
	labelFlux      = "kustomize.toolkit.fluxcd.io/"
	labelHelm      = "helm.toolkit.fluxcd.io/"
	annotationArgo = "argocd.argoproj.io/tracking-id"
	labelArgo      = "argocd.argoproj.io/instance"
)

// keeper is who applies an object from Git; empty if nobody is known to.
func keeper(o client.Object) string {
	l := o.GetLabels()
	for _, by := range []struct{ kind, prefix string }{{"Kustomization", labelFlux}, {"HelmRelease", labelHelm}} {
		if name := l[by.prefix+"name"]; name != "" {
			return fmt.Sprintf("Git (%s %s/%s of Flux)", by.kind, l[by.prefix+"namespace"], name)
		}
	}
	app, _, _ := strings.Cut(o.GetAnnotations()[annotationArgo], ":")
	if app = cmp.Or(app, l[labelArgo]); app != "" {
		return fmt.Sprintf("Git (application %s of Argo CD)", app)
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
