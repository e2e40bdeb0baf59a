package removal

import "github.com/maesh/provider-ichor/internal/decide/step"

// maxVirtualIPMoves limits the attempts, because a virtual IP returns to the machine if no other control plane node is configured for it.
const maxVirtualIPMoves = 3

// moveVirtualIP precedes the etcd leave. The holder of a virtual IP is elected through its own etcd member, so it cannot resign after the
// leave. The address would then be unavailable until the lease of the election expires, for up to a minute.
func (r removal) moveVirtualIP() step.Decision {
	if !r.Machine.MayHoldVirtualIP || r.Machine.Record == nil || r.Machine.Record.VirtualIPMoves >= maxVirtualIPMoves {
		return nil
	}
	record := *r.Machine.Record
	record.VirtualIPMoves++
	return withRecord(r.Act(step.MoveVirtualIP, "Restarting the kubelet of %s, so that another control plane takes over the virtual IP",
		r.Machine.Name), record)
}

// virtualIPNote returns a message suffix for a machine that leaves etcd although all attempts have failed.
func (r removal) virtualIPNote() string {
	if !r.Machine.MayHoldVirtualIP {
		return ""
	}
	return ". The machine may still hold the virtual IP, which is then unavailable for up to a minute"
}
