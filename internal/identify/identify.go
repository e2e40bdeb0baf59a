// Package identify converts between API objects and the identities that the rules in decide compare. It must never compare them itself.
package identify

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/approval"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/talos/address"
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

// At returns the address of a claim.
func At(site v1alpha1.SiteName, at string) string {
	return identity.At(string(site), address.Normalize(at))
}

// Claim returns the claim of a TalosMachine.
func Claim(m *v1alpha1.TalosMachine) identity.Claim {
	p, uuid := m.Spec.ForProvider, m.ClaimedUUID()
	removal, err := m.RemovalRecord()
	return identity.Claim{
		Namespace: m.GetNamespace(), Name: m.GetName(), Address: At(p.Site, m.Address()), UUID: v1alpha1.PlainUUID(uuid), Qualified: uuid,
		Confirmed: [2]string{p.UUID, m.Status.AtProvider.UUID}, Pin: m.PinnedHardwareAddress(), Observed: m.Status.AtProvider.HardwareAddresses,
		HasMoved: m.Address() != p.Address, IsApproved: p.Approved, IsRemoved: err == nil && removal != nil && removal.Completed,
		IsEstablished: p.Approved && meta.GetExternalName(m) != "" && m.GetAnnotations()[v1alpha1.AnnotationJoined] != "",
	}
}

// Index returns the claims of several TalosMachines.
func Index(machines ...v1alpha1.TalosMachine) identity.Index {
	x := identity.Index{}
	for i := range machines {
		x.Add(new(Claim(&machines[i])))
	}
	return x
}

// Pins returns what a TalosMachine has pinned and recorded.
func Pins(m *v1alpha1.TalosMachine) identity.Pins {
	p := m.Spec.ForProvider
	return identity.Pins{
		Address:               m.Address(),
		HasMaintenanceAddress: p.MaintenanceAddress != "",
		UUID:                  v1alpha1.PlainUUID(m.PinnedUUID()),
		Claimed:               m.ClaimedUUID(),
		IsPlaceholder: v1alpha1.IsPlaceholderUUID(
			m.ClaimedUUID(),
		),
		Hardware:         m.PinnedHardwareAddress(),
		IsHardwareInSpec: p.HardwareAddress != "",
		Recorded:         m.Status.AtProvider.HardwareAddresses,
		IsBound:          meta.GetExternalName(m) != "",
	}
}

// Recipient returns the state of a TalosMachine that decides whether its machine may receive a configuration. An unreadable removal
// record counts as a removal.
func Recipient(m *v1alpha1.TalosMachine) identity.Recipient {
	p := m.Spec.ForProvider
	removal, err := m.RemovalRecord()
	return identity.Recipient{
		Name: m.GetName(), Cluster: m.ClusterName(), Role: string(p.Role), Site: string(p.Site), Identity: Of(p),
		UID: string(m.GetUID()), IsApproved: p.Approved, IsDeleting: m.IsLeaving(), HasRemoval: err != nil || removal != nil,
		Claimed: m.ClaimedUUID(),
	}
}
