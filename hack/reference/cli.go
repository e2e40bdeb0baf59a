package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl"
)

// writeCLI documents every ichorctl command. It fails if a command has no example.
func writeCLI(w io.Writer) error {
	root := ichorctl.NewCommand("ichorctl")
	fmt.Fprintf(w, "# ichorctl reference\n\n%s\n\n", helpText(root))
	fmt.Fprint(w, "Every command accepts `--all-namespaces` and the connection flags of kubectl, such as `--kubeconfig`, `--context` "+
		"and `--namespace`.\n\n| Command | Purpose |\n|---|---|\n")
	commands := subcommands(root)
	for _, c := range commands {
		fmt.Fprintf(w, "| [`%s`](#%s) | %s |\n", c.CommandPath(), strings.ReplaceAll(c.CommandPath(), " ", "-"), tableCell(c.Short))
	}
	for _, c := range commands {
		if c.Example == "" {
			return fmt.Errorf("%s has no example", c.CommandPath())
		}
		fmt.Fprintf(w, "\n## %s\n\n%s\n\n```text\n%s\n\nExamples:\n%s\n", c.CommandPath(), helpText(c), c.UseLine(), c.Example)
		if c.HasAvailableLocalFlags() {
			fmt.Fprintf(w, "\nFlags:\n%s", c.LocalFlags().FlagUsagesWrapped(120))
		}
		fmt.Fprint(w, "```\n")
	}
	return nil
}

func helpText(c *cobra.Command) string {
	return strings.ReplaceAll(cmp.Or(c.Long, c.Short+"."), "<", "&lt;")
}

// subcommands returns all visible commands below parent, depth first.
func subcommands(parent *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	for _, c := range parent.Commands() {
		if !c.Hidden {
			all = append(append(all, c), subcommands(c)...)
		}
	}
	return all
}
