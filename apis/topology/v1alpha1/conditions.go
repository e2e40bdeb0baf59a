package v1alpha1

// Topology condition types. A topology has these conditions in addition to Crossplane's Ready and Synced.
const (
	// TypeValid reports whether the topology can be composed. While it is False, the composed resources are not changed.
	TypeValid = "Valid"
	// TypeClusterReady mirrors the Ready condition of the composed TalosCluster.
	TypeClusterReady = "ClusterReady"
	// TypeMachinesReady reports whether every composed TalosMachine is ready. The message names the machines that are not ready.
	TypeMachinesReady = "MachinesReady"
	// TypeMachinesUpToDate reports whether every machine runs the desired configuration and versions. The message names the first outdated
	// machines and the cause.
	TypeMachinesUpToDate = "MachinesUpToDate"
	// TypeMachinesListed reports whether every composed TalosMachine is listed in the spec. The message names unlisted machines that are
	// kept.
	TypeMachinesListed = "MachinesListed"
	// TypeVMsReady reports whether every VM from a TalosMachineClass exists, is running and matches its template. Only a topology that
	// uses a class has this condition. status.vms has the state of each VM.
	TypeVMsReady = "VMsReady"
	// TypeBackedUp mirrors the condition of the composed TalosCluster.
	TypeBackedUp = "BackedUp"
	// TypeAddonsReady mirrors the condition of the composed TalosCluster, if that has one.
	TypeAddonsReady = "AddonsReady"
	// TypeSelfManaged mirrors the condition of the composed TalosCluster, if that has one.
	TypeSelfManaged = "SelfManaged"
	// TypeSpecObserved names the generation that the other conditions describe, such as "Generation 3". Health checks compare it with the
	// generation of the topology, because Synced also counts an edit that arrived during the last reconcile. A claim has ClaimObserved.
	TypeSpecObserved = "SpecObserved"
	// TypeClaimObserved reports whether the other conditions describe the spec of the claim. Only a claim and its composite have this
	// condition. Health checks compare its message, such as "Generation 3", with the generation of the claim.
	TypeClaimObserved = "ClaimObserved"
	// TypeRemoval reports which machine in spec.removals is being removed, or why no removal can start.
	TypeRemoval = "Removal"
	// TypeDeletionProtected reports whether the topology is protected from deletion. The message explains how to allow the deletion.
	TypeDeletionProtected = "DeletionProtected"
)

// Valid reasons (topology).
const (
	// ReasonValid means that the topology can be composed.
	ReasonValid = "Valid"
	// ReasonInvalid means that a value is missing or invalid. The message names the field. The composed resources are not changed.
	ReasonInvalid = "Invalid"
)

// ClaimObserved reasons (topology). SpecObserved always has the reason SpecMatches.
const (
	// ReasonSpecMatches means that the function has composed the spec of the generation in the message.
	ReasonSpecMatches = "SpecMatches"
	// ReasonSpecDiffers means that the composite and the claim have different specs. This is normal for a few seconds after a change.
	ReasonSpecDiffers = "SpecDiffers"
)

// ClusterReady and MachinesReady reasons (topology). These conditions can also have the Ready reasons of a TalosCluster.
const (
	// ReasonAllReady means that every machine is ready.
	ReasonAllReady = "AllReady"
	// ReasonNotReady means that at least one machine is not ready.
	ReasonNotReady = "NotReady"
	// ReasonNotObserved means that a composed resource has not been observed yet, or does not report its state.
	ReasonNotObserved = "NotObserved"
	// ReasonAwaitingTeardown means that resources of another topology with the same name still exist, usually because they are being torn
	// down.
	ReasonAwaitingTeardown = "AwaitingTeardown"
	// ReasonAwaitingEndpoint means that the TalosCluster is not created yet, because its endpoint is not known. In VMsReady, it
	// means that the class of an existing cluster no longer gives an endpoint.
	ReasonAwaitingEndpoint = "AwaitingEndpoint"
)

// MachinesUpToDate reasons (topology). The condition can also have the reasons in the previous section.
const (
	// ReasonAllUpToDate means that every machine runs the desired configuration and versions.
	ReasonAllUpToDate = "AllUpToDate"
	// ReasonBehind means that a machine does not run the current spec yet, or that the provider has not checked this yet.
	ReasonBehind = "Behind"
	// ReasonUpdateFailed means that a machine cannot reach the desired state until a user acts. For example, the machine reverted the
	// change, rolled back an upgrade or lost its disk.
	ReasonUpdateFailed = "UpdateFailed"
)

// MachinesListed reasons (topology).
const (
	// ReasonAllListed means that every machine is listed in the spec.
	ReasonAllListed = "AllListed"
	// ReasonInventoryUnknown means that the TalosInventory of a pool does not exist or cannot be read.
	ReasonInventoryUnknown = "InventoryUnknown"
	// ReasonTooFew means that the replica count of a pool exceeds the number of approved machines in its list and free machines in its
	// inventory.
	ReasonTooFew = "TooFewListed"
	// ReasonKept means that a machine is no longer listed, but is kept because it is not in spec.removals.
	ReasonKept = "KeptUnlisted"
)

// VMsReady reasons (topology). The state of a VM in status.vms uses the same values.
const (
	// ReasonRunning means that every VM is running and matches its template.
	ReasonRunning = "Running"
	// ReasonProvisioning means that a new VM is not ready yet or has no address yet.
	ReasonProvisioning = "Provisioning"
	// ReasonDeleting means that the machine of a VM is being removed, or that the VM is being deleted after that.
	ReasonDeleting = "Deleting"
	// ReasonReplacing means that the template has changed, and outdated VMs are replaced one at a time. The message gives the cause of a
	// wait.
	ReasonReplacing = "Replacing"
	// ReasonClassNotFound means that the TalosMachineClass does not exist. Its VMs are left unchanged.
	ReasonClassNotFound = "ClassNotFound"
	// ReasonClassNotAllowed means that the class is not approved or does not list the namespace. Its VMs are left unchanged.
	ReasonClassNotAllowed = "ClassNotAllowed"
	// ReasonTemplateInvalid means that a parameter is not allowed, or that the template cannot be rendered. Its VMs are left unchanged.
	ReasonTemplateInvalid = "TemplateInvalid"
	// ReasonLimitReached means that another VM would exceed maxMachines or the addresses of the class, or the size limit of a topology.
	ReasonLimitReached = "LimitReached"
	// ReasonVMFailed means that the provider of a VM reports an error, such as an exceeded quota, or that the API server refuses the VM
	// or its TalosMachine. The VM is not replaced automatically.
	ReasonVMFailed = "VMFailed"
	// ReasonNoAddress means that a new VM was not ready with an address within addressTimeout. The VM is not replaced automatically.
	ReasonNoAddress = "NoAddress"
	// ReasonAddressLost means that a VM no longer reports an address. Its TalosMachine keeps the last one.
	ReasonAddressLost = "AddressLost"
	// ReasonAddressConflict means that a VM reports the address of another machine in the topology.
	ReasonAddressConflict = "AddressConflict"
	// ReasonIdentityChanged means that a VM reports a different UUID or MAC address, usually because its provider re-created it.
	ReasonIdentityChanged = "IdentityChanged"
	// ReasonVMDeleted means that a VM was deleted although its TalosMachine still exists. The VM is not created again.
	ReasonVMDeleted = "VMDeleted"
	// ReasonVMKept means that a VM has no TalosMachine but is kept, because it may still be a cluster member.
	ReasonVMKept = "VMKept"
	// ReasonRepairStopped means that a worker is dead but is not replaced, for example because too many workers are unhealthy.
	ReasonRepairStopped = "RepairStopped"
)

// Removal reasons (topology). The condition is True while a removal is in progress.
const (
	// ReasonNothingToRemove means that no removal is pending.
	ReasonNothingToRemove = "NothingToRemove"
	// ReasonAllowing means that a removal is starting. The TalosMachine is annotated to allow its deletion first.
	ReasonAllowing = "Allowing"
	// ReasonRemoving means that a machine is being removed.
	ReasonRemoving = "Removing"
	// ReasonAwaitingRemoval means that another machine is being removed. Machines are removed one at a time.
	ReasonAwaitingRemoval = "AwaitingRemoval"
	// ReasonAwaitingAdditions means that a listed machine has not joined yet. Machines are added before any are removed.
	ReasonAwaitingAdditions = "AwaitingAdditions"
	// ReasonAwaitingCluster means that the cluster is paused, or is not in a stable state.
	ReasonAwaitingCluster = "AwaitingCluster"
	// ReasonAwaitingVerdict means that the TalosMachine does not report yet whether it can be removed.
	ReasonAwaitingVerdict = "AwaitingVerdict"
	// ReasonBelowCount means that fewer control plane nodes than spec.controlPlanes.count would remain.
	ReasonBelowCount = "BelowCount"
	// ReasonRefused means that a guard of the provider refuses the removal. The message is copied from the guard.
	ReasonRefused = "Refused"
)

// DeletionProtected reasons (topology).
const (
	// ReasonProtected means that requests to delete the topology are denied.
	ReasonProtected = "Protected"
	// ReasonProtecting means that the protection is not in place yet.
	ReasonProtecting = "Protecting"
	// ReasonNothingToProtect means that the topology has no composed resources.
	ReasonNothingToProtect = "NothingToProtect"
	// ReasonMachinesOrphaned means that the deletion is allowed but still denied, because it would destroy the VM of an orphaned machine.
	ReasonMachinesOrphaned = "MachinesOrphaned"
	// ReasonAllowed means that a user allowed the deletion of the topology and its cluster.
	ReasonAllowed = "Allowed"
)
