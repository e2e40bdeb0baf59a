package v1alpha1

import (
	"cmp"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
)

// QualifyUUID returns the qualified UUID <uuid>+<hardware address> in lowercase. It identifies a machine whose SMBIOS UUID is not unique.
// If either argument is empty, the result is uuid.
func QualifyUUID(uuid, hardwareAddress string) string {
	if uuid != "" && hardwareAddress != "" {
		uuid += "+" + hardwareAddress
	}
	return strings.ToLower(uuid)
}

// PlainUUID returns the lowercase SMBIOS UUID in a UUID that may be qualified.
func PlainUUID(uuid string) string {
	plain, _, _ := strings.Cut(uuid, "+")
	return strings.ToLower(plain)
}

// IsPlaceholderUUID reports whether an SMBIOS UUID is a firmware default that many machines share.
func IsPlaceholderUUID(uuid string) bool {
	return slices.Contains([]string{
		"00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff",
		"03000200-0400-0500-0006-000700080009", "00020003-0004-0005-0006-000700080009",
	}, strings.ToLower(uuid))
}

// PinnedUUID returns the lowercase SMBIOS UUID that the machine must report before the provider acts on it. This is the UUID in the spec,
// or else the external name. The provider sets the external name before it sends the first configuration, and a user sets it to import a
// machine. The result is empty if neither is set.
//
// The UUID is qualified if the machine had a pinned hardware address when it got its external name. A later pin does not change the
// result, because annotations and records refer to the machine by this value.
func (m *TalosMachine) PinnedUUID() string {
	name, uuid := meta.GetExternalName(m), m.Spec.ForProvider.UUID
	switch _, qualifier, _ := strings.Cut(name, "+"); {
	case uuid == "":
		return strings.ToLower(name)
	case name == "":
		return QualifyUUID(uuid, m.PinnedHardwareAddress())
	default:
		return QualifyUUID(uuid, qualifier)
	}
}

// ClaimedUUID returns the pinned SMBIOS UUID, or else the last observed one, in lowercase. Two objects with the same value refer to the
// same machine or to indistinguishable machines.
func (m *TalosMachine) ClaimedUUID() string {
	return cmp.Or(m.PinnedUUID(), QualifyUUID(m.Status.AtProvider.UUID, m.PinnedHardwareAddress()))
}

// PinnedHardwareAddress returns the lowercase MAC address that the machine must have in addition to its UUID, or an empty string.
func (m *TalosMachine) PinnedHardwareAddress() string {
	_, qualifier, _ := strings.Cut(meta.GetExternalName(m), "+")
	return strings.ToLower(cmp.Or(m.Spec.ForProvider.HardwareAddress, m.GetAnnotations()[AnnotationHardwareAddress], qualifier))
}

// Address returns the address at which the provider reaches the machine. Its configuration always has the address in the spec.
func (m *TalosMachine) Address() string {
	if moved := m.Status.AtProvider.Moved; moved != nil && moved.From == m.Spec.ForProvider.Address {
		return moved.To
	}
	return m.Spec.ForProvider.Address
}

// MaintenanceAddress returns the address of the machine in maintenance mode.
func (m *TalosMachine) MaintenanceAddress() string {
	return cmp.Or(m.Spec.ForProvider.MaintenanceAddress, m.Address())
}
