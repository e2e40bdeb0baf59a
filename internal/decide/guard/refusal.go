package guard

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Refusal is a decision not to act. It implements error so that callers cannot ignore it silently.
type Refusal struct {
	Reason reasons.Reason
	// Message describes the problem, including any counts before and after the disruption. It has no final period.
	Message string
	// NextStep describes how a user can resolve the problem. It has no final period.
	NextStep string
	// CoversPolicies is true if NextStep already explains how to change spec.managementPolicies.
	CoversPolicies bool
}

// CoveringPolicies sets CoversPolicies and returns the refusal.
func (r *Refusal) CoveringPolicies() *Refusal {
	r.CoversPolicies = true
	return r
}

// OrOrphan appends advice to orphan machine m, unless that would destroy the machine. It returns the refusal.
func (r *Refusal) OrOrphan(m facts.Machine, advice string) *Refusal {
	if !m.CanOrphan() {
		return r
	}
	r.NextStep += ". " + advice
	return r.CoveringPolicies()
}

// Error returns the message followed by the next step.
func (r *Refusal) Error() string { return strings.TrimSuffix(r.Message+". "+r.NextStep, ". ") + "." }

// Refuse returns a Refusal with the given reason, next step and formatted message.
func Refuse(r reasons.Reason, nextStep, format string, args ...any) *Refusal {
	return &Refusal{Reason: r, Message: fmt.Sprintf(format, args...), NextStep: nextStep}
}
