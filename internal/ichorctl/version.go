package ichorctl

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/version"
)

func (c *Call) newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the client version",
		Long:    "Print the version of this program. The command does not contact the management cluster.",
		Example: fmt.Sprintf("  %s version", c.Name),
		Args:    cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		Run: func(*cobra.Command, []string) { fmt.Fprintf(c.Out, "%s version %s\n", c.Name, version.Version) },
	}
}
