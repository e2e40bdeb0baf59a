package step

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// unrestricted are the steps that need no access to the machine. They undo the provider's own cordon, or write only to the management
// cluster at the end of a removal.
var unrestricted = []Step{Uncordon, Release}

// EnforcePolicy replaces a step if a gate stops all steps, or if the TalosMachine does not grant the access that the workflow needs. The
// runner applies it to the decisions of every workflow.
func EnforcePolicy(f facts.Cluster, d Decision, access facts.Access) Decision {
	a, isStep := d.(Act)
	if !isStep || slices.Contains(unrestricted, a.Step) {
		return d
	}
	m, _ := f.Machine(a.Machine)
	if wait := NewTarget(f, m).WaitAtGate(gate.Step); wait != nil {
		return NewTarget(f, m).SetLockAction(wait, m.Record != nil || m.Config.Unverified, false)
	}
	if a.Step == Rotate { // It writes only to the PKI Secret.
		return d
	}
	refusal := guard.Policy(m, access)
	if refusal == nil && (a.Step == RemoveMember || a.Step == RemoveLostMember) {
		refusal = guard.Peer(f, m.ID)
	}
	if refusal == nil {
		return d
	}
	return NewTarget(f, m).SetLockAction(Refuse{Refusal: refusal}, false, false)
}
