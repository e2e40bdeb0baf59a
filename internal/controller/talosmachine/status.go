package talosmachine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// showLive writes what the machine itself told into the status.
func showLive(mg *v1alpha1.TalosMachine, o survey.Observation) {
	at := &mg.Status.AtProvider
	showEarlier(at, o.Live)
	if hasUnusedInstall(mg, o.Live) {
		at.EarlierTalosVersion = ""
	}
	at.UUID = strings.ToLower(o.Live.UUID)
	at.Stage = o.Live.Stage
	at.BootID, _ = o.Live.BootID.Get()
	if v, ok := o.Live.TalosVersion.Get(); ok {
		at.TalosVersion = v
	}
	if v, ok := o.Image.Get(); ok {
		at.Schematic = v.Schematic
	}
	markAnswering(mg, o.Live.Mode)
}

// showEarlier notes which Talos a machine goes back to if it is rolled back: the last other one that it ran. A blank machine has none, and
// neither has one that was just installed: it ran what it was booted from.
func showEarlier(at *v1alpha1.TalosMachineObservation, l facts.Live) {
	runs, known := l.TalosVersion.Get()
	another := known && at.TalosVersion != "" && at.TalosVersion != runs && strings.EqualFold(at.UUID, l.UUID)
	switch {
	case l.Mode == facts.Maintenance:
		at.EarlierTalosVersion = ""
	case another && at.Stage != v1alpha1.StageMaintenance && at.Stage != "installing":
		at.EarlierTalosVersion = at.TalosVersion
	}
}

// hasUnusedInstall reports whether an upgrade installed a newer Talos version that the machine does not run. Talos has two boot entries,
// so that installation has replaced the version that the machine ran before.
func hasUnusedInstall(mg *v1alpha1.TalosMachine, l facts.Live) bool {
	r, err := mg.ChangeRecord()
	runs, known := l.TalosVersion.Get()
	return err == nil && known && (r.Prepared || r.BootID != "") && compat.Newer(r.TalosVersion(), runs)
}

// showFacts writes what a survey of the cluster tells of this machine into the status.
func (e *external) showFacts(mg *v1alpha1.TalosMachine, f facts.Cluster) {
	f = with(f, idOf(mg), func(m *facts.Machine) { survey.Declare(m, mg) }) // An overview may be older than the edit that woke this pass.
	m, ok := f.Machine(idOf(mg))
	if !ok {
		return
	}
	at := &mg.Status.AtProvider
	live, answers := m.Live.Get()
	if answers {
		at.Stage = live.Stage
	}
	n, _ := m.Node.Get()
	if n.Exists {
		at.Addresses = n.Addresses
	}
	// What the machine itself tells comes first: if it shares the name with another machine, the Node may be of that one
	// whenever it is looked at, and an overview, which does not ask workers, knows their names from here.
	told, _ := live.Nodename.Get()
	at.NodeName = cmp.Or(told, n.Name, at.NodeName)
	if m.Role == facts.ControlPlane {
		showEtcd(mg, m, f, e.marker.clock.Now())
	}
	if !meta.WasDeleted(mg) {
		markRemovable(mg, f, m)
	}
}

// absentFor is how long a control plane may be none of the members of etcd while its etcd service waits: it does so while the machine
// boots.
const absentFor = 5 * time.Minute

// showEtcd writes what is known of the etcd member of a machine into the status, and since when. One whose etcd was started, or has
// failed, and that the members do not list has the data of a member that was removed, or could not join. One that joins waits until it is
// listed, and only then starts. The service waits between two starts, which is most of the time, and before the first one.
func showEtcd(mg *v1alpha1.TalosMachine, m facts.Machine, f facts.Cluster, now time.Time) {
	was, is := mg.Status.AtProvider.Etcd, etcdOf(m, f)
	live, _ := m.Live.Get()
	if is.State == v1alpha1.EtcdAbsent && f.Bootstrapped != "" {
		state, _ := live.EtcdService.Get()
		tried := was != nil &&
			(was.State == v1alpha1.EtcdRemoved || (was.State == is.State && was.Since != nil && now.Sub(was.Since.Time) > absentFor))
		if state == "Running" || state == "Failed" || (state == "Waiting" && tried && !install.Check(f, m).IsNormal()) {
			is.State = v1alpha1.EtcdRemoved
		}
	}
	since := metav1.NewTime(now.Truncate(time.Second))
	if is.Since = &since; was != nil && was.State == is.State && was.Since != nil {
		is.Since = was.Since
	}
	mg.Status.AtProvider.Etcd = is
}

// etcdOf says what is known of the etcd member of a machine. The ID that the machine was last seen to have is kept while
// it does not answer, or another machine may do so in its place: a removal may need it, and would take out the member of the
// other one. Before its UUID is pinned, anybody may.
func etcdOf(m facts.Machine, f facts.Cluster) *v1alpha1.MachineEtcdObservation {
	o := &v1alpha1.MachineEtcdObservation{Healthy: "unknown", State: "unknown", MemberID: v1alpha1.FormatMemberID(uint64(m.LastMember))}
	if id := etcd.Running(m); id != 0 && m.UUID != "" {
		o.MemberID = v1alpha1.FormatMemberID(uint64(id))
	}
	member, listed := etcd.HealthOf(f).Of(m)
	serves, known := member.Serves.Get()
	switch {
	case etcd.Find(f, m).State == etcd.Absent:
		o.State = v1alpha1.EtcdAbsent
		return o
	case !listed || m.UUID == "":
		return o
	case !known:
	case !serves:
		o.Healthy, o.State = "no", "unhealthy"
	case member.Learner:
		o.Healthy, o.State = "yes", v1alpha1.EtcdLearner
	default:
		o.Healthy, o.State = "yes", "voter"
	}
	o.Voter = !member.Learner
	return o
}

// markRemovable says what a removal would be told now. The annotation is asked for last: who wants to know whether a
// removal is safe has not allowed it yet.
func markRemovable(mg *v1alpha1.TalosMachine, f facts.Cluster, m facts.Machine) {
	switch {
	case !m.Approved:
		mark(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.NothingToUndo, "The machine was never approved")
		return
	case f.Teardown && f.Pace.Paused == "":
		mark(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.Teardown, "The whole cluster is being taken down")
		return
	}
	if r := deleteguard.CheckRemoval(allowed(f, m.ID), m.ID); r != nil {
		mark(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), removalMessage(f, r))
		return
	}
	if paused, ok := step.Look(f, m).Unpaused().(step.Wait); ok {
		mark(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(paused.Reason), paused.Message)
		return
	}
	if r := deleteguard.CheckDelete(v1alpha1.TalosMachineKind, m.Name, m.AllowDelete); r != nil {
		mark(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), r.Error())
		return
	}
	mark(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.Removable, "Every guard would let a removal through now")
}

// etcdStartReasons are the reasons for which the guards refuse a removal while etcd members are starting or joining.
var etcdStartReasons = []reasons.Reason{
	reasons.UnknownMembers, reasons.NoLeader, reasons.MembersDisagree, reasons.LearnerPresent, reasons.OtherMemberUnhealthy,
	reasons.MemberUnmapped,
}

// removalMessage returns the message of a refusal for the Removable condition. It omits recovery advice while the cluster starts.
func removalMessage(f facts.Cluster, r *guard.Refusal) string {
	if slices.Contains(etcdStartReasons, r.Reason) && install.IsClusterStarting(f) {
		return "The etcd checks cannot pass while the cluster is starting"
	}
	return r.Error()
}

// allowed returns the facts as they would be if a person had allowed the removal.
func allowed(f facts.Cluster, id facts.MachineID) facts.Cluster {
	return with(f, id, func(m *facts.Machine) { m.AllowDelete = true })
}

// now returns the facts with what the machine itself has just said, and its Node as it is: an overview is older, and does not ask workers.
// The state of its etcd service, what that says, and the Nodename of a control plane are only known from the overview.
func (e *external) now(f facts.Cluster, mg *v1alpha1.TalosMachine, live facts.Live) facts.Cluster {
	return with(f, idOf(mg), func(m *facts.Machine) {
		if before, ok := m.Live.Get(); ok {
			live.EtcdService, live.EtcdSays, live.EtcdData = before.EtcdService, before.EtcdSays, before.EtcdData
			if !live.Nodename.IsKnown() {
				live.Nodename = before.Nodename
			}
		}
		m.Live = facts.Of(live)
		e.survey.NodeNow(clusterOf(mg), m, mg)
	})
}

// with returns the facts with one machine changed. The facts are shared, so it is a copy that is changed.
func with(f facts.Cluster, id facts.MachineID, change func(*facts.Machine)) facts.Cluster {
	f.Machines = slices.Clone(f.Machines)
	for i := range f.Machines {
		if f.Machines[i].ID == id {
			change(&f.Machines[i])
		}
	}
	return f
}

// A shown is how the configuration of a machine is told.
type shown struct {
	state   v1alpha1.ConfigState
	status  corev1.ConditionStatus
	reason  xpv2.ConditionReason
	message string
}

// differences are how a machine is shown that does not run what is declared.
var differences = map[configure.State]shown{
	configure.Drifted: {v1alpha1.ConfigDrifted, corev1.ConditionFalse, reasons.Drifted, "The running configuration differs; it is " +
		"changed without a reboot, one machine at a time"},
	configure.Trying: {v1alpha1.ConfigTrying, corev1.ConditionFalse, reasons.Verifying, "The machine tries the declared configuration"},
	configure.Reverted: {v1alpha1.ConfigReverted, corev1.ConditionFalse, reasons.Reverted, "The machine did not work with what is " +
		"declared, and has its earlier configuration again"},
	configure.Staged: {v1alpha1.ConfigStaged, corev1.ConditionFalse, reasons.Staged, "The configuration on disk waits for a reboot"},
	configure.NeedsReboot: {v1alpha1.ConfigNeedsReboot, corev1.ConditionFalse, reasons.NeedsReboot, "The declared configuration needs a " +
		"reboot"},
}

// markConfig says how what the machine runs compares to what is declared, in one word and for people. Of a change that is
// unfinished Update says how far it is: a machine that has what is declared may still be broken by it.
func (e *external) markConfig(mg *v1alpha1.TalosMachine, unfinished bool) configure.State {
	s := configure.Verdict(e.seen.config)
	v, differs := differences[s]
	switch {
	case s == configure.InSync:
		v = e.inSync()
	case !differs:
		v = shown{
			v1alpha1.ConfigUnknown,
			corev1.ConditionUnknown,
			reasons.ConfigUnknown,
			"The running configuration could not be compared: " + e.seen.config.Active.Why(),
		}
	case e.seen.config.Talos != "":
		v.reason, v.message = e.talosDue()
	}
	if unfinished && s == configure.InSync {
		v.state = e.unfinishedState()
	}
	mg.Status.AtProvider.Config.State = v.state
	if unfinished && s == configure.InSync && mg.GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionFalse {
		return s
	}
	if config, _ := e.seen.Config.Get(); s == configure.InSync && !unfinished {
		mg.Status.AtProvider.Config.APIServer = machineconfig.APIServerVersion(config.Active)
	}
	if v.status == corev1.ConditionTrue && isBeforeFirstBoot(mg) {
		markNotInstalled(mg)
		return s
	}
	mark(mg, v1alpha1.TypeConfigApplied, v.status, v.reason, v.message)
	return s
}

// unfinishedState returns the state of a machine that has the desired configuration and is not done yet. Other machines wait for it.
func (e *external) unfinishedState() v1alpha1.ConfigState {
	if e.seen.ours || e.seen.cordoned || e.seen.config.Last.Open() {
		return v1alpha1.ConfigTrying
	}
	return v1alpha1.ConfigDrifted // Only the labels or taints of its Node differ, and nothing was sent yet.
}

// inSync is how a machine is shown that has the declared configuration. One that runs other versions is never shown as in sync.
func (e *external) inSync() shown {
	if newer := e.otherVersions(); newer != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.VersionDiffers, newer}
	}
	if e.seen.held != "" {
		return shown{v1alpha1.ConfigVersionDiffers, corev1.ConditionFalse, reasons.WaitingForTurn, e.seen.held}
	}
	return shown{v1alpha1.ConfigInSync, corev1.ConditionTrue, reasons.InSync, "The machine runs the declared configuration"}
}
