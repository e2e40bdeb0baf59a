package fakecluster

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

var schematicInImage = regexp.MustCompile(`installer(?:-secureboot)?/([0-9a-f]{64}):`)

func (m *Machine) image() talos.Image {
	i := m.Booted
	i.Schematic, i.SystemdBoot = m.Schematic, !m.GRUB
	return i
}

// bootImage gives the machine the schematic of the installed image.
func (m *Machine) bootImage() {
	if !m.isInstalled {
		return
	}
	m.Schematic = ""
	if found := schematicInImage.FindStringSubmatch(m.Image); found != nil {
		m.Schematic = found[1]
	}
}

// joinTaints returns the provider's own taint if the configuration has it. Other taints are not simulated.
func (m *Machine) joinTaints() []corev1.Taint {
	if !bytes.Contains(m.Active, []byte(v1alpha1.TaintOutdatedImage)) {
		return nil
	}
	return []corev1.Taint{{Key: v1alpha1.TaintOutdatedImage, Effect: corev1.TaintEffectNoSchedule}}
}

// DefaultBootEntry returns a name that changes with each installation, or an empty string with GRUB.
func (a API) DefaultBootEntry(context.Context) (entry string, err error) {
	m := a.m
	m.cluster.Lock()
	defer m.cluster.Unlock()
	switch {
	case m.GRUB:
	case m.Next != "":
		entry = "Talos-" + m.Next + "~1.efi"
	default:
		entry = "Talos-" + m.Talos + ".efi"
	}
	return entry, a.reach("DefaultBootEntry")
}

// ErrNoBootLoader is an installer error after the partitioning. Talos then reports an installation, and continues to boot.
var ErrNoBootLoader = errors.New("cannot install the boot loader")

// advanceInstaller runs the installer once, or ends the boot from the medium. Without a system disk, a reboot loses the configuration.
func (m *Machine) advanceInstaller() {
	switch {
	case m.Stage == Booting && m.SystemDisk != "":
		m.Stage = Rebooting
	case m.Stage == Booting:
		if m.installError = m.Installer(m.Parsed()); m.installError == nil {
			image := m.Parsed().InstallImage
			m.SystemDisk, m.Next = systemDisk, image[strings.LastIndex(image, ":")+1:]
		}
		if errors.Is(m.installError, ErrNoBootLoader) {
			m.SystemDisk, m.runsMedium, m.failedBoot = systemDisk, false, m.bootID()
		}
	case m.SystemDisk == "" && m.RebootMode != talos.Forced: // An orderly reboot waits for volumes that do not exist.
	case m.SystemDisk == "":
		m.runsMedium, m.Stage, m.Active, m.Persistent, m.Boots = false, Maintenance, nil, nil, m.Boots+1
	default:
		m.runsMedium = false
		m.boot()
	}
}
