// Package limits bounds the time, memory and disk space of long test runs. It must never import more than the standard library, so that
// make slow-status compiles quickly.
package limits

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A run stops below these amounts, so that it ends before the kernel kills an arbitrary process or a write fails.
const (
	minMemory = 512 << 20
	minDisk   = 1 << 30
)

// Watch returns a context that ends after the timeout, or when memory or disk space runs short. context.Cause returns the reason. A timeout
// of 0 means no timeout.
func Watch(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return watch(ctx, timeout, func() error {
		return errors.Join(checkMemory(os.DirFS("/")), checkDisk(os.TempDir(), minDisk), checkDisk(".", minDisk))
	})
}

func watch(ctx context.Context, timeout time.Duration, check func() error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		var expired <-chan time.Time
		if timeout > 0 {
			expired = time.After(timeout)
		}
		for ticks := time.Tick(time.Second); ctx.Err() == nil; {
			if err := check(); err != nil {
				cancel(err)
			}
			select {
			case <-expired:
				cancel(fmt.Errorf("timed out after %s", timeout))
			case <-ticks:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

func checkDisk(dir string, minimum uint64) error {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return fmt.Errorf("cannot read the free disk space of %s: %w", dir, err)
	}
	if free := s.Bavail * uint64(s.Bsize); free < minimum {
		return fmt.Errorf("only %d MiB of disk space are free in %s; free some space, or set TMPDIR to a larger disk", free>>20, dir)
	}
	return nil
}

// checkMemory reads the memory of the machine and the limits of each enclosing cgroup v2. Other systems than Linux report neither.
func checkMemory(root fs.FS) error {
	available := int64(math.MaxInt64)
	if kib, ok := readNumber(root, "proc/meminfo", "MemAvailable:"); ok {
		available = kib << 10
	}
	const cgroups = "sys/fs/cgroup"
	own := readValue(root, "proc/self/cgroup", "0::")
	for dir := path.Join(cgroups, own); strings.HasPrefix(dir, cgroups); dir = path.Dir(dir) {
		if limit, ok := readNumber(root, dir+"/memory.max", ""); ok {
			used, _ := readNumber(root, dir+"/memory.current", "")
			inactive, _ := readNumber(root, dir+"/memory.stat", "inactive_file ")
			active, _ := readNumber(root, dir+"/memory.stat", "active_file ")
			available = min(available, limit-used+inactive+active) // The kernel can reclaim the page cache.
		}
	}
	if available < minMemory {
		return fmt.Errorf("only %d MiB of memory are available; stop other programs and try again", available>>20)
	}
	return nil
}

// readValue returns the rest of the first line that starts with a prefix.
func readValue(root fs.FS, file, prefix string) string {
	text, _ := fs.ReadFile(root, file) // A missing file has no value.
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, prefix); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func readNumber(root fs.FS, file, prefix string) (int64, bool) {
	n, err := strconv.ParseInt(strings.TrimSuffix(readValue(root, file, prefix), " kB"), 10, 64)
	return n, err == nil
}
