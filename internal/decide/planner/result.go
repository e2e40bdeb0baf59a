package planner

// A Result is the desired state of a topology.
type Result struct {
	// SpecErr is set while the spec is invalid. All machines and VMs then stay unchanged, and only deletions in progress continue.
	SpecErr error
	// IsNew is true if the topology has not composed anything. AwaitsTeardown is true if it must not yet do so.
	IsNew, AwaitsTeardown bool
	// Machines are the desired TalosMachines, and Instances are the existing and the new machines from a class. Both are sorted by name.
	Machines  []Desired
	Instances []*Instance
	// Requested names the machines to remove, in order. Kept names the desired machines that are neither listed nor requested.
	Requested, Kept []string
	// Unreplaceable names the requested machines that stay until their class can create a replacement.
	Unreplaceable []string
	Removal       Removal
	// ControlPlanes counts the approved control planes that are not being removed.
	ControlPlanes int
	// Short describes the pools with fewer machines than replicas, and MissingInventory those whose inventory is unavailable.
	Short, MissingInventory []string
	// Problems are the reasons why VMs are not added or repaired. Replacing describes what the replacement of outdated VMs waits for.
	Problems  []Problem
	Replacing string
	// LastNumbers holds the highest number that a machine from a class has had, by name prefix.
	LastNumbers map[string]int
	// Endangered names the orphaned machines whose VM would be destroyed if the topology were deleted.
	Endangered []string
}

// Desired is a desired TalosMachine.
type Desired struct {
	Entry

	// Observed is the existing TalosMachine, or nil.
	Observed *Machine
	// Allow and Prepare are true if the machine should have the annotations allow-delete and prepare-removal.
	Allow, Prepare bool
	// Check is the reason why the provider must keep reading the local volumes of the machine.
	Check VolumeCheck
}

// A Problem is a reason why a group does not get its VMs.
type Problem struct{ Group, Reason, Message string }

// A Step is the action for a removal in one reconcile.
type Step int

// Steps of a removal.
const (
	// Nothing means that no removal is requested, or that the removal is waiting.
	Nothing Step = 1 + iota
	// Allow sets the allow-delete annotation on the machine.
	Allow
	// Prepare sets the prepare-removal annotation, so that the provider takes the steps that it can undo.
	Prepare
	// Drop removes the machine from the desired state, so that Crossplane deletes it. The removal can no longer be canceled.
	Drop
	// Watch waits until a machine is prepared, or a dropped machine is deleted.
	Watch
)

// Removal is the progress of the requested removals. At most one machine advances at a time.
type Removal struct {
	// Machine names the machine that is being removed, or is empty.
	Machine string
	Step    Step
	// Reason and Message describe the current action or wait.
	Reason, Message string
	// Cause is the reason of the provider that a wait has copied, or is empty.
	Cause string
}

// Reasons of a Removal and a Problem. The topology API documents them under the same names.
const (
	ReasonAllowing          = "Allowing"
	ReasonAwaitingAdditions = "AwaitingAdditions"
	ReasonAwaitingCluster   = "AwaitingCluster"
	ReasonAwaitingRemoval   = "AwaitingRemoval"
	ReasonAwaitingVerdict   = "AwaitingVerdict"
	ReasonBelowCount        = "BelowCount"
	ReasonInvalid           = "Invalid"
	ReasonLimitReached      = "LimitReached"
	ReasonNothingToRemove   = "NothingToRemove"
	ReasonRefused           = "Refused"
	ReasonRemoving          = "Removing"
	ReasonRepairStopped     = "RepairStopped"
	ReasonTemplateInvalid   = "TemplateInvalid"
	ReasonVMFailed          = "VMFailed"
)
