package identity

import (
	"cmp"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/approval"
)

// A Recipient is a TalosMachine whose machine is about to receive a configuration, which contains the keys of its cluster.
type Recipient struct {
	approval.Machine

	UID        string
	IsApproved bool
	// IsDeleting is true for a deleted TalosMachine, and HasRemoval is true if its removal has started or is complete.
	IsDeleting, HasRemoval bool
	// Claimed is Pins.Claimed.
	Claimed string
}

// CheckUnchanged returns an error unless the uncached state r still approves the machine for which the configuration was rendered.
func (r Recipient) CheckUnchanged(rendered Recipient) error {
	if r.UID != rendered.UID || !r.IsApproved || r.Machine != rendered.Machine {
		return fmt.Errorf("TalosMachine %q was modified before its configuration was applied; retrying", r.Name)
	}
	return nil
}

// CheckFirst returns an error unless the machine that reports a qualified UUID may receive its first configuration.
//
// Each TalosMachine saves the UUID that it has observed before it reads the others. Of two that observe the same UUID, at least the later
// one therefore finds the other, so both are never configured. This needs no record that a crash or a restore could leave behind.
func (r Recipient) CheckFirst(rendered Recipient, uuid string, isClusterDeleting bool) error {
	switch {
	case r.UID != rendered.UID || r.IsDeleting:
		return fmt.Errorf("cannot configure TalosMachine %q: it is being deleted", r.Name)
	case !r.IsApproved:
		return fmt.Errorf("cannot configure TalosMachine %q: it is not approved", r.Name)
	case r.HasRemoval:
		return fmt.Errorf("cannot configure TalosMachine %q: its removal from the cluster has started or is complete", r.Name)
	case isClusterDeleting:
		return fmt.Errorf("cannot configure the machine: TalosCluster %q is being deleted", rendered.Cluster)
	case r.Claimed != uuid:
		return fmt.Errorf("the SMBIOS UUID %q of the machine at %s must be recorded before the machine is configured; retrying",
			uuid, cmp.Or(rendered.MaintenanceAddress, rendered.Address))
	}
	return nil
}
