package taloscluster

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
)

// unknown is what status shows for whatever is not known.
const unknown = "unknown"

// unknownCount is a count that is not known.
const unknownCount = -1

// etcdHealth is the health of etcd as status, conditions and metrics show it. What it is, is for decide/etcd to say.
type etcdHealth struct {
	leader          string
	term            int64
	members         []v1alpha1.EtcdMemberObservation
	voters, healthy int // unknownCount if no voter gave its list.
	reason          xpv2.ConditionReason
	message         string
}

// healthOf says in words how etcd is.
func healthOf(f facts.Cluster) etcdHealth {
	is := etcd.HealthOf(f)
	h := etcdHealth{voters: unknownCount, healthy: unknownCount}
	if (is.Verdict == etcd.Untold || is.Verdict == etcd.QuorumLost) && install.IsClusterStarting(f) {
		if f.Bootstrapped != "" || etcd.Begun(f) {
			h.reason, h.message = reasons.Bootstrapping, "etcd is starting"
			return h
		}
		is.Verdict = etcd.NotBegun
	}
	switch is.Verdict {
	case etcd.NotBegun:
		h.reason, h.message = reasons.EtcdNotBootstrapped, "Etcd is not bootstrapped yet"
		return h
	case etcd.Untold:
		h.reason, h.message = reasons.EtcdUnknown, "No control plane returns the etcd member list"+whyNoMemberList(f)
		return h
	case etcd.QuorumLost, etcd.Degraded, etcd.Well, etcd.Split:
	}
	h.voters, h.healthy, h.leader = is.Voters, is.Serving, leaderOf(f, is.Leader)
	h.term = int64(is.Term) //nolint:gosec // one more each election
	for _, m := range is.Members {
		h.members = append(h.members, v1alpha1.EtcdMemberObservation{
			ID: memberHex(m.ID), Machine: m.Machine, Learner: m.Learner, Healthy: healthWord(m.Serves), Alarms: m.Alarms,
			DatabaseMiB: databaseOf(f, m.ID), StorageVersion: viewOf(f, m.ID).Storage,
		})
	}
	count := fmt.Sprintf("%d of %d voters are healthy", h.healthy, h.voters)
	switch is.Verdict {
	case etcd.QuorumLost:
		h.reason = reasons.QuorumLost
		h.message = fmt.Sprintf("Etcd has no leader: %s, %d are needed. Bring control planes back. If too many are gone for good, create a "+
			"TalosOperation of kind EtcdRestore", count, etcd.Majority(h.voters))
	case etcd.Split:
		h.reason, h.message = reasons.EtcdSplit, splitMessage(etcd.Stale(f))
	case etcd.Degraded:
		h.reason, h.message = reasons.EtcdDegraded, joinDetails(count, troublesOf(f, is))
	default:
		h.reason, h.message = reasons.EtcdAllHealthy, joinDetails(count, nil)
	}
	return h
}

// splitMessage describes two etcd clusters behind one endpoint. stale names the machines with old data, if they are known.
func splitMessage(stale []string) string {
	which := "The command talosctl etcd members shows which cluster each control plane is in"
	if len(stale) > 0 {
		which = "These machines have the old data: " + strings.Join(stale, ", ")
	}
	return "The control planes serve two different etcd clusters, so a write can reach either one. " + which +
		". Reset all machines with old data at the same time, so that they join the current cluster: talosctl reset --graceful=false " +
		"--reboot --system-labels-to-wipe EPHEMERAL (and ETCD, if the machine has that volume)"
}

// alarmMessage describes an active etcd alarm, or is empty. etcd rejects writes while any member has an alarm.
func alarmMessage(f facts.Cluster) string {
	alarms, _ := f.Etcd.Alarms.Get()
	if len(alarms) == 0 {
		return ""
	}
	return fmt.Sprintf("etcd rejects writes, because %s has the alarm %s. For NOSPACE, create a TalosOperation of kind EtcdDefragment. "+
		"When the cause is fixed, disarm the alarm: talosctl etcd alarm disarm", etcd.Name(f, alarms[0].Member), alarms[0].Name)
}

// viewOf is what a member said of itself; empty if it did not answer.
func viewOf(f facts.Cluster, id facts.MemberID) facts.View {
	i := slices.IndexFunc(f.Etcd.Views, func(v facts.View) bool { return v.Self == id })
	if i < 0 {
		return facts.View{}
	}
	return f.Etcd.Views[i]
}

// databaseOf is how many MiB the database of a member has, rounded up to about an eighth: each change of a status wakes whoever watches it.
func databaseOf(f facts.Cluster, id facts.MemberID) int64 {
	mib := (viewOf(f, id).Size + 1<<20 - 1) >> 20
	step := int64(1) << max(bits.Len64(uint64(max(mib, 0)))-4, 0)
	return (mib + step - 1) / step * step
}

// leaderOf names the leader by its machine, or else by its ID.
func leaderOf(f facts.Cluster, id facts.MemberID) string {
	if m, ok := etcd.Owner(f, id); ok && id != 0 {
		return m.Name
	}
	return memberHex(id)
}

// troublesOf says what is not well, member by member.
func troublesOf(f facts.Cluster, h etcd.Health) []string {
	var troubles []string
	for _, m := range h.Members {
		if m.Unstarted {
			troubles = append(troubles, unstartedLearner(f, m))
			continue
		}
		troubles = append(troubles, troublesOfMember(m)...)
	}
	switch {
	case !f.Etcd.Alarms.IsKnown():
		troubles = append(troubles, "its alarms are not known: "+f.Etcd.Alarms.Why())
	case len(troubles) == 0:
		troubles = append(troubles, "an alarm is raised for no member that is listed")
	}
	return troubles
}

// unstartedLearner says what a learner is that was added and is not started yet. It is what every control plane is for some
// seconds while it joins. Talos before 1.14 does not go on with one that was left behind, etcd takes one learner at a time, and
// removing one that is just starting breaks its machine: so a person decides, after a while.
func unstartedLearner(f facts.Cluster, m etcd.Condition) string {
	if slices.ContainsFunc(f.Machines, func(o facts.Machine) bool { return o.Name == m.AddedFor && install.Check(f, o).IsNormal() }) {
		return m.AddedFor + " is joining as a learner"
	}
	by, ask := "", "<a control plane that runs etcd>"
	if m.AddedFor != "" {
		by = " for " + m.AddedFor
	}
	if voters := etcd.Voters(f, ""); len(voters) > 0 {
		machine, _ := f.Machine(voters[0].Machine)
		ask = machine.Address
	}
	return fmt.Sprintf("member %s was added%s as a learner and is not started yet. No other can join meanwhile. If it stays so for more "+
		"than ten minutes, "+
		"remove it with: talosctl -n %s etcd remove-member %s", memberHex(m.ID), by, ask, memberHex(m.ID))
}

func troublesOfMember(m etcd.Condition) []string {
	name := m.Machine
	if name == "" {
		name = "member " + memberHex(m.ID) + ", which no TalosMachine runs,"
	}
	var ts []string
	switch {
	case m.Learner:
		ts = append(ts, name+" is a learner")
	case facts.Is(m.Serves, false):
		ts = append(ts, name+" is unhealthy")
	case !m.Serves.IsKnown():
		ts = append(ts, name+" does not answer")
	}
	for _, a := range m.Alarms {
		ts = append(ts, name+" has alarm "+a)
	}
	return ts
}

// whyNoMemberList returns, for each approved control plane, why it did not return the etcd member list.
func whyNoMemberList(f facts.Cluster) string {
	var why []string
	for _, m := range f.Machines {
		if !m.IsApprovedControlPlane() {
			continue
		}
		live, _ := m.Live.Get()
		id, isMember := live.Member.Get()
		cause := cmp.Or(m.Live.Why(), live.Member.Why())
		if isMember {
			cause = viewOf(f, id).Members.Why()
		}
		if cause != "" {
			why = append(why, m.Name+": "+cause)
		}
	}
	if len(why) == 0 {
		return ""
	}
	return ": " + strings.Join(why, "; ")
}

func healthWord(k facts.Known[bool]) string {
	switch healthy, known := k.Get(); {
	case !known:
		return unknown
	case healthy:
		return "yes"
	default:
		return "no"
	}
}

func memberHex(id facts.MemberID) string { return v1alpha1.FormatMemberID(uint64(id)) }

// joinDetails joins a statement and what qualifies it.
func joinDetails(statement string, more []string) string {
	if len(more) == 0 {
		return statement
	}
	return statement + "; " + strings.Join(more, ", ")
}
