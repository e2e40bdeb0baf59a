package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/machineclass"
)

// defaultAddressTimeout applies to a class without addressTimeout.
const defaultAddressTimeout = 10 * time.Minute

// vmStatuses returns the state of each VM.
func vmStatuses(in *Input, p Plan) []topology.VMStatus {
	var out []topology.VMStatus

	for _, v := range p.VMs {
		s := topology.VMStatus{
			Machine: v.Name, Pool: v.Record.Pool, Class: v.Record.Class, Resource: v.resource(in), Address: v.Report.Address, Outdated: v.Outdated,
			FailureDomain: v.FailureDomain, AssignedAddress: v.AssignedAddress, TalosVersion: v.TalosVersion,
		}
		if v.VM != nil || v.New {
			s.Revision = v.Record.revision()
		} else {
			s.Pool = v.Machine.Pool
		}

		s.State, s.Message = v.state(in, p)
		out = append(out, s)
	}

	return out
}

// state returns the state of a VM, and a message if there is a problem.
func (v PlannedVM) state(in *Input, p Plan) (state, message string) {
	replace := v.replaceAdvice(p)

	switch {
	case in.isRefused(v.Name) && !v.Unwanted:
		return topology.ReasonVMFailed, "The API server refuses the VM or its TalosMachine, and the events of the topology have the error. " +
			"Resumes automatically when the cause is fixed. " + replace
	case v.New:
		return topology.ReasonProvisioning, ""
	case v.Waiting != "":
		return topology.ReasonVMKept, "The VM is not deleted, because " + v.Waiting
	case v.Machine == nil && v.Unwanted, v.Leaving:
		return topology.ReasonDeleting, v.deletionMessage(in)
	case !v.HasLiveVM():
		return topology.ReasonVMDeleted, "The VM was deleted outside of the topology and is not created again. " + replace
	case v.ChangedIdentity() != "":
		return topology.ReasonIdentityChanged, fmt.Sprintf("The VM reports %s, so it is a different machine. %s", v.ChangedIdentity(), replace)
	case v.Conflict != "":
		return topology.ReasonAddressConflict, fmt.Sprintf("The VM reports the address %s, which is in use for machine %s. Restore the previous "+
			"addresses, or add %[2]s to spec.removals if it no longer has this address", v.Report.Address, v.Conflict)
	case v.Machine != nil && v.Machine.OutOfService:
		return reasons.OutOfService, ""
	case v.Report.Error != "":
		return topology.ReasonVMFailed, fmt.Sprintf("The VM's provider reports: %s. Resumes automatically when the cause is fixed. %s",
			strings.TrimSuffix(v.Report.Error, "."), replace)
	case v.Machine != nil && v.Machine.Approved:
		return v.memberState(replace)
	}

	return v.startupState(in, replace)
}

// replaceAdvice returns the next step for a VM that is lost.
func (v PlannedVM) replaceAdvice(p Plan) string {
	if v.HasJoined() && v.Machine.Role == planner.ControlPlane && p.ControlPlanes == 1 {
		return "This is the only control plane node: if it is lost, rebuild the cluster from a snapshot"
	}

	return fmt.Sprintf("To replace the VM, add %s to spec.removals", v.Name)
}

// memberState returns the state of a VM whose machine is approved.
func (v PlannedVM) memberState(replace string) (state, message string) {
	if v.Report.Address == "" {
		return topology.ReasonAddressLost, fmt.Sprintf("The VM no longer reports an address, so its TalosMachine keeps %s. %s",
			v.Machine.Address, replace)
	}

	return topology.ReasonRunning, ""
}

// startupState returns the state of a VM whose machine is not approved yet.
func (v PlannedVM) startupState(in *Input, replace string) (state, message string) {
	timeout := defaultAddressTimeout
	if g := in.group(v.Record.Role, v.Record.Pool); v.IsUsable() && g.Use.Class.Spec.VM.AddressTimeout != nil {
		timeout = g.Use.Class.Spec.VM.AddressTimeout.Duration
	}

	switch {
	case v.Machine == nil && v.MayBeUntracked() && !v.IsUsable():
		return topology.ReasonVMKept, fmt.Sprintf("The VM has no TalosMachine, but may still be a cluster member. Restore its pool and its "+
			"class to manage it again. To delete it without a drain, add %s to spec.removals and annotate the topology with %s: %[1]s", v.Name,
			topology.AnnotationDeleteVMs)
	case v.Report.Waiting != "" && in.Now.Sub(v.VM.Created) >= timeout:
		return topology.ReasonNoAddress, fmt.Sprintf("The VM was created more than %s ago, but %s. Check its console. %s",
			duration.HumanDuration(timeout), v.Report.Waiting, replace)
	case v.Machine != nil && v.IsUsable() && v.Report.Waiting == "" && in.Now.Sub(v.Machine.Created) >= timeout:
		return topology.ReasonVMFailed, fmt.Sprintf("The machine is still not approved. Check the events of the topology, and that Usage %s-vm "+
			"is ready. %s", machineName(in, v.Name), replace)
	}

	return topology.ReasonProvisioning, ""
}

// deletionMessage reports what delays the deletion of a VM.
func (v PlannedVM) deletionMessage(in *Input) string {
	switch {
	case v.VM == nil || v.Machine != nil:
	case v.VM.Deleting && v.Report.Error != "":
		return "The VM's provider reports: " + v.Report.Error
	case v.VM.InUse && in.Usages[prefixVMUsage+v.Name] == nil:
		return "The VM is deleted when no Usage refers to it. If this persists, delete that Usage"
	}

	return ""
}

// vmsReady returns the VMsReady condition. Problems of a class come first, then problems of single VMs, then changes in progress.
func vmsReady(in *Input, p Plan) *fnv1.Condition {
	problems := classProblems(in, p)
	byState, outdated := map[string][]string{}, len(p.outdatedMachines())

	for _, s := range vmStatuses(in, p) {
		byState[s.State] = append(byState[s.State], s.Machine)

		if s.Message != "" {
			problems = append(problems, machineclass.Problem{Reason: s.State, Message: s.Resource + ": " + s.Message})
		}

	}

	var reason, message string

	switch {
	case len(problems) > 0:
		reason, message = problems[0].Reason, problems[0].Message
		if len(problems) > 1 {
			message += fmt.Sprintf(" (1 of %d problems)", len(problems))
		}
	case outdated > 0:
		reason = topology.ReasonReplacing
		message = fmt.Sprintf("%d of %d VMs are outdated; %s", outdated, len(p.VMs), cmp.Or(p.Replacing, "they are replaced one at a time"))
	case len(byState[topology.ReasonProvisioning]) > 0:
		reason, message = topology.ReasonProvisioning, "Waiting for the VMs of "+planner.JoinTruncated(byState[topology.ReasonProvisioning])
	case len(byState[topology.ReasonDeleting]) > 0:
		reason, message = topology.ReasonDeleting, "Deleting the VMs of "+planner.JoinTruncated(byState[topology.ReasonDeleting])
	default:
		return trueCondition(topology.TypeVMsReady, topology.ReasonRunning, sharedDomainNotice(in, p))
	}
	return falseCondition(topology.TypeVMsReady, reason, message)
}

// sharedDomainNotice names two control planes in one failure domain while another domain has none, or is empty.
func sharedDomainNotice(in *Input, p Plan) string {
	g, byDomain := in.controlPlaneGroup(), map[string][]string{}
	for _, v := range p.VMs {
		if v.Record.Pool == "" && v.FailureDomain != "" {
			byDomain[v.FailureDomain] = append(byDomain[v.FailureDomain], v.Name)
		}
	}
	for _, domain := range slices.Sorted(maps.Keys(byDomain)) {
		if names := byDomain[domain]; g != nil && len(names) > 1 && len(byDomain) < len(g.Domains) {
			return fmt.Sprintf("The control planes %s share the failure domain %s. When the other domains work, add one of them to "+
				"spec.removals", strings.Join(names, ", "), domain)
		}
	}
	return ""
}

// classProblems returns the problems that concern a whole group.
func classProblems(in *Input, p Plan) []machineclass.Problem {
	var problems []machineclass.Problem

	for _, g := range in.Groups {
		if g.Problem != nil {
			problems = append(problems, machineclass.Problem{
				Reason: g.Problem.Reason, Message: fmt.Sprintf("No VM is created or removed for %s. %s", g.Group, g.Problem.Message),
			})
		}
	}

	for _, v := range p.VMs {
		if v.VM != nil && !v.Unwanted && in.VMs[v.Name].Problem != nil {
			problems = append(problems, *in.VMs[v.Name].Problem)
		}
	}

	if p.Endpoint.Problem != nil {
		problems = append(problems, *p.Endpoint.Problem)
	} else if p.Endpoint.Waiting != "" && in.Cluster.Exists {
		problems = append(problems, machineclass.Problem{
			Reason:  topology.ReasonAwaitingEndpoint,
			Message: fmt.Sprintf("The cluster keeps the endpoint %s. %s", in.Cluster.Endpoint, p.Endpoint.Waiting),
		})
	}

	for _, problem := range p.Problems {
		problems = append(problems, machineclass.Problem{Reason: problem.Reason, Message: problem.Group + ": " + problem.Message})
	}
	return problems
}

// missingMachines returns the names of the wanted VMs that have no TalosMachine yet.
func (p Plan) missingMachines() []string {
	var names []string

	for _, v := range p.VMs {
		if !v.Unwanted && v.Machine == nil && !slices.ContainsFunc(p.Machines, func(m planner.Desired) bool { return m.Name == v.Name }) {
			names = append(names, v.Name)
		}
	}

	return names
}

// outdatedMachines returns the names of the machines whose VM will be replaced.
func (p Plan) outdatedMachines() []string {
	var names []string

	for _, v := range p.VMs {
		if v.Outdated && (v.Machine != nil || !v.Unwanted) {
			names = append(names, v.Name)
		}
	}

	return names
}

// isBetweenSteps reports whether a VM is in a sequence of short steps that each need a reconcile: from its creation to the approval of its
// machine, at the start of its removal, or from the deletion of its TalosMachine to its own deletion.
func (p Plan) isBetweenSteps(in *Input) bool {
	return slices.ContainsFunc(p.VMs, func(v PlannedVM) bool {
		state, _ := v.state(in, p)

		return (state == topology.ReasonProvisioning && v.IsUsable() && p.CanComposeCluster && !in.Owner.Unsynced) ||
			(state == topology.ReasonDeleting && v.Machine == nil && v.KeepVM) ||
			(p.Removal.Machine == v.Name && p.Removal.Step != planner.Watch)
	})
}
