package removal

import (
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

const (
	// maxVirtualIPMoves limits the attempts, because a virtual IP returns to the machine if no other control plane node is configured for it.
	maxVirtualIPMoves = 3
	// virtualIPMoveInterval is the time for one attempt. Talos resigns when it removes the status of the API server pod. After a kubelet
	// restart, it reads that status only every 15 seconds, and another restart has no effect until then.
	virtualIPMoveInterval = 30 * time.Second
)

// moveVirtualIP precedes the etcd leave. The holder of a virtual IP is elected through its own etcd member, so it cannot resign after the
// leave. The address would then be unavailable until the lease of the election expires, for up to a minute.
func (r removal) moveVirtualIP() step.Decision {
	if !r.Cluster.TargetOf(r.Machine).MayHoldVirtualIP || r.Machine.Record == nil {
		return nil
	}
	record := *r.Machine.Record
	switch {
	case r.Cluster.TakenAt.Sub(record.VirtualIPMoveAt).Abs() < virtualIPMoveInterval: // Another replica may have recorded a later time.
		return r.Wait(reasons.MoveVirtualIP, "Waiting for %s to release the virtual IP (attempt %d of %d). "+
			"Resumes automatically within %s", r.Machine.Name, record.VirtualIPMoves, maxVirtualIPMoves, virtualIPMoveInterval)
	case record.VirtualIPMoves >= maxVirtualIPMoves:
		return nil
	}
	record.VirtualIPMoves, record.VirtualIPMoveAt = record.VirtualIPMoves+1, r.Cluster.TakenAt
	return withRecord(r.Act(step.MoveVirtualIP, "Restarting the kubelet of %s, so that another control plane takes over the virtual IP",
		r.Machine.Name), record)
}

// virtualIPNote returns a message suffix for a machine that leaves etcd although all attempts have failed.
func (r removal) virtualIPNote() string {
	if !r.Cluster.TargetOf(r.Machine).MayHoldVirtualIP {
		return ""
	}
	return ". The machine may still hold the virtual IP, which is then unavailable for up to a minute"
}
