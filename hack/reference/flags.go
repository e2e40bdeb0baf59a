package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// flagLine matches one flag in the help output of kingpin. The groups are the flag, its description and its environment variable.
// The description of a long flag starts on the next line.
var flagLine = regexp.MustCompile(`(?m)^ +((?:-\w, )?--\S+(?: \.\.\.)?)\s+(.*?)(?: \(\$(\w+)\))? *$`)

// writeProviderFlags documents the flags of the provider and the function, based on their help output.
func writeProviderFlags(w io.Writer) error {
	fmt.Fprint(w, "# Provider and function flags\n\nSet a flag or its environment variable in a DeploymentRuntimeConfig, such as "+
		"[runtimeconfig.yaml](../../examples/install/runtimeconfig.yaml). A value after `=` is the default, unless it is an upper-case "+
		"placeholder.\n")
	for _, name := range []string{"provider", "function-ichor-topology"} {
		cmd := exec.CommandContext(context.Background(), "go", "run", "-trimpath", "./cmd/"+name, "--help")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "COLUMNS=2000") // One line per flag.
		help, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("cannot run %s --help: %w\n%s", name, err, help)
		}
		flags := flagLine.FindAllStringSubmatch(string(help), -1)
		if len(flags) == 0 {
			return fmt.Errorf("cannot find any flag in the help output of %s", name)
		}
		fmt.Fprintf(w, "\n## %s\n\n| Flag | Environment variable | Description |\n|---|---|---|\n", name)
		for _, f := range flags {
			if strings.HasSuffix(f[3], "_HELP") || strings.HasSuffix(f[3], "_VERSION") {
				continue // These flags are not settings.
			}
			if f[3] != "" {
				f[3] = "`" + f[3] + "`"
			}
			fmt.Fprintf(w, "| `%s` | %s | %s |\n", f[1], f[3], tableCell(f[2]))
		}
	}
	return nil
}
