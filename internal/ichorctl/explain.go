package ichorctl

import (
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
		Long: "Show why a cluster, machine or operation is blocked.\n\n" +
			"The output starts with the status of the resource, followed by the chain of objects that block it, such as the holder of the\n" +
			"cluster lock or a PodDisruptionBudget. The exit code is 0 even if the resource is blocked.",
		Example: fmt.Sprintf("  %[1]s explain cp-3\n  %[1]s explain operation/reboot-workers", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeQualifiedNames(cluster, machine, operation),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := c.find(cmd.Context(), args[0], machine, cluster, operation)
			if err != nil {
				return err
			}
			objects, err := view.Read(cmd.Context(), c.kube, o.GetNamespace())
			if err != nil {
				return err
			}
			chain := view.Explain(objects, o.GetNamespace(), view.Summarize(o).Object)
			return c.print(output, chain, func() string { return c.newPrinter().chain(chain, objects.Missing) })
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	return cmd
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
			p.linef("%s%s  %s  %s", branch, p.colorize(bold, shortName(l.Object)), l.Reason, p.colorize(faint, p.age(l.Since)))
		}
		p.wrap(indent+"  ", l.Message)
	}
	return p.String()
}
