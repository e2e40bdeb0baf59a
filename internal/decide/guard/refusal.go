package guard

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// A Refusal is a decision not to act. It is an error so that it cannot be dropped silently.
type Refusal struct {
	Reason reasons.Reason
	// Message says what was found, with the numbers before and after; without a full stop.
	Message string
	// WayOut says what a person can do about it; without a full stop.
	WayOut string
	// CoversPolicies is true if WayOut already explains how to change spec.managementPolicies.
	CoversPolicies bool
}

// CoveringPolicies sets CoversPolicies and returns the refusal.
func (r *Refusal) CoveringPolicies() *Refusal {
	r.CoversPolicies = true
	return r
}

// Error is both sentences.
func (r *Refusal) Error() string { return r.Message + ". " + r.WayOut + "." }

// Refuse says what was found, and before it the way out.
func Refuse(r reasons.Reason, wayOut, format string, args ...any) *Refusal {
	return &Refusal{Reason: r, Message: fmt.Sprintf(format, args...), WayOut: wayOut}
}
