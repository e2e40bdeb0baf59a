//go:build linux

// Command agent adapts a guest to the lab. Its file name selects its role: the kernel module
// loader in the initramfs, the pause container, an overlay installer, or the stand-in for a control plane program. With a path and a
// text as arguments, the pause container writes that file and exits.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	if err := run(filepath.Base(os.Args[0])); err != nil {
		log.Fatal(err)
	}
}

func run(role string) error {
	if role == "init" {
		return boot()
	}
	if role == "default" {
		return installOverlay(os.Args[1:])
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if role == "pause" && len(os.Args) == 3 {
		return writeDurably(os.Args[1], os.Args[2])
	}
	if role == "pause" {
		<-ctx.Done()
		return nil
	}
	return standIn(ctx, role, os.Args[1:])
}

func writeDurably(path, content string) error {
	err := os.WriteFile(path, []byte(content), 0o600)
	syscall.Sync()
	return err
}
