package guest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"

	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// CheckHost reports why this machine cannot run guests.
func CheckHost() error {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		return errors.New("the Talos lab needs Linux on amd64")
	}
	if os.Geteuid() != 0 {
		return errors.New("the Talos lab needs root to create a private network namespace with a bridge and TAP devices for its QEMU guests")
	}
	return nil
}

// A Namespace is the private network namespace of this process. Guests can only be started through it.
type Namespace struct {
	artifacts *talosimage.Artifacts
}

// ClaimNamespace verifies that the process is in a new network namespace, as RunIsolated provides, and enables loopback.
func ClaimNamespace(ctx context.Context, artifacts *talosimage.Artifacts) (*Namespace, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	if err := checkAllDown(interfaces); err != nil {
		return nil, err
	}
	if err := artifacts.Debian.Run(ctx, "usr/bin/ip", "link", "set", "lo", "up"); err != nil {
		return nil, err
	}
	return &Namespace{artifacts: artifacts}, nil
}

func checkAllDown(interfaces []net.Interface) error {
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			return fmt.Errorf("cannot start guests outside a new network namespace: interface %s is up", i.Name)
		}
	}
	return nil
}
