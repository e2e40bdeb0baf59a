package limits

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

func TestTempDirIsRemovedAfterKill(t *testing.T) {
	const child = "ICHOR_TEST_CHILD"
	if os.Getenv(child) != "" {
		dir, _, err := TempDir("lab-")
		if err == nil && os.WriteFile(filepath.Join(dir, "key"), nil, 0o600) == nil {
			fmt.Print(dir)
		}
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	tmp := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run="+t.Name())
	cmd.Env = append(os.Environ(), child+"=1", "TMPDIR="+tmp)
	dir, err := cmd.Output()
	if err == nil || !strings.HasPrefix(string(dir), tmp) {
		t.Fatalf("the child printed %q, and returned %v", dir, err)
	}
	err = wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		left, err := os.ReadDir(tmp)
		return len(left) == 0, err
	})
	if err != nil {
		t.Errorf("the directory remains: %v", err)
	}
}
