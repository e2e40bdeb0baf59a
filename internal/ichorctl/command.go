package ichorctl

import "github.com/spf13/cobra"

// NewCommand returns the command tree for generating documentation. Use Main to run a command.
func NewCommand(name string) *cobra.Command { return (&Call{Name: name}).newRootCommand() }
