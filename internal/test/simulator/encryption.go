package simulator

import (
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// openState starts a boot. It fails if the keys in META do not open STATE.
func (s *diskSet) openState() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.volumes.Boot()
}

// openVolumes opens or creates the volumes of the active configuration. Only the failure of a system volume is an error.
func (s *diskSet) openVolumes(cfg config.Config, uuid string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.volumes.UUID = uuid
	if err := s.volumes.Activate(cfg); !s.volumes.IsBootable() {
		return err
	}
	return nil
}

// volumeStatuses returns the volumes that Talos has attempted to open in this boot.
func (s *diskSet) volumeStatuses() map[string]block.VolumeStatusSpec {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.volumes.Statuses(s.systemDisk)
}

// followVolumes applies a configuration that becomes active after the boot has opened the volumes.
func (s *system) followVolumes(cfg config.Provider) {
	s.mu.Lock()
	isMounted := s.ephemeral
	s.mu.Unlock()
	if isMounted && cfg != nil && cfg.CompleteForBoot() {
		_ = s.m.disks.openVolumes(cfg, s.m.UUID()) // The system volumes are open.
	}
}
