//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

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
	return syscall.Exec("/talos-init", []string{"/init"}, os.Environ())
}
