package removal

import (
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// CheckWorkloads refuses the removal of a working machine that would lose local data. A failed machine leaves etcd and is replaced
// regardless, and only the destruction of its disk waits.
func CheckWorkloads(f facts.Cluster, m facts.Machine) *guard.Refusal {
	if hasFailed(f, m) || f.Teardown || m.IsKeptOut() || wasReset(m) {
		return nil
	}
	if r := volume.CheckLocal(f, m); r != nil || m.Record != nil {
		return r
	}
	return volume.CheckReplicas(m)
}

// failureTime is how long a Node must be NotReady before its workloads count as lost. Kubernetes evicts their pods after the same time.
const failureTime = 5 * time.Minute

// hasFailed reports whether a machine no longer runs its workloads or its etcd member. A short outage or an unreachable Talos API does not
// count, because it would start a removal that was waiting for consent.
func hasFailed(f facts.Cluster, m facts.Machine) bool {
	live, _ := m.Live.Get()
	node, isKnown := m.Node.Get()
	isDown := !node.Exists || (!node.NotReadySince.IsZero() && f.TakenAt.Sub(node.NotReadySince) >= failureTime)
	return live.Mode == facts.Maintenance || m.Untouched || (isKnown && isDown) || etcd.IsUnhealthy(f, m)
}

// wasReset reports whether the removal has passed the check of the local volumes for the last time.
func wasReset(m facts.Machine) bool { return m.Record != nil && m.Record.Resets > 0 }

func (r removal) checkWorkloads() step.Decision {
	return step.RefuseIf(CheckWorkloads(r.Cluster, r.Machine))
}

// keepLocalVolumes precedes the destruction of the disk. The wait for consent can last indefinitely, so the machine is kept out of etcd and
// no other work waits for it.
func (r removal) keepLocalVolumes() step.Decision {
	refusal := volume.CheckLocal(r.Cluster, r.Machine)
	switch {
	case refusal == nil, wasReset(r.Machine):
		return nil
	case refusal.Reason != reasons.LocalVolumes, r.Machine.IsKeptOut():
		return r.Wait(refusal.Reason, "%s", refusal.Error())
	}
	return r.keepOut("and keeps its local volumes")
}

// keepOut records that the machine no longer counts, so that no other work waits for its wipe.
func (r removal) keepOut(why string) step.Decision {
	record := r.newRecord(false)
	if r.Machine.Record != nil {
		record = *r.Machine.Record
	}
	record.KeptOut = true
	return withRecord(r.Act(step.Record, "Recording that %s stays out of the cluster %s", r.Machine.Name, why), record)
}

// releaseLocalVolumes is the last step before a removal is complete, after which the disk of a disposable machine is destroyed. It deletes
// the claims of expendable volumes, because their pods could not start on any other Node.
func (r removal) releaseLocalVolumes() step.Decision {
	if r.isUntouched() || r.Cluster.Teardown {
		return nil
	}
	if r.Machine.Disposable {
		if d := r.keepLocalVolumes(); d != nil {
			return d
		}
	}
	if r.Machine.Expendable != "" && !r.Machine.LocalVolumes.IsKnown() {
		return r.Wait(reasons.VolumesUnknown, "The expendable volumes of %s cannot be read (%s). Resumes automatically when the "+
			"Kubernetes API of the workload cluster lists them", r.Machine.Name, r.Machine.LocalVolumes.Why())
	}
	lost := volume.Expendable(r.Machine)
	if len(lost) == 0 {
		return nil
	}
	a := r.actIrreversibly(step.DeleteClaims, "Deleting the claims of the expendable volumes %s", volume.Describe(lost))
	a.Volumes = lost
	return a
}
