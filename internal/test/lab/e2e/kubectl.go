package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// kubectl runs kubectl on the management cluster, shows it, and returns what it prints, errors included.
func (e *E2E) kubectl(ctx context.Context, args ...string) (string, error) {
	return e.pipe(ctx, "", args...)
}

// apply a manifest.
func (e *E2E) apply(ctx context.Context, manifest string) error {
	_, err := e.pipe(ctx, manifest, "apply", "-f", "-")
	return err
}

func (e *E2E) pipe(ctx context.Context, stdin string, args ...string) (string, error) {
	return e.run(ctx, e.lab.Root(), stdin, e.lab.Kubectl, args...)
}

// run runs a program in dir with the kubeconfig of the management cluster. It prints the command and its output, and returns the output.
func (e *E2E) run(ctx context.Context, dir, stdin, program string, args ...string) (string, error) {
	name := filepath.Base(program)
	e.sayf("      $ %s %s\n", name, strings.Join(args, " "))
	cmd := e.command(ctx, dir, program, args...)
	cmd.Stdin = strings.NewReader(stdin)
	text, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(text)) {
		e.sayf("        %s\n", strings.TrimRight(line, "\n"))
	}
	if err != nil {
		return string(text), fmt.Errorf("cannot run %s %s: %w: %s", name, args[0], err, strings.TrimSpace(string(text)))
	}
	return string(text), nil
}

// command returns a command with the environment of the user.
func (e *E2E) command(ctx context.Context, dir, program string, args ...string) *exec.Cmd {
	cmd := newCommand(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "KUBECONFIG="+e.lab.Kubeconfig, "PATH="+e.userPath()+string(filepath.ListSeparator)+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, e.env...)
	return cmd
}

// shell runs a script in the user's working directory.
func (e *E2E) shell(ctx context.Context, script string) (string, error) {
	return e.run(ctx, e.workDir(), "", "bash", "-euo", "pipefail", "-c", script)
}

// fails requires that a script fails with these words.
func (e *E2E) fails(ctx context.Context, script string, words ...string) error {
	output, err := e.shell(ctx, script)
	if err == nil {
		return fmt.Errorf("the command has succeeded: %s", script)
	}
	return probe.ContainsAll(output, words...)
}

// interruptGrace is how long an interrupted command may take to exit.
const interruptGrace = 15 * time.Second

// newCommand returns a command whose process group is interrupted when ctx ends. Builds can then stop their compilers and remove their
// temporary files. make does not forward the signal to its children.
func newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = interruptGrace
	return cmd
}

// refused runs kubectl and wants it to be refused with every one of these words.
func (e *E2E) refused(ctx context.Context, words []string, args ...string) error {
	text, err := e.kubectl(ctx, args...)
	if err == nil {
		return fmt.Errorf("kubectl %s was not refused", strings.Join(args, " "))
	}
	return probe.ContainsAll(text, words...)
}

func (e *E2E) kubectlAll(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		if _, err := e.kubectl(ctx, strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}
