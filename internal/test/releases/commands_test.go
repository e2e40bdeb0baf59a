package releases

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

var (
	flagLine   = regexp.MustCompile(`(?m)^ +(?:(-\w), )?--(?:\[no-\])?([\w-]+)`)
	variable   = regexp.MustCompile(`\(\$(\w+)\)`)
	subcommand = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
	makeTarget = regexp.MustCompile(`(?m)^\.PHONY: (.+)$`)
)

// checkCommands compares the subcommands, flags and environment variables in the help of each program.
func checkCommands(t *testing.T, r release, old string) {
	for _, name := range r.commands {
		checkKept(t, describeProgram(t, old, name), describeProgram(t, kit.Path(), name))
	}
}

func describeProgram(t *testing.T, dir, name string) []string {
	t.Helper()
	program := filepath.Join(t.TempDir(), name)
	run(t, dir, "go", "build", "-ldflags=-s -w", "-o", program, "./cmd/"+name)
	return describeCommand(t, program)
}

// describeCommand returns one line for a command, for each of its flags and variables, and the same for its subcommands.
func describeCommand(t *testing.T, program string, args ...string) []string {
	t.Helper()
	command := strings.Join(append([]string{filepath.Base(program)}, args...), " ")
	help := run(t, "", program, append(args, "--help")...)
	lines := []string{command}
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		lines = append(lines, command+" --"+m[2])
		if m[1] != "" {
			lines = append(lines, command+" "+m[1]+" for --"+m[2])
		}
	}
	if len(lines) == 1 {
		t.Fatalf("the help of %s lists no flags:\n%s", command, help)
	}
	for _, m := range variable.FindAllStringSubmatch(help, -1) {
		lines = append(lines, command+" $"+m[1])
	}
	if !strings.Contains(help, " [command]") {
		return lines
	}
	names := subcommand.FindAllStringSubmatch(run(t, "", program, append(append([]string{"__complete"}, args...), "")...), -1)
	if len(names) == 0 {
		t.Fatalf("cannot list the subcommands of %s", command)
	}
	for _, m := range names {
		if m[1] != "help" {
			lines = append(lines, describeCommand(t, program, append(args, m[1])...)...)
		}
	}
	return lines
}

func makeTargets(t *testing.T, dir string) []string {
	t.Helper()
	var names []string
	for _, m := range makeTarget.FindAllSubmatch(readFile(t, dir, "Makefile"), -1) {
		names = append(names, strings.Fields(string(m[1]))...)
	}
	return names
}
