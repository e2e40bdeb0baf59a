// Package rotation decides the steps of a CA rotation, one phase at a time. It must never start a phase before every machine has
// completed the previous one, because a machine that missed a phase would be permanently unreachable.
//
//	accept  machines also trust client certificates signed by the new CA
//	swap    machines serve certificates signed by the new CA, and trust both CAs
//	drop    machines stop trusting the old CA
//
// Each phase is rolled out like any configuration change, and is complete when every machine runs it and has it on disk. The lock is held
// only to record the next phase.
package rotation

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Etcd names the etcd CA, which cannot be rotated.
const Etcd = "Etcd"

// A Rotation is the request for a CA rotation and its progress.
type Rotation struct {
	// Of names the CA to rotate. Other names a different CA whose rotation is already in progress, if any.
	Of, Other string
	// UserCredentials is true if the provider connects to machines with credentials that the user supplied.
	UserCredentials bool
	// Phase is the recorded phase. It is empty before the first phase. Ended is true after the last phase.
	Phase string
	Ended bool
	// Missing maps each machine that does not respond as expected in this phase to the cause.
	Missing map[facts.MachineID]string
	// Progress has the phases that were read from each machine. A machine without an entry counts as unknown.
	Progress map[facts.MachineID]Progress
	// Unverified is true if the phase started without proof that every disk has the previous phase.
	Unverified bool
	// Unpublished explains why the connection Secret has no credentials for the new CA yet, or is empty.
	Unpublished string
	// Stopped is true if the user has canceled the rotation. It has an effect only before the first phase; see CanRevert for phase Accept.
	Stopped bool
	// Pods is the state of the clients inside the cluster. It matters only in phase Swap of the Kubernetes CA.
	Pods Pods
}

// Steps lists the phases for the plan, including the action that users of copied credentials must take in each phase.
func (r Rotation) Steps() []string {
	credentials, pods := "talosconfig", ""
	if r.Of == kubernetes {
		credentials, pods = "kubeconfig", ". Pods lose the API until they restart. The provider restarts those in kube-system, and waits "+
			"until you confirm that you have restarted the others"
	}
	return []string{
		"generate and store a new CA",
		fmt.Sprintf("phase Accept: every machine trusts both CAs. Replace each copied %s from the connection Secret in this phase, "+
			"because earlier copies stop working in phase Swap", credentials),
		fmt.Sprintf("phase Swap: every machine serves certificates signed by the new CA. Replace each copied %s again in this phase, "+
			"because copies from phase Accept stop working in phase Drop%s", credentials, pods),
		"phase Drop: every machine stops trusting the old CA",
		"discard the old CA after every machine has phase Drop on its disk",
	}
}

// Validate returns a refusal if the rotation cannot start now, or nil.
func Validate(f facts.Cluster, r Rotation, others []facts.Operation) *guard.Refusal {
	switch rotating := slices.IndexFunc(others, func(o facts.Operation) bool { return o.Rotating }); {
	case rotating >= 0:
		return guard.Refuse(reasons.OperationUnfinished, "Resumes automatically when that rotation finishes",
			"TalosOperation %s is rotating a CA", others[rotating].Name)
	case r.Phase != "": // A rotation in progress continues unless another operation is unfinished.
		return operation.CheckUnfinished(others, false)
	case r.Of == Etcd:
		return guard.Refuse(reasons.NotOffered, "Create a new cluster if you need a different etcd CA",
			"Talos does not support rotating the etcd CA")
	case f.SelfManaged && r.Of == kubernetes:
		return guard.SelfManaged(f.Name, "a rotation of the Kubernetes CA", guard.HandOverAdvice)
	case r.UserCredentials && r.Of == "Talos":
		return guard.Refuse(
			reasons.CredentialsGiven,
			"Set spec.credentials.source of the ProviderConfig to None, so that the provider issues its own credentials from the cluster "+
				"PKI",
			"The provider connects to the machines of TalosCluster %s with user-supplied credentials, which are signed by the old CA",
			f.Name,
		)
	case r.Other != "":
		return guard.Refuse(reasons.OperationUnfinished,
			"Set spec.cancel of this operation to true, and create a new operation to rotate the "+r.Other+" CA. The new operation "+
				"completes the unfinished rotation",
			"An earlier rotation of the %s API CA is unfinished", r.Other)
	}
	all := Targets(f)
	o := operation.Operation{}
	for _, m := range all {
		o.Targets = append(o.Targets, m.ID)
	}
	if refusal := operation.CheckObjects(f, o, others); refusal != nil {
		return refusal
	}
	for _, m := range all {
		switch why, missing := r.Missing[m.ID]; {
		case m.OutOfService:
			return guard.OutOfService(m)
		case missing:
			return guard.Refuse(reasons.MachineUnreachable, "Bring it back online, or remove it",
				"%s is unreachable (%s), which blocks the CA rotation. A machine that misses the rotation becomes permanently unreachable", m.Name, why)
		case m.Config.Frozen:
			return guard.Refuse(reasons.NotRolledOut, "Add Update to its spec.managementPolicies, and remove the annotation "+
				"crossplane.io/paused",
				"Cannot rotate the CA: TalosMachine %s is paused or does not allow updates, so it would not receive the new CA", m.Name)
		case isOutOfDate(f, m):
			return guard.Refuse(reasons.NotRolledOut, "Check the ConfigApplied condition of its TalosMachine. Resumes automatically when "+
				"the machine is up to date",
				"%s does not run the desired configuration, which blocks the CA rotation", m.Name)
		}
	}
	return guard.Recovery(f)
}

// Targets returns the machines that must complete each phase.
func Targets(f facts.Cluster) []facts.Machine {
	return slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool { return !m.Approved || m.Removed || m.IsKeptOut() })
}

// isOutOfDate reports whether a machine is not known to be healthy with the current spec.
func isOutOfDate(f facts.Cluster, m facts.Machine) bool {
	return m.Config.Pending || m.Config.Unverified || m.Config.Compared != f.Generation
}

// Next returns the next step of the rotation.
func Next(f facts.Cluster, r Rotation) step.Decision {
	all := Targets(f)
	if r.Ended || len(all) == 0 || (r.Phase == "" && r.Stopped) {
		return step.Done{}
	}
	if r.Phase == "" {
		if refusal := Validate(f, r, nil); refusal != nil {
			return step.Refuse{Refusal: refusal, Lock: step.ReleaseLock}
		}
	}
	if m, repeats := NeedsAcceptAgain(f, r); repeats {
		return step.NewTarget(f, all[0]).Act(step.Rotate, "%s may have booted without the new CA. Repeating phase Accept", m.Name)
	}
	if r.needsRestart(f) {
		return step.NewTarget(f, all[0]).Act(step.Rotate, "Restarting the workloads in kube-system, so that they load the new CA")
	}
	for _, m := range all {
		if d := r.awaitMachine(f, m); d != nil {
			return d
		}
	}
	if r.Phase != "" && r.Unpublished != "" { // Clients need the new CA before the next phase, or they would not trust the machines.
		return wait("Phase %s: waiting until the connection Secret has the credentials for this phase (%s). If the Secret is not "+
			"updated, check the conditions of TalosCluster %s", r.Phase, r.Unpublished, f.Name)
	}
	if d := r.awaitPods(); d != nil {
		return d
	}
	return step.NewTarget(f, all[0]).Act(step.Rotate, "Every machine is ready for the next phase of the rotation")
}

// awaitMachine waits until a machine runs the current phase and has it on its disk.
func (r Rotation) awaitMachine(f facts.Cluster, m facts.Machine) step.Decision {
	why := r.incompleteReason(f, m)
	switch {
	case why == "":
		return nil
	case m.OutOfService:
		return step.Refuse{Refusal: guard.OutOfService(m), Lock: step.ReleaseLock}
	case m.Config.Frozen:
		return wait("Phase %s: %s has not completed this phase (%s), and is paused or does not allow updates. Add Update to its "+
			"spec.managementPolicies, and remove the annotation crossplane.io/paused", r.Phase, m.Name, why)
	}
	return wait("Phase %s: waiting until %s runs this phase and has it on disk (%s). If this persists, check the ConfigApplied "+
		"condition of its TalosMachine%s", r.Phase, m.Name, why, r.restartNotice())
}

// incompleteReason returns why a machine has not completed the current phase, or an empty string.
func (r Rotation) incompleteReason(f facts.Cluster, m facts.Machine) string {
	if r.Phase == "" {
		return "" // Validate has already checked the machines.
	}
	if isOutOfDate(f, m) {
		return "it does not run the desired configuration yet"
	}
	if why, missing := r.Missing[m.ID]; missing {
		return cmp.Or(why, "it is unreachable")
	}
	return r.Progress[m.ID].incompleteReason(r.Phase)
}

func wait(format string, args ...any) step.Decision {
	return step.Wait{Reason: reasons.RotatingCA, Lock: step.ReleaseLock, Message: fmt.Sprintf(format, args...)}
}
