// Package topology is the composition function for a TalosTopology. It composes a TalosCluster and its TalosMachines from one resource.
// It must never decide which machines and VMs exist: Crossplane immediately deletes any resource that a function no longer desires, so
// only decide/planner may shrink the desired state. A request is processed in three stages:
//
//	request.go, class.go, endpoint.go, validate.go   decode and validate the spec and the observed resources into an Input
//	plan.go                                          run the planner
//	render.go, record.go, conditions.go, vmstatus.go build the objects, readiness and conditions of the response
//
// While the spec is invalid, all observed resources stay desired and unchanged. Only behavior that does not depend on the spec continues,
// so an invalid topology can still be deleted.
package topology
