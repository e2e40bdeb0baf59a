//go:build slow && linux

package faults

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// roleVariable tells a copy of the test binary that it runs in a new network namespace, and what it does there.
const roleVariable = "ICHOR_TEST_ROLE"

// inNamespace returns a command that runs the current test again, in a new network namespace. That needs root.
func inNamespace(t *testing.T, role string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env, cmd.Stderr = append(cmd.Environ(), roleVariable+"="+role), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// isolate runs a test in a network namespace of its own.
func isolate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if os.Getenv(roleVariable) != "" {
		ip(t, "link set lo up")
		test(t)
		return
	}
	_, err := labkube.EnsureBinaries(t.Context(), os.Stderr) // It may download.
	must(t, err)
	cmd := inNamespace(t, "test")
	cmd.Stdout = t.Output()
	must(t, cmd.Run())
}

func ip(t *testing.T, commands ...string) {
	t.Helper()
	for _, c := range commands {
		run(t, "ip", strings.Fields(c)...)
	}
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if output, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v: %s", program, args, err, output)
	}
}

// start runs a server until the test ends or the result is called.
func start(t *testing.T, program string, args ...string) (stop func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	return func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
}
