package guard

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// rejoinChecks run before the member of a machine that lost its disk is removed, so that the machine can rejoin. The control plane count
// is not checked, because the machine stays in the cluster and its old member can never recover.
var lost = []check{
	leaderIsMissing, listIsUnknown, votersDisagree, alarmIsRaised, learnerIsPresent, quorumWouldBreak, survivorIsSick, memberIsUnmapped,
}

// Rejoin refuses to remove the dead member of a control plane that lost its disk, and to let the machine rejoin, unless the other voters
// are healthy, agree and have quorum without it. It also applies to an even control plane count: a rejoin does not make that state worse,
// and the dead member blocks every other fix.
func Rejoin(f facts.Cluster, t facts.MachineID) *Refusal {
	if r := judge(f, t, false, lost); r != nil {
		return r
	}
	return Cordons(f, t)
}

// survivorIsUnhealthy refuses while another voter needs repair. It ignores voters that have also lost their disks, because only a rejoin
// repairs them and the machines would wait for each other.
func survivorIsSick(g vote) *Refusal {
	var unhealthy []string
	for _, name := range g.sick() {
		if !slices.ContainsFunc(g.f.Machines, func(m facts.Machine) bool { return m.Name == name && isBlank(m) }) {
			unhealthy = append(unhealthy, name)
		}
	}
	if len(unhealthy) == 0 {
		return nil
	}
	return Refuse(reasons.OtherMemberUnhealthy, repair(unhealthy), "%s has lost its disk, and only %d of %d etcd "+
		"voters are known to be healthy", g.m.Name, len(g.up()), g.voters())
}

// isInMaintenance reports whether the machine is reachable, is in maintenance mode and runs no etcd member.
func isBlank(m facts.Machine) bool {
	live, reachable := m.Live.Get()
	return reachable && live.Mode == facts.Maintenance && etcd.Running(m) == 0
}
