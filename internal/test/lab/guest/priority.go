package guest

import (
	"errors"
	"syscall"
)

// niceness keeps guests responsive on a busy host. A guest with less than half a core fails Talos's health checks.
const niceness = -10

// SetYielding makes a running machine use only the CPU time that the others leave, or restores its priority. A restart restores it too.
func (m *Machine) SetYielding(yields bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.qemu == nil {
		return nil
	}
	priority := niceness
	if yields {
		priority = 0
	}
	if err := syscall.Setpriority(syscall.PRIO_PGRP, m.qemu.PID(), priority); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}
