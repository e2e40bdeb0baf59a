package step

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// An Outcome is what became of one pass over a disruption, to be told to people.
type Outcome struct {
	Result Result
	// Step that was taken, or was to be.
	Step Step
	// Machine is the target of that step.
	Machine facts.MachineID
	// Reason of a wait or a refusal.
	Reason  reasons.Reason
	Message string
	// Cause is the error behind a wait or a refusal, if there is one.
	Cause error
	// Next is true in a wait for a few that go first.
	Next bool
	// Irreversible is true once there is only forward.
	Irreversible bool
	// Seen is what was decided on. It has no machines if the pass ended before that.
	Seen facts.Cluster
	// Elsewhere is true if another process does the same work: this one comes back after a while that grows.
	Elsewhere bool
	// Before is what the last long call of the disruption failed with. It proves nothing.
	Before error
}

// A Result is an outcome in one word.
type Result int

const (
	// Acted means that one step was taken, and that there is a next one to take soon.
	Acted Result = 1 + iota
	// Underway means that a step takes longer than a pass, and is not done.
	Underway
	// Waits means that nothing can be done now.
	Waits
	// Refused means that a guard does not let the disruption go on.
	Refused
	// Rejected means that the machine does not take what it was sent, and is as it was.
	Rejected
	// Failed means that the step was not taken, or not surely.
	Failed
	// Finished means that nothing is left to do.
	Finished
)
