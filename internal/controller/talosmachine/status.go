package talosmachine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/survey/drift"
)

// showLive writes what the machine itself told into the status.
func showLive(mg *v1alpha1.TalosMachine, o survey.Observation) {
	at := &mg.Status.AtProvider
	showEarlier(at, o.Live)
	if r, err := mg.ChangeRecord(); err == nil && upgrade.ReplacedBootEntry(r.TalosVersion(), drift.InstallationOf(r), o.Live.TalosVersion) {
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
		e.cache.RefreshNode(clusterOf(mg), m, mg)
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

// showCordon writes into the status whether the machine's Node is cordoned by us: so that is known when the machine is given up while
// the Kubernetes API of its cluster does not answer.
func showCordon(mg *v1alpha1.TalosMachine, o step.Outcome) {
	m, ok := o.Seen.Machine(idOf(mg))
	if node, known := m.Node.Get(); ok && known {
		mg.Status.AtProvider.Cordoned = node.Ours
	}
	if o.Result == step.Acted && (o.Step == step.Cordon || o.Step == step.Uncordon) {
		mg.Status.AtProvider.Cordoned = o.Step == step.Cordon
	}
}
