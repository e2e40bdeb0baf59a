package slow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/limits"
)

// stopGrace is how long an interrupted command may take to exit.
const stopGrace = 30 * time.Second

// buildSettings returns one of the two build configurations of make test, so that the build cache is shared.
func (p Part) buildSettings() (flags, env []string) {
	if len(p.Tests) == 0 {
		return []string{"-trimpath", "-race"}, []string{"CGO_ENABLED=1"}
	}
	return []string{"-trimpath", "-tags=slow"}, []string{"CGO_ENABLED=0"}
}

func (p Part) testFlags() []string {
	if len(p.Tests) == 0 {
		return []string{"-p=2", "-skip=Crash"} // The in-memory crash sweeps are too slow with the race detector.
	}
	var patterns []string
	for _, name := range p.Tests {
		patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	// The limit on parallel tests bounds the memory of the model check.
	return []string{"-v", "-parallel=2", "-run=" + strings.Join(patterns, "|")}
}

// prepare compiles the packages of a part and runs its Prepare commands, so that neither counts toward the timeout.
func (p Part) prepare(ctx context.Context, out io.Writer) error {
	flags, env := p.buildSettings()
	if err := execute(ctx, out, env, slices.Concat([]string{"go", "list", "-test", "-export", "-f={{\"\"}}"}, flags, p.Packages)); err != nil {
		return fmt.Errorf("cannot compile the tests: %w", err)
	}
	for _, command := range p.Prepare {
		if err := execute(ctx, out, nil, command); err != nil {
			return fmt.Errorf("cannot run %s: %w", strings.Join(command, " "), err)
		}
	}
	return nil
}

// test runs the tests of a part. A named test that is skipped or does not exist counts as a failure.
func (p Part) test(ctx context.Context, out io.Writer, timeout time.Duration) error {
	ctx, stop := limits.Watch(ctx, timeout+stopGrace) // The timeout of go test expires first, and prints the goroutines.
	defer stop()
	flags, env := p.buildSettings()
	command := slices.Concat([]string{"go", "test", "-count=1", "-vet=off", "-timeout=" + timeout.String()}, flags, p.testFlags(), p.Packages)
	var log bytes.Buffer
	if err := execute(ctx, io.MultiWriter(out, &log), env, command); err != nil {
		return err
	}
	for _, name := range p.Tests {
		if !strings.Contains(log.String(), "--- PASS: "+name+" (") {
			return fmt.Errorf("the test %s did not run", name)
		}
	}
	return nil
}

// execute runs a command in its own process group and temporary directory, and removes both afterwards.
func execute(ctx context.Context, out io.Writer, env, command []string) (err error) {
	tmp, remove, err := limits.TempDir("ichor-slow-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + tmp})
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = stopGrace
	if err := cmd.Start(); err != nil {
		return err
	}
	err = cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // The group is usually empty by now.
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
