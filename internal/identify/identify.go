// Package identify converts between API objects and the identities that the rules in decide compare. It must never compare them itself.
package identify

import (
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/approval"
)

// Of returns the fields of a machine that an approval covers.
func Of(p v1alpha1.TalosMachineParameters) approval.Identity {
	return approval.Identity{
		Address: p.Address, MaintenanceAddress: p.MaintenanceAddress, UUID: p.UUID, HardwareAddress: p.HardwareAddress,
		MaintenanceFingerprint: p.MaintenanceFingerprint,
	}
}

// Set is the reverse of Of.
func Set(p *v1alpha1.TalosMachineParameters, id approval.Identity) {
	p.Address, p.MaintenanceAddress, p.UUID, p.HardwareAddress = id.Address, id.MaintenanceAddress, id.UUID, id.HardwareAddress
	p.MaintenanceFingerprint = id.MaintenanceFingerprint
}
