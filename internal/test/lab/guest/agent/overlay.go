//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// failedMarker is on the EFI partition, which the Talos installer mounts while it runs an overlay installer.
const failedMarker = "/boot/EFI/overlay-failed"

// installOverlay is an overlay installer that fails the first time on each disk. Talos runs it after it has changed the default boot entry.
func installOverlay(args []string) error {
	if slices.Contains(args, "get-options") {
		_, err := fmt.Println("{}")
		return err
	}
	if _, err := os.Stat(failedMarker); err == nil {
		return nil
	}
	return errors.Join(errors.New("the first installation fails"), writeDurably(failedMarker, ""))
}
