//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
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
		if err := unix.InitModule(module, ""); err != nil {
			return fmt.Errorf("cannot load %s: %w", file, err)
		}
	}
	return syscall.Exec("/talos-init", []string{"/init"}, os.Environ())
}
