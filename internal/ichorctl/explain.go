package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

func (c *Call) newExplainCommand() *cobra.Command {
	output := ""
	cmd := &cobra.Command{
		Use:   "explain <cluster|machine|operation>",
		Short: "Show why a resource is blocked",
		Long: "Show why a cluster, topology, machine or operation is blocked.\n\n" +
			"For a cluster or a topology, the output has its state and each cause. For a machine or an operation, it has the chain of objects\n" +
			"that block it, such as the holder of the cluster lock or a PodDisruptionBudget. The exit code is 0 even if work is blocked.\n\n" +
			"If a topology uses a TalosMachineClass, the chain includes its VMs. You can also name a machine that has only a VM, such as\n" +
			"prod-workers-3, or a cluster that is waiting for its endpoint.",
		Example: fmt.Sprintf("  %[1]s explain prod-cp-3\n  %[1]s explain operation/reboot-workers", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeQualifiedNames(cluster, machine, operation),
		RunE: func(cmd *cobra.Command, args []string) error {
			chain, missing, err := c.explain(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.print(output, chain, func() string { return c.newPrinter().chain(chain, missing) })
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
}

// explain returns the dependency chain of an object, and the resources that could not be read.
func (c *Call) explain(ctx context.Context, text string) (chain []view.Link, unread []string, err error) {
	o, findErr := c.find(ctx, text, machine, cluster, operation)
	missing := &missingError{}
	var object, ns string
	switch {
	case findErr == nil:
		object, ns = view.Summarize(o, c.Clock.Now()).Object, o.GetNamespace()
	case errors.As(findErr, &missing):
		ns = missing.namespace
	default:
		return nil, nil, findErr
	}
	objects, err := view.Read(ctx, c.kube, ns)
	if err != nil {
		return nil, nil, err
	}
	if object == "" {
		if object, _ = missing.findPending(objects.Topologies); object == "" {
			return nil, nil, findErr
		}
	}
	return view.Explain(objects, ns, object, c.Clock.Now()), objects.Missing, nil
}

// chain formats a dependency chain. Each object is indented below the object that it blocks.
func (p *printer) chain(all []view.Link, missing []string) string {
	for _, m := range missing {
		p.wrap("", p.colorize(yellow, m))
	}
	for _, l := range all {
		indent := strings.Repeat("   ", l.Level)
		if l.Object != "" {
			branch := ""
			if l.Level > 0 {
				branch = strings.Repeat("   ", l.Level-1) + "└─ "
			}
			p.linef("%s%s  %s  %s", branch, p.colorize(bold, shortName(cmp.Or(l.Owner, l.Object))), l.Reason, p.colorize(faint, p.age(l.Since)))
		}
		p.wrap(indent+"  ", l.Message)
	}
	return p.String()
}
