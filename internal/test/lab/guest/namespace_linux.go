package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

const (
	// stopGrace is how long the isolated process may take to clean up after an interrupt.
	stopGrace = 2 * time.Minute
)

// RunIsolated runs a command in a new network namespace and with a raised priority, and waits for it. The kernel removes the
// namespace when its last process exits.
func RunIsolated(ctx context.Context, command ...string) error {
	cmd := exec.CommandContext(ctx, "nice", append([]string{"-n", strconv.Itoa(niceness)}, command...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setsid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopGrace
	// The kernel sends Pdeathsig when the starting thread ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("cannot create a network namespace: %w", err)
	}
	// With automatic scheduler groups, niceness counts only within a session. Other kernels do not have this file.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", cmd.Process.Pid), []byte(strconv.Itoa(niceness)), 0)
	return cmd.Wait()
}
