package drift

import (
	"bytes"
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// compareDisk compares the configuration on disk with the desired one, and detects a try that is still open.
func (c *comparison) compareDisk(context.Context) error {
	config := &c.result.Config
	disk, known := c.actual.OnDisk()
	switch {
	case !known:
		config.Persistent = facts.Of(false)
		config.AwaitsRevert = config.Last.IsOpen() && config.Change != "" && c.mayStillRevert()
		return nil
	case bytes.Equal(c.actual.Active, disk):
		config.Persistent = config.Active
		return nil
	}
	persistent, err := machineconfig.Compare(c.result.Desired, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the configuration on disk: %w", err)
	}
	config.Persistent = facts.Of(persistent.Equal)
	if !c.record.Tried || !config.Last.IsOpen() {
		return nil
	}
	running, err := machineconfig.Compare(c.actual.Active, disk)
	if err != nil {
		return fmt.Errorf("cannot compare the running configuration to the one on disk: %w", err)
	}
	if config.Tentative = !running.Equal; config.Tentative {
		c.result.Previous = disk
	}
	return nil
}

// mayStillRevert reports whether the timeout of a recorded try may not have expired yet. The record is written before the call, so the
// timer of Talos expires later than the record suggests.
func (c *comparison) mayStillRevert() bool {
	return c.record.Tried && c.Clock.Since(c.record.At.Time) < c.TryFor+c.TryFor/5
}
