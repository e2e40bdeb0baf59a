// Package rejoin decides whether a machine in maintenance mode is new or has lost its disk, and which steps must precede its install. It
// must never treat unknown membership as absent. A joining control plane removes any etcd member with its name, which bypasses the
// guards, and an install may overwrite a different disk than before.
//
//	never a member   install
//	former member    wait for the rejoin annotation; then install a worker; for a control plane, take the lock,
//	                 run the guards, remove its dead member, install, and release the lock when it is a voter again
//	etcd data lost   the same, but without the lock, because no member can be queried; Bootstrap is never resent
//
// A machine that is installing Talos 1.14 can also receive its first configuration again.
//
// The Node is kept, because deleting it would lose its labels. The UUID is unchanged, so the kubelet adopts the Node, terminates the pods
// that no longer exist and starts the assigned pods. Kubernetes detaches the old volumes.
package rejoin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// Next returns the next decision for machine t if it is in maintenance mode. An Install step with Free set needs no lock.
func Next(f facts.Cluster, t facts.MachineID) step.Decision {
	m, ok := f.Machine(t)
	switch live, known := m.Live.Get(); {
	case ok && !known: // The lock is kept because the machine may be rebooting after its installation.
		return step.Wait{
			Reason: reasons.DiskLost, Lock: step.Keep, Message: fmt.Sprintf("%s stopped responding (%s); retrying", m.Name, m.Live.Why()),
		}
	case ok && live.Mode != facts.Maintenance:
		return step.Done{}
	}
	if refusal := guard.Identity(f, t); refusal != nil {
		return refuse(refusal)
	}
	if reason, message := gate.Closed(f, m, gate.Step); reason != "" { // A first configuration does not pass through the runner.
		return step.Wait{Reason: reason, Message: message, Lock: step.ReleaseLock}
	}
	l := newCandidate(f, m)
	lost, unknown := l.wasMember()
	switch {
	case unknown != nil:
		return refuse(unknown)
	case !lost:
		return l.install(true, "Applying the initial configuration to %s", m.Name)
	case m.Rejoin != l.membershipID:
		return step.Wait{Reason: reasons.DiskLost, Message: l.diskLostMessage(), Lock: step.ReleaseLock}
	case m.Role == facts.Worker, l.isEtcdDataLost():
		return l.install(true, "Reinstalling %s on %s", m.Name, m.Disk)
	}
	return l.rejoinControlPlane()
}

// Lost reports whether machine t is known to be a former cluster member that is now in maintenance mode.
func Lost(f facts.Cluster, t facts.MachineID) bool {
	m, _ := f.Machine(t)
	if live, _ := m.Live.Get(); live.Mode != facts.Maintenance || guard.Identity(f, t) != nil {
		return false
	}
	lost, _ := newCandidate(f, m).wasMember()
	return lost
}

// CheckVolumes refuses a reinstall that may overwrite local volumes without consent. If the etcd data is lost, no API can list the
// volumes, and the reinstall of a control plane is the way to a restore.
func CheckVolumes(f facts.Cluster, m facts.Machine) *guard.Refusal {
	if m.HasTalos || (candidate{f: f, m: m}).isEtcdDataLost() {
		return nil
	}
	return volume.CheckOverwrite(f, m)
}

func refuse(r *guard.Refusal) step.Decision { return step.Refuse{Refusal: r, Lock: step.ReleaseLock} }

func (l candidate) install(free bool, format string, args ...any) step.Decision {
	a := step.NewTarget(l.f, l.m).Act(step.Install, format, args...)
	a.Free = free
	return a
}

// A candidate holds the facts for one machine in maintenance mode.
type candidate struct {
	f facts.Cluster
	m facts.Machine
	// membershipID is the value that the rejoin annotation must have.
	membershipID string
	// etcd is the membership of the machine as reported by the other control planes.
	etcd etcd.Finding
}

func newCandidate(f facts.Cluster, m facts.Machine) candidate {
	l := candidate{f: f, m: m, membershipID: MembershipID(m)}
	if id := findMemberByHostname(f, m); id != 0 {
		// Treat a member with the same name as the machine's own, because Talos removes it by name when the machine joins.
		l.m.LastMember = id
		l.f.Machines = slices.Clone(f.Machines)
		l.f.Machines[slices.IndexFunc(f.Machines, func(o facts.Machine) bool { return o.ID == m.ID })] = l.m
	}
	l.etcd = l.findMembership()
	return l
}

// findMemberByHostname returns the etcd member that has the machine's hostname and that no other machine runs, or zero.
func findMemberByHostname(f facts.Cluster, m facts.Machine) facts.MemberID {
	for _, v := range etcd.Voters(f, m.ID) {
		members, _ := v.Members.Get()
		for _, e := range members {
			if owner, owned := etcd.Owner(f, e.ID); e.Name == m.Hostname && (!owned || owner.ID == m.ID) {
				return e.ID
			}
		}
	}
	return 0
}

// findMembership returns the etcd membership of the machine. A machine in maintenance mode runs no member. If it has no recorded member
// ID and no member has its name, one healthy voter therefore proves that it is absent, even if other members are unidentified. The
// machine is also absent if etcd was never bootstrapped.
func (l candidate) findMembership() etcd.Finding {
	hasMemberList := slices.ContainsFunc(etcd.Healthy(etcd.Voters(l.f, l.m.ID)), func(v facts.View) bool { return v.Members.IsKnown() })
	if l.m.Role == facts.Worker || !l.isBootstrapped() || (hasMemberList && len(etcd.IDs(l.m)) == 0) {
		return etcd.Finding{State: etcd.Absent}
	}
	return etcd.Find(l.f, l.m)
}

// isBootstrapped reports whether a bootstrap is recorded or etcd is known to have run.
func (l candidate) isBootstrapped() bool { return l.f.Bootstrapped != "" || etcd.HasStarted(l.f) }

// wasMember reports whether the machine was a cluster member, or returns a refusal if that cannot be determined. A recorded membership is
// sufficient. The record may be missing after a restore or on an older object. An etcd member or a Node with the machine's UUID then
// counts as evidence, as does the Bootstrap record if etcd is unreachable.
func (l candidate) wasMember() (bool, *guard.Refusal) {
	node, known := l.m.Node.Get()
	bootstrapped := l.etcd.State == etcd.Unknown && l.f.Bootstrapped != "" && strings.EqualFold(l.f.Bootstrapped, l.uuid())
	mayHaveNode := l.m.HardwareAddress != "" && len(l.m.LeftoverNodes) > 0 // A shared UUID cannot rule out a Node with its hostname.
	switch {
	case l.hasJoinRecord(), node.Exists, mayHaveNode, bootstrapped, l.etcd.State == etcd.Listed, l.etcd.State == etcd.Vanishing:
		return true, nil
	case l.etcd.State == etcd.Unknown:
		return false, guard.Rejoin(l.f, l.m.ID)
	case l.m.Role == facts.Worker && !known && l.isBootstrapped():
		return false, &guard.Refusal{
			Reason: reasons.UnknownMembers,
			Message: fmt.Sprintf("%s is in maintenance mode, and the provider cannot determine whether it was a cluster member before: %s",
				l.m.Name, l.m.Node.Why()),
			NextStep: "The machine is not configured until its Node can be read. Bring the Kubernetes API of the workload cluster back " +
				"online. Resumes automatically when the API is reachable",
		}
	}
	return false, nil
}

// hasJoinRecord reports whether a membership is recorded for this machine, rather than for an earlier machine of the same TalosMachine.
func (l candidate) hasJoinRecord() bool {
	uuid, _, _ := strings.Cut(l.m.Joined, "/")
	return uuid != "" && (l.uuid() == "" || strings.EqualFold(uuid, l.uuid()))
}

func (l candidate) uuid() string { return uuidOf(l.m) }

// isEtcdDataLost reports whether every other control plane is reachable and is known to have no etcd data.
func (l candidate) isEtcdDataLost() bool {
	return l.m.Role == facts.ControlPlane && !slices.ContainsFunc(l.f.Machines, func(o facts.Machine) bool {
		live, reachable := o.Live.Get()
		return o.ID != l.m.ID && o.IsApprovedControlPlane() && (!reachable || etcd.MayHaveData(live))
	})
}

// AwaitsRestore reports whether a control plane is waiting for a user to restore etcd. It is a former member that is configured, and
// neither it nor any other control plane has etcd data.
func AwaitsRestore(f facts.Cluster, m facts.Machine) bool {
	live, _ := m.Live.Get()
	l := candidate{f: f, m: m}
	return l.hasJoinRecord() && facts.Is(live.EtcdService, "Preparing") && !etcd.MayHaveData(live) && l.isEtcdDataLost()
}

// rejoinControlPlane returns the next step for a control plane whose rejoin a user has confirmed.
func (l candidate) rejoinControlPlane() step.Decision {
	if l.etcd.State == etcd.Absent {
		return l.install(false, "Reinstalling %s on %s. It rejoins etcd after the install", l.m.Name, l.m.Disk)
	}
	if refusal := guard.Rejoin(l.f, l.m.ID); refusal != nil {
		return refuse(refusal)
	}
	t := step.NewTarget(l.f, l.m)
	if d := step.First(
		t.WaitIfPaused,
		func() step.Decision { return t.WaitIfHeld(l.m.Name, "Its old etcd member has not been removed") },
	); d != nil {
		return t.SetLockAction(d, false, false)
	}
	a := t.Act(step.RemoveLostMember, "%s has lost its disk. Removing its old etcd member %x through another control plane",
		l.m.Name, uint64(l.etcd.Member.ID))
	a.Member = l.etcd.Member.ID
	return a
}

// diskLostMessage explains that the machine has lost its disk, and lists the possible next steps.
func (l candidate) diskLostMessage() string {
	text := fmt.Sprintf("%s was a cluster member and is now in maintenance mode. Its disk was wiped or replaced, or it booted from "+
		"other media. The provider does not reinstall it without confirmation. If its disk still has the data, boot it from that disk", l.m.Name)
	if l.m.Rejoin != "" {
		text += fmt.Sprintf(". Its annotation ichor.maesh.dev/rejoin: %q is outdated and is ignored", l.m.Rejoin)
	}
	confirm := fmt.Sprintf("annotate this TalosMachine with ichor.maesh.dev/rejoin: %q", l.membershipID)
	switch {
	case l.m.Role == facts.Worker:
		text += fmt.Sprintf(". To remove it, annotate this TalosMachine with ichor.maesh.dev/allow-delete: \"true\" and delete it. To "+
			"reinstall it on %s, %s", l.m.Disk, confirm)
	case l.isEtcdDataLost():
		text += fmt.Sprintf(". Otherwise the etcd data is lost, because no other control plane has a copy. Without an etcd snapshot, "+
			"delete the TalosCluster and re-create it. With a snapshot, reinstall the machine on %s: %s. When its etcd service is in state "+
			"Preparing, run talosctl bootstrap --recover-from=<snapshot>", l.m.Disk, confirm)
	default:
		text += fmt.Sprintf(". To replace it with another machine, approve the replacement first, and then delete this TalosMachine. To "+
			"remove its old etcd member and reinstall it on %s, %s", l.m.Disk, confirm)
	}
	return text
}
