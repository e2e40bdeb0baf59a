package topology

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// checkApprovedIdentity returns an error unless an approved machine is listed with the identity that was approved. Otherwise a user
// without permission to approve could transfer the approval to another machine.
func (m Machine) checkApprovedIdentity(l *roster.Machine) error {
	if field, was, listed := m.Identity.Difference(identify.Of(l.Parameters)); field != "" {
		return fmt.Errorf("machine %q was approved with %s %q but is now listed with %q and without approved: true. Set approved: true "+
			"for it, which requires permission to approve machines, or set %s back to %q", l.Name, field, was, listed, field, was)
	}
	return nil
}
