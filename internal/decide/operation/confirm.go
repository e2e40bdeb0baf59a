package operation

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// CheckConfirmed refuses an operation that destroys data, unless its confirmation is the UID of its object. A manifest cannot have that
// value before the object exists, so each confirmation is used once.
func CheckConfirmed(confirmation, uid string) *guard.Refusal {
	switch confirmation {
	case "":
		return guard.Refuse(reasons.NotConfirmed, fmt.Sprintf("Review status.plan, and set spec.confirm to %q", uid),
			"The operation destroys data and is not confirmed")
	case uid:
		return nil
	}
	return guard.Refuse(reasons.NotAcknowledged, "If it has already run, delete it, also from Git. Otherwise create it without spec.confirm",
		"The value of spec.confirm belongs to another operation, so nothing was changed")
}

// RefuseCancel returns the refusal for the cancellation of a CA rotation after phase Accept. Some machines may already need the new CA.
func RefuseCancel(name string) *guard.Refusal {
	return guard.Refuse(reasons.NotCancelable, "To keep the cluster in its current phase, set spec.paused to true. Other operations can "+
		"run meanwhile", "TalosOperation %s has started phase Swap of a CA rotation, so it cannot be canceled", name)
}
