package spec

import "github.com/maesh/provider-ichor/apis/v1alpha1"

// An Identity holds the fields that determine which machine receives a configuration. A change to any of them requires a new approval.
type Identity struct {
	Address, MaintenanceAddress, UUID, HardwareAddress, MaintenanceFingerprint string
}

// IdentityOf returns the identity fields of a machine.
func IdentityOf(p v1alpha1.TalosMachineParameters) Identity {
	return Identity{
		Address: p.Address, MaintenanceAddress: p.MaintenanceAddress, UUID: p.UUID, HardwareAddress: p.HardwareAddress,
		MaintenanceFingerprint: p.MaintenanceFingerprint,
	}
}
