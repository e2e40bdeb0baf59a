package facts

import "strings"

// A Disruption identifies work that disrupts machines by its object and purpose, independent of the process that runs it. It identifies
// the holder of the cluster lock, the owner of a cordon, and background calls.
type Disruption struct {
	// Kind and UID identify the object.
	Kind, UID string
	// Purpose is the lock purpose, such as removal.
	Purpose string
}

// An Operation is an unfinished TalosOperation.
type Operation struct {
	// Name, Kind and Phase are copied from the TalosOperation.
	Name, Kind, Phase string
	// Generation is that of the TalosOperation.
	Generation int64
	// Deferred is true if the operation is only waiting for an odd control plane count. A deferred operation holds no lock.
	Deferred bool
	// InProgress names the machines that the operation has started and not finished.
	InProgress []string
	// Rotating is true if the operation is a CA rotation that has started. It cannot be cancelled, and it waits for every machine.
	Rotating bool
}

// String returns the signature that marks a cordon as owned by the disruption.
func (d Disruption) String() string { return d.Kind + "/" + d.UID + "/" + d.Purpose }

// CordonOwner returns the UID of the object in a cordon signature. Earlier provider versions used only the UID as the signature.
func CordonOwner(signature string) MachineID {
	parts := strings.SplitN(signature, "/", 3)
	if len(parts) == 3 {
		return MachineID(parts[1])
	}
	return MachineID(signature)
}

// OwnsCordon reports whether a machine is responsible for removing the cordon with this signature from its Node. A TalosMachine has a new
// UID after a restore from backup. A signature that matches no existing machine therefore also counts, or the cordon would never be
// removed.
func (c Cluster) OwnsCordon(id MachineID, signature string) bool {
	signer := CordonOwner(signature)
	if signer == "" {
		return false
	}
	_, exists := c.Machine(signer)
	return signer == id || !exists
}
