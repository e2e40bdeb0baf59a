package model

import (
	"cmp"
	"fmt"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// Names of what never changes, made once: facts are gathered millions of times.
var (
	ids, names, nodes [maxMachines]string
	pods              = []string{"default/web"}
)

func init() {
	for i := range maxMachines {
		ids[i], names[i] = fmt.Sprintf("id-%d", i+1), fmt.Sprintf("m%d", i+1)
		nodes[i] = names[i]
	}
}

// memberID is what etcd calls a member of a machine; zero is no member.
func memberID(owner, member uint8) facts.MemberID {
	if member == 0 {
		return 0
	}
	return facts.MemberID(owner+1)<<4 | facts.MemberID(member)
}

// named is the inverse of memberID.
func named(id facts.MemberID) (owner, member uint8) {
	if id == 0 {
		return 0, 0
	}
	return uint8(id>>4) - 1, uint8(id & 0xf)
}

// firstBoot is the boot that the record of a machine names. Only whether the machine is still in it matters.
const firstBoot = "boot"

// facts are what a survey finds: only what answers is known.
func (w *world) facts(id *identities) facts.Cluster {
	f := facts.Cluster{
		Name: "prod", TakenAt: fixture.TakenAt, DesiredCount: facts.Of(int(w.declared)), Teardown: w.teardown, Bootstrapped: uuids[0],
		Machines: make([]facts.Machine, 0, maxMachines),
	}
	f.Etcd.Alarms = facts.Unknown[[]facts.Alarm]("nobody told")
	for i := range uint8(maxMachines) {
		m := &w.machines[i]
		if !m.declared {
			continue
		}
		f.Machines = append(f.Machines, w.object(i, id))
		if v, ok := w.view(i); ok {
			f.Etcd.Views = append(f.Etcd.Views, v)
			f.Etcd.Alarms = w.alarms()
		}
	}
	return f
}

// alarms are what any member tells.
func (w *world) alarms() facts.Known[[]facts.Alarm] {
	switch w.alarm {
	case raised:
		return facts.Of([]facts.Alarm{{Name: "NOSPACE"}})
	case untold:
		return facts.Unknown[[]facts.Alarm]("nobody told")
	}
	return facts.Of[[]facts.Alarm](nil)
}

func (w *world) object(i uint8, id *identities) facts.Machine {
	m := &w.machines[i]
	o := facts.Machine{
		LocalVolumes: facts.Of[[]facts.LocalVolume](nil), ID: facts.MachineID(ids[i]),
		Name: names[i], Role: facts.ControlPlane, Volumes: facts.Of[[]facts.Volume](nil),
		Live: w.live(i, id), Node: w.nodeOf(i), Serving: facts.Of(""),
		Target:  facts.Of(facts.TargetFacts{}),
		Address: names[i], Approved: m.approved, Deleting: m.deleting,
		AllowDelete: m.allowed &&
			(!m.deleting || !m.orphaned), UUID: uuids[i],
		RemoveUnreachable: m.policy, Disposable: m.disposable, Hostname: names[i],
		Disk:    "its disk",
		Removed: m.completed, LastMember: memberID(i, m.seen),
		Config: facts.Config{Pending: m.config != inSync, Unverified: m.config == tried},
	}
	if m.worker {
		o.Role = facts.Worker
	}
	if m.noted {
		o.Joined = uuids[i]
	}
	if m.word {
		o.Rejoin = uuids[i]
	}
	if m.accepted {
		o.AcceptedUnwiped = uuids[i]
	}
	if m.recorded != 0 {
		o.Record = &facts.Record{
			UUID:    uuids[i],
			BootID:  firstBoot,
			Member:  memberID(i, m.recorded-1),
			Reset:   m.resetNoted,
			Resets:  int(m.resets),
			KeptOut: m.keptOut,
		}
	}
	return o
}

// live is what answers at the address of a machine.
func (w *world) live(i uint8, id *identities) facts.Known[facts.Live] {
	m := &w.machines[i]
	switch k, twin := m.twin(); {
	case m.completed:
		return facts.Unknown[facts.Live]("its removal was completed")
	case twin:
		t := w.machines[k]
		t.at = itself
		return liveOf(&t, uint8(k), id[i][k])
	case m.at == stranger:
		return facts.Of(facts.Live{Mode: facts.Maintenance, UUID: id[i][strangerIndex], Stage: "maintenance"})
	}
	return liveOf(m, i, id[i][i])
}

func liveOf(m *machine, i uint8, uuid string) facts.Known[facts.Live] {
	switch {
	case !m.answers():
		return facts.Unknown[facts.Live]("no answer")
	case m.blank:
		return facts.Of(facts.Live{Mode: facts.Maintenance, UUID: uuid, Stage: "maintenance"})
	}
	l := facts.Live{
		Mode: facts.Configured, UUID: uuid, BootID: facts.Of(firstBoot), TalosVersion: facts.Of(newerTalos), Stage: "running", Ready: true,
	}
	if m.rebooted {
		l.BootID = facts.Of("another boot")
	}
	if m.resetting {
		l.Stage, l.Ready = "resetting", false
	}
	switch {
	case m.worker:
	case m.runs():
		l.Member, l.EtcdService = facts.Of(memberID(i, m.data)), facts.Of("Running")
	case m.etcd && !m.resetting:
		l.EtcdService, l.EtcdData = facts.Of("Preparing"), facts.Of(m.data != 0)
	case m.data != 0:
		l.EtcdService = facts.Of("Failed")
	default:
		l.EtcdService = facts.Of("Finished")
	}
	return facts.Of(l)
}

// nodeOf is what the Kubernetes API of the cluster tells.
func (w *world) nodeOf(i uint8) facts.Known[facts.Node] {
	m := &w.machines[i]
	if !w.hasAPI() {
		return facts.Unknown[facts.Node]("the API does not answer")
	}
	n := facts.Node{Exists: m.node, Name: nodes[i], Ready: m.up && !m.blank && !m.resetting, Cordoned: m.ours, OwnCordon: m.ours}
	if m.pods {
		n.Evictable = pods
	}
	return facts.Of(n)
}

// view is what the etcd at the address of a machine answers.
func (w *world) view(i uint8) (facts.View, bool) {
	k := i
	if t, twin := w.machines[i].twin(); twin {
		k = uint8(t)
	}
	m := &w.machines[k]
	if w.machines[i].completed || w.machines[i].at == stranger || !m.runs() || !m.heard || m.blank {
		return facts.View{}, false
	}
	v := facts.View{
		Machine: facts.MachineID(ids[i]),
		Self:    memberID(k, m.data),
		Learner: m.learner&bit(m.data) != 0,
		Term:    1,
		Healthy: facts.Of(false),
	}
	if m.isMember() {
		v.Healthy = facts.Of(w.serves())
		if w.leader != 0 {
			v.Leader = memberID(w.leader-1, w.machines[w.leader-1].data)
		}
	}
	v.Members = facts.Of(w.listOf(k))
	return v, true
}

// listOf is the list of members as the member of a machine has it. One that etcd removed still lists itself, and one that
// lags behind lists what is gone.
func (w *world) listOf(k uint8) []facts.Member {
	list := make([]facts.Member, 0, maxMachines)
	for i := range uint8(maxMachines) {
		m := &w.machines[i]
		for g := uint8(1); g <= m.born; g++ {
			itself := i == k && g == m.data
			lags := w.lagger == k+1 && w.laggedOf == i && w.lagged == g
			if (m.voters|m.learner)&bit(g) != 0 || itself || lags {
				e := facts.Member{ID: memberID(i, g), Learner: m.learner&bit(g) != 0, PeerHosts: []string{names[i]}}
				if !w.isUnstarted(i, g) {
					e.Name = names[i]
				}
				list = append(list, e)
			}
		}
	}
	return list
}

// operation is the one that reboots a machine, as far as it is.
func (m *machine) operation(i uint8) operation.Operation {
	id := facts.MachineID(ids[i])
	o := operation.Operation{Down: decision.Reboot, Targets: []facts.MachineID{id}, Turns: map[facts.MachineID]operation.MachineProgress{}}
	switch m.turn {
	case bootedSince:
		o.Turns[id] = operation.MachineProgress{BootID: "the boot before"}
	case begunTurn:
		live, _ := liveOf(m, i, uuids[i]).Get()
		boot, _ := live.BootID.Get()
		o.Turns[id] = operation.MachineProgress{BootID: cmp.Or(boot, "the boot before")}
	}
	return o
}

// configOf is how the configuration of a machine compares to the declared one. While its change is underway it may go back by itself.
func (m *machine) configOf(underway bool) configure.Config {
	c := configure.Config{
		BootID:     facts.Of(firstBoot),
		Underway:   underway,
		Active:     facts.Of(m.config == inSync || m.config == tried),
		Persistent: facts.Of(m.config == inSync || m.config == staged),
	}
	if m.config == tried {
		if c.Last = (configure.Last{Phase: phase.Tried, Change: "a change"}); underway {
			c.Timer = configure.TryRunning
		}
	}
	c.NeedsReboot = facts.Of(m.config == needsReboot || m.config == staged)
	return c
}
