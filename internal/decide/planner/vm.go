package planner

import (
	"time"
)

// A VM is an existing VM, with the values in its record.
type VM struct {
	History
	Placement

	Name, Class, Pool string
	Role              Role
	// Deleted is the start of its deletion, or zero.
	Created, Deleted time.Time
	// Report is the state that the VM reports, and At is its normalized address.
	Report Report
	At     string
	// Referenced is true while the topology has a resource reference to the VM. InUse is true while a Usage prevents its deletion.
	Referenced, Deleting, InUse bool
	// Controlled is false if the VM has lost its owner reference, as in a restore. Crossplane deletes only objects that it controls.
	Controlled bool
	// IsOrphaned is true if deleting the object leaves the VM running.
	IsOrphaned bool
	// Outdated is true if the class of its group now renders a different VM.
	Outdated bool
	// IsMachineGone is true if its TalosMachine is known not to exist. A query by label does not prove that.
	IsMachineGone bool
}

// A Report is the state that a VM reports. A value that is missing or invalid is empty.
type Report struct {
	Address, UUID, HardwareAddress string
	// Waiting explains why the VM cannot join a cluster yet. It is empty if the VM is ready and reports every value of its class.
	Waiting string
	// Error is the error that the provider of the VM reports.
	Error string
}

// History describes what has happened to the machine of a VM. It is stored on the VM, and later releases must be able to read it.
type History struct {
	Phase Phase `json:"phase,omitempty"`
	// WasAttached is true once the VM has been in phase Attached, and WasReady is true once its machine has been ready.
	WasAttached bool `json:"wasAttached,omitempty"`
	WasReady    bool `json:"wasReady,omitempty"`
	// MachineUID identifies its last approved TalosMachine.
	MachineUID string `json:"machineUID,omitempty"`
	// Unconfirmed is the time since which its TalosMachine is gone without a confirmed removal.
	Unconfirmed time.Time `json:"unconfirmed,omitzero"`
	// RepairStopped is true while its Node is NotReady and a condition stops its repair. RepairResumed is when that condition ended.
	RepairStopped bool      `json:"repairStopped,omitempty"`
	RepairResumed time.Time `json:"repairResumed,omitzero"`
	// SupersededBy is the Talos version that the machine gets through a new VM.
	SupersededBy string `json:"supersededBy,omitempty"`
}

// A Placement holds the values that a VM gets when it is created, and keeps. It is stored like History.
type Placement struct {
	FailureDomain   string `json:"failureDomain,omitempty"`
	AssignedAddress string `json:"assignedAddress,omitempty"`
	TalosVersion    string `json:"talosVersion,omitempty"`
}

// A Reservation is the record of an address, which is written before its VM.
type Reservation struct {
	Placement

	// IsListed is true if the query for Observed.Held has returned this record, and thus also all earlier ones.
	IsListed bool
}

// A Phase is the relation between a VM and its TalosMachine. A VM without a TalosMachine may be new or may have left the cluster.
type Phase string

// Phases of a VM.
const (
	// Pending means that the machine has never been approved, so the VM can be deleted at any time.
	Pending Phase = "Pending"
	// Attached means that the machine may be a cluster member. If its TalosMachine disappears, it is composed again.
	Attached Phase = "Attached"
	// Retiring means that the VM is deleted as soon as the removal of its machine is confirmed.
	Retiring Phase = "Retiring"
)
