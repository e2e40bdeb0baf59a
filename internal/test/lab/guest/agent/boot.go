//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const timeSlice = 30 * time.Millisecond

// boot loads the kernel modules of the initramfs and replaces this process with Talos's init.
func boot() error {
	files, err := filepath.Glob("/modules/*.ko")
	if err != nil {
		return err
	}
	for _, file := range files {
		module, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var parameters string
		if strings.HasSuffix(file, "-nf_conntrack.ko") {
			// In a real cluster, the rules of kube-proxy enable connection tracking. A new firewall keeps only tracked connections.
			parameters = "enable_hooks=1"
		}
		if err := unix.InitModule(module, parameters); err != nil {
			return fmt.Errorf("cannot load %s: %w", file, err)
		}
	}
	// QEMU flushes its address and jump caches at each switch between processes. All processes inherit this policy, which reduces the
	// number of switches.
	runtime.LockOSThread()
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Runtime: uint64(timeSlice)}, 0); err != nil {
		return fmt.Errorf("cannot set the scheduling policy: %w", err)
	}
	return syscall.Exec("/talos-init", []string{"/init"}, os.Environ())
}
