package model

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// Versions of Talos before and after the last upgrade.
const (
	newerTalos = "v1.13.0"
	olderTalos = "v1.12.0"
)

// ask is what the product gets to see: a survey, and how far the operation is.
func (d operationModel) ask(w *operationState) (facts.Cluster, operation.Operation) {
	f, o := d.facts(w), operation.Operation{
		Down: d.down, Turns: map[facts.MachineID]operation.MachineProgress{}, Stopped: w.paused || w.cancelled, RollbackTo: olderTalos,
	}
	for i := range d.size() {
		m, id := &w.machines[i], facts.MachineID(ids[i])
		if !d.isFor(i) {
			continue
		}
		o.Targets = append(o.Targets, id)
		t := operation.MachineProgress{BootID: firstBoot, Talos: newerTalos, Done: m.turn == hadTurn}
		if m.booted {
			t.BootID = "the boot before"
		}
		if m.turn != noTurn {
			o.Turns[id] = t
		}
	}
	if d.show != nil {
		return d.show(f, o)
	}
	return f, o
}

// isFor reports whether the operation is for a machine.
func (d operationModel) isFor(i uint8) bool { return d.everybody || d.workers == 0 || i >= d.cps }

// facts are what a survey finds.
func (d operationModel) facts(w *operationState) facts.Cluster {
	f := facts.Cluster{
		Name: "prod", TakenAt: fixture.TakenAt, DesiredCount: facts.Of(int(d.cps)), Bootstrapped: uuids[0],
		Etcd: facts.Etcd{Alarms: facts.Unknown[[]facts.Alarm]("nobody told")},
	}
	if d.down == decision.Rollback {
		f.Rollout.Paused = "a version is taken back"
	}
	members := make([]facts.Member, d.cps)
	for i := range d.cps {
		members[i] = facts.Member{ID: memberID(i, 1), Name: d.name(i), PeerHosts: []string{d.name(i)}}
	}
	quorum := d.hasQuorum(w)
	for i := range d.size() {
		if d.serves(w, i) {
			f.Etcd.Alarms = facts.Of[[]facts.Alarm](nil)
			v := facts.View{
				Machine: facts.MachineID(ids[i]), Self: memberID(i, 1), Healthy: facts.Of(quorum), Term: 1, Members: facts.Of(members),
				Storage: "3.5.0", Size: 100 << 20,
			}
			if w.leader != 0 {
				v.Leader = memberID(w.leader-1, 1)
			}
			if w.machines[i].full {
				v.Unused = v.Size / 2
			}
			f.Etcd.Views = append(f.Etcd.Views, v)
		}
		f.Machines = append(f.Machines, d.machine(w, i, quorum))
	}
	return f
}

func (d operationModel) machine(w *operationState, i uint8, quorum bool) facts.Machine {
	m := &w.machines[i]
	o := facts.Machine{
		LocalVolumes: facts.Of[[]facts.LocalVolume](nil), ID: facts.MachineID(ids[i]), Name: d.name(i),
		Role: rollouts{cps: d.cps}.role(i), Live: facts.Unknown[facts.Live]("no answer"),
		Node: facts.Unknown[facts.Node]("the API does not answer"), Volumes: facts.Of[[]facts.Volume](nil),
		Serving: facts.Of(""), Target: facts.Of(facts.TargetFacts{}),
		Address: d.name(i), Hostname: d.name(i), Approved: true, UUID: uuids[i],
		Joined: uuids[i], Config: facts.Config{Unreachable: !m.answers()},
	}
	if !m.older {
		o.Previous.Talos, o.Previous.Etcd = olderTalos, "3.5"
	}
	if i < d.cps {
		o.LastMember = memberID(i, 1)
	}
	if m.answers() {
		o.Live = facts.Of(d.live(w, i))
	}
	if quorum {
		n := facts.Node{Exists: true, Name: d.name(i), Ready: m.power == isOn && !m.blank, Cordoned: m.cordoned, OwnCordon: m.cordoned}
		if !m.empty {
			n.Evictable = pods
		}
		o.Node = facts.Of(n)
	}
	return o
}

func (d operationModel) live(w *operationState, i uint8) facts.Live {
	m := &w.machines[i]
	if m.blank {
		return facts.Live{Mode: facts.Maintenance, UUID: uuids[i], Stage: "maintenance"}
	}
	l := facts.Live{
		Mode: facts.Configured, UUID: uuids[i], BootID: facts.Of(firstBoot), TalosVersion: facts.Of(newerTalos),
		Stage: "running", Ready: m.power == isOn,
	}
	if m.older {
		l.TalosVersion = facts.Of(olderTalos)
	}
	if d.serves(w, i) {
		l.EtcdService, l.Member = facts.Of("Running"), facts.Of(memberID(i, 1))
	}
	switch m.sent {
	case decision.Reboot, decision.Rollback:
		l.Stage = "rebooting"
	case decision.Shutdown:
		l.Stage = "shutting down"
	case decision.Reset:
		l.Stage = "resetting"
	default: // It is in none of these.
	}
	return l
}

// next is the machine that is worked on, if there is one. Workers have their turns together elsewhere: see shared_test.go.
func next(f facts.Cluster, o operation.Operation) (id facts.MachineID, left bool) {
	for _, id := range operation.Next(f, o) {
		return id, true
	}
	return "", false
}

// place is that of a machine by its ID.
func place(id facts.MachineID) uint8 { return uint8(slices.Index(ids[:], string(id))) }
