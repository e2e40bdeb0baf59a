// Package topology is the composition function for a TalosTopology. It composes a TalosCluster and its TalosMachines from one resource.
// It must never drop a machine from the desired state unless the user has requested its removal.
//
// Crossplane immediately deletes any resource that a function no longer desires. This package therefore ensures that the desired state
// shrinks only on request. A request is processed in three stages:
//
//	request.go                parses and validates the spec and the observed resources into Facts
//	plan.go, removal.go       compute a Plan from the Facts, without side effects
//	render.go, conditions.go  build the objects, readiness and conditions of the response
//
// While the spec is invalid, all observed resources stay desired and unchanged. Only behavior that does not depend on the spec continues,
// so an invalid topology can still be deleted. Nothing is desired until an earlier topology with the same name is deleted, because its
// resources would be mistaken for those of the new topology.
//
// # Machine removal
//
// A machine that only disappears from its list is kept, and a condition reports it. A machine in spec.removals is removed in these steps:
//
//  1. The removal waits at the gate, and a condition reports the reason.
//  2. The function sets the allow-delete annotation.
//  3. When the annotation is observed and the gate is still open, the function drops the machine from the desired state.
//  4. Crossplane deletes the TalosMachine, and the provider removes the machine.
//
// The gate admits one removal at a time, and only if all of these are true:
//
//   - No other machine is being removed.
//   - All added machines have joined, unless the machine is a failed etcd voter.
//   - Enough control planes would remain.
//   - The cluster is ready and has no disruption in progress.
//   - The provider's guards would allow the removal, as reported by the Removable condition of the TalosMachine.
//
// The gate is checked before the annotation and again before the drop. If it closes in between, the annotation is removed. The gate only
// avoids deletions that would be refused; the provider's guards make the final decision.
//
// A dropped machine is no longer among the observed resources. Until it is deleted, the function finds it by label among its required
// resources and admits no other removal.
//
// # Machines from a class
//
// A pool or control plane with from.class gets one VM for each machine:
//
//	class.go, record.go       read the classes, and the VMs with the record that keeps each of them unchanged
//	vmapproval.go             lists a machine once its VM has an address, and approves it once a Usage protects the VM
//	scale*.go, replace.go     add VMs, and request the removal of surplus, outdated and dead machines
//	vmdeletion.go             deletes the Usage and then the VM after the TalosMachine is gone
//	endpoint.go               composes the endpoint resources of the class
//
// The function keeps no state, and Crossplane may stop between any two writes. Each step therefore waits until the result of the
// previous step is observed.
package topology
