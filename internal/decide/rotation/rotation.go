// Package rotation replaces an authority of a cluster, one phase after the other. It must never let a phase begin before every machine has
// taken the one before on: whoever had missed it could never be reached again.
//
//	accept  machines accept clients of the new authority, too
//	swap    machines show certificates of the new one, and accept clients of both
//	drop    machines forget the old one
//
// Each phase is rolled out like any configuration change, and is complete when every machine runs it and has it on its disk. The lock is
// held only to record the next phase.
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

// Etcd is the authority that nobody can replace.
const Etcd = "Etcd"

// A Rotation is how far it is.
type Rotation struct {
	// Of is the authority that is to be replaced, and Other the one that is being replaced already, if that is another one.
	Of, Other string
	// Given is true if the provider reaches machines with credentials that a person gave it.
	Given bool
	// Phase that is written down; empty before the first one, and Ended after the last one.
	Phase string
	Ended bool
	// Missing are the machines that do not answer as in this phase, each with why.
	Missing map[facts.MachineID]string
	// Progress has the phases that were read from each machine. A machine without an entry counts as unknown.
	Progress map[facts.MachineID]Progress
	// Unverified is true if the phase started without proof that every disk has the previous phase.
	Unverified bool
	// Unpublished says why clients have no credentials of the new authority yet, or is empty.
	Unpublished string
	// Stopped is true if a person has called it off. That counts before the first phase.
	Stopped bool
}

// Steps lists the phases for the plan, and what users of copied credentials need to do in each phase.
func (r Rotation) Steps() []string {
	credentials, pods := "talosconfig", ""
	if r.Of == "Kubernetes" {
		credentials, pods = "kubeconfig", " Pods that read the CA only at startup need a restart at the end of this phase."
	}
	return []string{
		"generate and store a new CA",
		fmt.Sprintf("phase Accept: every machine trusts both CAs.%s Replace each copied %s from the connection Secret in this phase, "+
			"because earlier copies stop working in phase Swap", pods, credentials),
		fmt.Sprintf("phase Swap: every machine serves certificates of the new CA. Replace each copied %s again in this phase, "+
			"because copies from phase Accept stop working in phase Drop", credentials),
		"phase Drop: every machine stops trusting the old CA",
		"discard the old CA after every machine has phase Drop on its disk",
	}
}

// Judge says why a rotation may not begin now, and what a person can do about it; nil if it may.
func Judge(f facts.Cluster, r Rotation, others []facts.Operation) *guard.Refusal {
	switch {
	case r.Phase != "": // It goes on, unless somebody else takes it further.
		return operation.Unfinished(others, false)
	case r.Of == Etcd:
		return guard.Refuse(reasons.NotOffered, "Create another cluster if it must have another one",
			"Talos does not offer to replace the authority of etcd")
	case r.Given && r.Of == "Talos":
		return guard.Refuse(
			reasons.CredentialsGiven,
			"Set spec.credentials.source of the ProviderConfig to None: the provider has the PKI and makes its own credentials then",
			"The provider reaches the machines of TalosCluster %s with credentials that were given to it, and those are of the old authority",
			f.Name,
		)
	case r.Other != "":
		return guard.Refuse(reasons.OperationUnfinished,
			"Set spec.cancel of this operation to true, and create another one whose authority is "+r.Other+". That ends what was begun",
			"The authority of the %s API is half replaced", r.Other)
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
		case missing:
			return guard.Refuse(reasons.MachineUnreachable, "Bring it back, or remove it",
				"%s does not answer (%s). Who misses a change of the authority can never be reached again", m.Name, why)
		case m.Config.Frozen:
			return guard.Refuse(reasons.NotRolledOut, "Add Update to its spec.managementPolicies, and take the annotation crossplane.io/paused off",
				"Nobody may change %s, so it would never know of another authority", m.Name)
		case behind(f, m):
			return guard.Refuse(reasons.NotRolledOut, "See the condition ConfigApplied of its TalosMachine. This goes on by itself when it does",
				"%s does not run what is declared", m.Name)
		}
	}
	return guard.Suspended(f)
}

// Targets are the machines that have to take each phase on.
func Targets(f facts.Cluster) []facts.Machine {
	return slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool { return !m.Approved || m.Removed || m.IsKeptOut() })
}

// behind reports whether a machine is not known to work with what is declared now.
func behind(f facts.Cluster, m facts.Machine) bool {
	return m.Config.Pending || m.Config.Given || m.Config.Compared != f.Generation
}

// Next returns the one thing to do now.
func Next(f facts.Cluster, r Rotation) step.Decision {
	all := Targets(f)
	if r.Ended || len(all) == 0 || (r.Phase == "" && r.Stopped) {
		return step.Done{}
	}
	if r.Phase == "" {
		if refusal := Judge(f, r, nil); refusal != nil {
			return step.Refuse{Refusal: refusal, Lock: step.GiveBack}
		}
	}
	if m, repeats := NeedsAcceptAgain(f, r); repeats {
		return step.Look(f, all[0]).Act(step.Rotate, "%s may have booted without the new CA. Repeating phase Accept", m.Name)
	}
	for _, m := range all {
		if d := r.awaitMachine(f, m); d != nil {
			return d
		}
	}
	if r.Phase != "" && r.Unpublished != "" { // Who does not trust the new authority yet would not trust the machines in the next one.
		return waits("Phase %s: waiting until the connection Secret has the credentials of it (%s). "+
			"If it does not get them, see the conditions of TalosCluster %s", r.Phase, r.Unpublished, f.Name)
	}
	return step.Look(f, all[0]).Act(step.Rotate, "Every machine is ready for the next phase of the rotation")
}

// awaitMachine waits until a machine runs the current phase and has it on its disk.
func (r Rotation) awaitMachine(f facts.Cluster, m facts.Machine) step.Decision {
	why := r.lacks(f, m)
	switch {
	case why == "":
		return nil
	case m.Config.Frozen:
		return waits("Phase %s: %s has not completed this phase (%s), and the provider may not change it. "+
			"Add Update to its spec.managementPolicies, and remove the annotation crossplane.io/paused", r.Phase, m.Name, why)
	}
	return waits("Phase %s: waiting until %s runs this phase and has it on its disk (%s). "+
		"If it does not, see the condition ConfigApplied of its TalosMachine", r.Phase, m.Name, why)
}

// lacks returns why a machine has not completed the current phase, or an empty string.
func (r Rotation) lacks(f facts.Cluster, m facts.Machine) string {
	if r.Phase == "" {
		return "" // Judge has checked the machines.
	}
	if behind(f, m) {
		return "it does not run the desired configuration yet"
	}
	if why, missing := r.Missing[m.ID]; missing {
		return cmp.Or(why, "it is unreachable")
	}
	return r.Progress[m.ID].lacks(r.Phase)
}

func waits(format string, args ...any) step.Decision {
	return step.Wait{Reason: reasons.RotatingCA, Lock: step.GiveBack, Message: fmt.Sprintf(format, args...)}
}
