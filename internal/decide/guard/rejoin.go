package guard

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// rejoinChecks run before the member of a machine that lost its disk is removed, so that the machine can rejoin. The control plane count
// is not checked, because the machine stays in the cluster and its old member can never recover.
var rejoinChecks = []check{
	leaderIsMissing, listIsUnknown, votersDisagree, alarmIsRaised, learnerIsPresent, quorumWouldBreak, survivorIsUnhealthy, memberIsUnmapped,
}

// Rejoin refuses to remove the dead member of a control plane that lost its disk, and to let the machine rejoin, unless the other voters
// are healthy, agree and have quorum without it. It also applies to an even control plane count: a rejoin does not make that state worse,
// and the dead member blocks every other fix.
func Rejoin(f facts.Cluster, t facts.MachineID) *Refusal {
	if r := runChecks(f, t, false, rejoinChecks); r != nil {
		return r
	}
	return Cordons(f, t)
}

// survivorIsUnhealthy refuses while another voter needs repair. It ignores voters that have also lost their disks, because only a rejoin
// repairs them and the machines would wait for each other.
func survivorIsUnhealthy(g quorumState) *Refusal {
	var unhealthy []string
	for _, name := range g.unhealthyVoters() {
		if !slices.ContainsFunc(g.f.Machines, func(m facts.Machine) bool { return m.Name == name && isInMaintenance(m) }) {
			unhealthy = append(unhealthy, name)
		}
	}
	if len(unhealthy) == 0 {
		return nil
	}
	return Refuse(reasons.OtherMemberUnhealthy, repairAdvice(unhealthy), "%s has lost its disk, and only %d of %d etcd "+
		"voters are known to be healthy", g.m.Name, len(g.healthyVoters()), g.countVoters())
}

// isInMaintenance reports whether the machine is reachable, is in maintenance mode and runs no etcd member.
func isInMaintenance(m facts.Machine) bool {
	live, reachable := m.Live.Get()
	return reachable && live.Mode == facts.Maintenance && etcd.Running(m) == 0
}
