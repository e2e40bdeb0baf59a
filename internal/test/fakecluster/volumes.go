package fakecluster

import (
	"bytes"
	"maps"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakevolumes"
)

// systemDisk is the device on which Talos is installed.
const systemDisk = "/dev/sda"

// FormatVolumes creates the volumes of the active configuration, and makes the machine model them from now on.
func (m *Machine) FormatVolumes() {
	m.Storage = &fakevolumes.Disks{UUID: "7b1e5c92-3fa4-4d68-9c07-e2a6d1f3b845"}
	m.followVolumes()
}

// followVolumes applies the active configuration to the volumes.
func (m *Machine) followVolumes() {
	if m.Storage == nil || m.Active == nil || bytes.Equal(m.Active, m.opened) {
		return
	}
	m.opened = m.Active
	cfg, err := configloader.NewFromBytes(m.Active)
	if err == nil {
		err = m.Storage.Activate(cfg)
	}
	if err != nil && !m.VolumesMayFail {
		m.cluster.Violatedf("I20: %s: %v", m.Name, err)
	}
}

// reopenVolumes starts a boot, before the configuration is loaded.
func (m *Machine) reopenVolumes() {
	if m.Storage == nil {
		return
	}
	m.followVolumes()
	m.opened = nil
	if err := m.Storage.Boot(); err != nil {
		m.cluster.Violatedf("I20: %s: %v", m.Name, err)
	}
}

// wipeVolumes wipes the volumes of a reset. Like Talos, it rejects the whole request for a label without a device.
func (m *Machine) wipeVolumes(labels []string) (rejected string) {
	if m.Storage == nil {
		return ""
	}
	all := m.volumes()
	for _, label := range labels {
		if !slices.ContainsFunc(all, func(v talos.Volume) bool { return v.Name == label && v.Disk != "" }) {
			return label
		}
	}
	for _, label := range labels {
		m.Storage.Wipe(label)
	}
	return ""
}

func (m *Machine) volumes() []talos.Volume {
	if m.Storage == nil {
		return nil
	}
	m.followVolumes()
	all, statuses := []talos.Volume{{Name: "META", Disk: systemDisk}}, m.Storage.Statuses(systemDisk)
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		v := talos.NewVolume(name, statuses[name])
		v.Closed = v.Closed || name == m.ClosedVolume
		all = append(all, v)
	}
	return all
}
