package taloscluster

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
)

// unknown is the status value for information that is not available.
const unknown = "unknown"

// unknownCount represents a count that is not available.
const unknownCount = -1

// etcdHealth holds the etcd health for the status, conditions and metrics. Package decide/etcd evaluates it.
type etcdHealth struct {
	leader          string
	term            int64
	members         []v1alpha1.EtcdMemberObservation
	voters, healthy int // unknownCount if no voter returned the member list.
	reason          xpv2.ConditionReason
	message         string
	// unconfirmedSince is when etcd stopped reporting its leader, its members or its alarms, or nil.
	unconfirmedSince *metav1.Time
	// isBriefGap is true while an election or a slow query explains that. The conditions then keep their values.
	isBriefGap bool
}

// maxGap is how long etcd may need to elect a leader after a member has left, or to respond to a query for its alarms again.
const maxGap = 30 * time.Second

// after returns the health with the duration of a gap in the reports of etcd, which continues that of the previous observation.
func (h etcdHealth) after(previous v1alpha1.EtcdObservation, f facts.Cluster) etcdHealth {
	isLeaderless := h.reason == reasons.QuorumLost || h.reason == reasons.EtcdUnknown
	lacksAlarms := h.reason == reasons.EtcdDegraded && !f.Etcd.Alarms.IsKnown()
	if !isLeaderless && !lacksAlarms {
		return h
	}
	h.unconfirmedSince = cmp.Or(previous.UnconfirmedSince, new(metav1.NewTime(f.TakenAt).Rfc3339Copy()))
	isExplained := (lacksAlarms && h.healthy == h.voters) || isMemberLeaving(f)
	h.isBriefGap = isExplained && !h.hasLongGap(f)
	return h
}

func (h etcdHealth) hasLongGap(f facts.Cluster) bool {
	return h.unconfirmedSince != nil && f.TakenAt.Sub(h.unconfirmedSince.Time) >= maxGap
}

// isMemberLeaving reports whether the provider is removing an etcd member, and all other control planes respond.
func isMemberLeaving(f facts.Cluster) bool {
	isLeaving := func(m facts.Machine) bool { return m.Record != nil && m.Record.Member != 0 && !m.Removed }
	isSilent := func(m facts.Machine) bool { return m.IsApprovedControlPlane() && m.Record == nil && !m.Live.IsKnown() }
	return slices.ContainsFunc(f.Machines, isLeaving) && !slices.ContainsFunc(f.Machines, isSilent)
}

// healthOf summarizes the etcd health, with a condition reason and message.
func healthOf(f facts.Cluster) etcdHealth {
	is := etcd.HealthOf(f)
	h := etcdHealth{voters: unknownCount, healthy: unknownCount}
	if (is.Verdict == etcd.MembersUnknown || is.Verdict == etcd.QuorumLost) && install.IsClusterStarting(f) {
		if f.Bootstrapped != "" || etcd.HasStarted(f) {
			h.reason, h.message = reasons.Bootstrapping, "etcd is starting"
			return h
		}
		is.Verdict = etcd.NotBootstrapped
	}
	switch is.Verdict {
	case etcd.NotBootstrapped:
		h.reason, h.message = reasons.EtcdNotBootstrapped, "etcd is not bootstrapped yet"
		return h
	case etcd.MembersUnknown:
		h.reason, h.message = reasons.EtcdUnknown, "No control plane returns the etcd member list"+whyNoMemberList(f)
		return h
	case etcd.QuorumLost, etcd.Degraded, etcd.AllHealthy, etcd.Split:
	}
	h.voters, h.healthy, h.leader = is.Voters, is.Serving, leaderOf(f, is.Leader)
	h.term = int64(is.Term) //nolint:gosec // The term increases by one per election.
	for _, m := range is.Members {
		h.members = append(h.members, v1alpha1.EtcdMemberObservation{
			ID: memberHex(m.ID), Machine: m.Machine, Learner: m.Learner, Healthy: formatHealth(m.Healthy), Alarms: m.Alarms,
			DatabaseMiB: databaseMiB(f, m.ID), StorageVersion: viewOf(f, m.ID).Storage,
			UnstartedSince: unstartedSince(f, m),
		})
	}
	count := fmt.Sprintf("%d of %d voters are healthy", h.healthy, h.voters)
	switch is.Verdict {
	case etcd.QuorumLost:
		h.reason = reasons.QuorumLost
		h.message = fmt.Sprintf("etcd has no leader: %s, and %d are required. Bring the failed control planes back online. If too many "+
			"are permanently lost, create a TalosOperation of kind EtcdRestore", count, etcd.Majority(h.voters))
	case etcd.Split:
		h.reason, h.message = reasons.EtcdSplit, splitMessage(etcd.Stale(f))
	case etcd.Degraded:
		h.reason, h.message = reasons.EtcdDegraded, joinDetails(count, etcdProblems(f, is))
		if isOnlyJoining(f, is) {
			h.reason = reasons.MemberJoining
		} else if is.Serving < is.Voters {
			h.message += toleranceNotice(is)
		}
	default:
		h.reason, h.message = reasons.EtcdAllHealthy, joinDetails(count, nil)
	}
	return h
}

// toleranceNotice returns how many more failures etcd tolerates, and the next step, as a message suffix.
func toleranceNotice(h etcd.Health) string {
	spare := ""
	if n := h.Serving - etcd.Majority(h.Voters); n == 0 {
		spare = ". Quorum holds, but one more failure loses it"
	} else if n > 0 {
		spare = fmt.Sprintf(". Quorum holds, and tolerates %d more failure", n)
	}
	return spare + ". Bring the failed voter back online, or replace its machine"
}

// unstartedSince returns when a learner that has not started was first observed, or nil for other members.
func unstartedSince(f facts.Cluster, m etcd.Condition) *metav1.Time {
	switch {
	case !m.Unstarted:
		return nil
	case m.ID == f.UnstartedLearner:
		return new(metav1.NewTime(f.UnstartedSince))
	}
	return new(metav1.NewTime(f.TakenAt).Rfc3339Copy())
}

// isOnlyJoining reports whether a normal install explains every problem of a degraded etcd cluster.
func isOnlyJoining(f facts.Cluster, h etcd.Health) bool {
	alarms, known := f.Etcd.Alarms.Get()
	if install.IsClusterStarting(f) {
		return len(alarms) == 0 // All members are new, and any query can time out while they start.
	}
	return known && len(alarms) == 0 && !slices.ContainsFunc(h.Members, func(m etcd.Condition) bool {
		return len(memberProblems(m)) > 0 && !isJoining(f, m)
	})
}

// isJoining reports whether a member is a learner of a normal install, or was promoted and awaits its first health check.
func isJoining(f facts.Cluster, m etcd.Condition) bool {
	return slices.ContainsFunc(f.Machines, func(o facts.Machine) bool {
		if o.Name != cmp.Or(m.Machine, m.AddedFor) {
			return false
		}
		r := install.Check(f, o)
		return r.IsNormal() && (m.Learner || r.Phase == facts.WaitingForEtcd)
	})
}

// splitMessage describes two etcd clusters behind one endpoint. stale names the machines with old data, if they are known.
func splitMessage(stale []string) string {
	which := "The command talosctl etcd members shows which cluster each control plane is in"
	if len(stale) > 0 {
		which = "These machines have the old data: " + strings.Join(stale, ", ")
	}
	return "The control planes serve two different etcd clusters, so a write can reach either one. " + which +
		". Reset all machines with old data at the same time, so that they join the current cluster: talosctl reset --graceful=false " +
		"--reboot --system-labels-to-wipe EPHEMERAL (and ETCD, if the machine has that volume). The provider does this " +
		"automatically for the machines that the last restore has listed as lost"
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

// viewOf returns the status that a member reported about itself, or an empty view if it did not respond.
func viewOf(f facts.Cluster, id facts.MemberID) facts.View {
	view, _ := facts.Find(f.Etcd.Views, func(v facts.View) bool { return v.Self == id })
	return view
}

// databaseMiB returns the database size of a member in MiB. It rounds up by at most about an eighth, because every status change triggers
// the watchers of the object.
func databaseMiB(f facts.Cluster, id facts.MemberID) int64 {
	mib := (viewOf(f, id).Size + 1<<20 - 1) >> 20
	step := int64(1) << max(bits.Len64(uint64(max(mib, 0)))-4, 0)
	return (mib + step - 1) / step * step
}

// leaderOf returns the machine name of the leader, or its member ID if the machine is unknown.
func leaderOf(f facts.Cluster, id facts.MemberID) string {
	if m, ok := etcd.Owner(f, id); ok && id != 0 {
		return m.Name
	}
	return memberHex(id)
}

// etcdProblems describes the problems of each etcd member.
func etcdProblems(f facts.Cluster, h etcd.Health) []string {
	var problems []string
	for _, m := range h.Members {
		switch {
		case m.AddedFor != "" && m.Learner && isJoining(f, m):
			problems = append(problems, m.AddedFor+" is joining as a learner")
		case m.AddedFor != "" && len(m.Alarms) == 0 && isJoining(f, m):
			problems = append(problems, m.AddedFor+" is joining as a voter")
		case m.Unstarted:
			problems = append(problems, describeUnstartedLearner(f, m))
		default:
			problems = append(problems, memberProblems(m)...)
		}
	}
	switch {
	case !f.Etcd.Alarms.IsKnown():
		problems = append(problems, "cannot read the etcd alarms: "+f.Etcd.Alarms.Why())
	case len(problems) == 0:
		problems = append(problems, "an alarm is active for a member that is not in the member list")
	}
	return problems
}

// describeUnstartedLearner describes a learner that was added but has not started. Every control plane is in this state for a few seconds
// while it joins. bootstrap.NextRepair removes an abandoned one only if it can observe the machine.
func describeUnstartedLearner(f facts.Cluster, m etcd.Condition) string {
	by, address := "", "<a control plane that runs etcd>"
	if m.AddedFor != "" {
		by = " for " + m.AddedFor
	}
	if voters := etcd.Voters(f, ""); len(voters) > 0 {
		machine, _ := f.Machine(voters[0].Machine)
		address = machine.Address
	}
	return fmt.Sprintf("member %s was added%s as a learner and has not started yet, which blocks other members from joining. If this "+
		"lasts longer than ten minutes, remove it with: talosctl -n %s etcd remove-member %s", memberHex(m.ID), by, address, memberHex(m.ID))
}

func memberProblems(m etcd.Condition) []string {
	name := m.Machine
	if name == "" {
		name = "member " + memberHex(m.ID) + ", which belongs to no TalosMachine,"
	}
	var ts []string
	switch {
	case m.Learner:
		ts = append(ts, name+" is a learner")
	case facts.Is(m.Healthy, false):
		ts = append(ts, name+" is unhealthy")
	case !m.Healthy.IsKnown():
		ts = append(ts, name+" does not respond")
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

func formatHealth(k facts.Known[bool]) string {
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

// joinDetails appends a list of details to a statement.
func joinDetails(statement string, more []string) string {
	if len(more) == 0 {
		return statement
	}
	return statement + "; " + strings.Join(more, ", ")
}
