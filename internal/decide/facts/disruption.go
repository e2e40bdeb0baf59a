package facts

import "strings"

// A Disruption is one piece of work that disturbs machines: the object that it is for and the purpose, not the process that carries it
// out. The lock of the cluster is held for it, cordons are signed with it, and long calls are known by it.
type Disruption struct {
	// Kind and UID of the object.
	Kind, UID string
	// Purpose such as removal.
	Purpose string
}

// An Operation is one that people asked for and that is not finished.
type Operation struct {
	// Name and Kind of it, and Phase in a word.
	Name, Kind, Phase string
	// Parked is true if it only waits for an odd number of control planes. It holds nothing then.
	Parked bool
	// InProgress names the machines that the operation has started and not finished.
	InProgress []string
	// Rotating is true if the operation is a CA rotation that has started. It cannot be cancelled, and it waits for every machine.
	Rotating bool
}

// String is what a cordon is signed with.
func (d Disruption) String() string { return d.Kind + "/" + d.UID + "/" + d.Purpose }

// SignerOf is the object that a cordon was made for. Earlier versions signed with its UID alone.
func SignerOf(signature string) MachineID {
	parts := strings.SplitN(signature, "/", 3)
	if len(parts) == 3 {
		return MachineID(parts[1])
	}
	return MachineID(signature)
}

// Signs reports whether a cordon of the Node of a machine, with this signature, is for this machine to undo. Its object has another
// UID once it was restored from a backup. So a signature that belongs to no object any more counts as its own: nobody else would ever
// undo that cordon.
func (c Cluster) Signs(id MachineID, signature string) bool {
	signer := SignerOf(signature)
	if signer == "" {
		return false
	}
	_, exists := c.Machine(signer)
	return signer == id || !exists
}
