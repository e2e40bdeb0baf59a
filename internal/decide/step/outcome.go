package step

import (
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// An Outcome is the result of one reconcile of a disruption. Controllers report it in conditions and events.
type Outcome struct {
	Result Result
	// Step is the step that was executed or attempted.
	Step Step
	// Machine is the target of the step.
	Machine facts.MachineID
	// Reason is the reason for a wait or a refusal.
	Reason  reasons.Reason
	Message string
	// Cause is the underlying error of a wait or a refusal, if any.
	Cause error
	// Next is true if the machine is waiting behind only a few other machines.
	Next bool
	// Irreversible is true after the point of no return.
	Irreversible bool
	// Observed holds the facts that the decision was based on. It has no machines if the reconcile ended before the decision.
	Observed facts.Cluster
	// Elsewhere is true if another process is running the same disruption. This process then retries with backoff.
	Elsewhere bool
	// LastCallErr is the error of the last background call of the disruption. It does not prove that the call had no effect.
	LastCallErr error
}

// A Result classifies an Outcome.
type Result int

const (
	// Acted means that one step was executed and that the next step should follow soon.
	Acted Result = 1 + iota
	// Underway means that a step is still running in the background.
	Underway
	// Waits means that no step can be executed yet.
	Waits
	// Refused means that a guard blocks the disruption.
	Refused
	// Rejected means that the machine rejected the request and is unchanged.
	Rejected
	// Failed means that the step failed or may not have been executed.
	Failed
	// Finished means that the disruption is complete.
	Finished
)
