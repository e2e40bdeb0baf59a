package limits

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
)

// cleanupScript removes the directory in its argument when its standard input closes. It retries, because processes that are killed with
// the lab may briefly keep writing to the directory.
const cleanupScript = `cat >/dev/null
for try in 1 2 3 4 5 6 7 8 9 10; do
  rm -rf -- "$0" 2>/dev/null && exit
  sleep 1
done`

// TempDir creates a temporary directory, and starts a process that removes it when this process exits, even on SIGKILL. The returned
// function removes the directory immediately and waits for the cleanup process to exit.
func TempDir(prefix string) (dir string, remove func() error, err error) {
	if dir, err = os.MkdirTemp("", prefix); err != nil {
		return "", nil, fmt.Errorf("cannot create a directory: %w", err)
	}
	cmd := exec.Command("/bin/sh", "-c", cleanupScript, dir) //nolint:noctx // It has to outlive this process.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}     // A Ctrl-C in the terminal must not reach it.
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("cannot start the cleanup process: %w", err), os.Remove(dir))
	}
	return dir, func() error {
		err := errors.Join(input.Close(), cmd.Wait())
		if _, there := os.Stat(dir); errors.Is(there, fs.ErrNotExist) {
			return nil
		}
		return errors.Join(err, os.RemoveAll(dir))
	}, nil
}
