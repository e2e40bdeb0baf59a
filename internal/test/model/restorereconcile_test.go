package model

import (
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// snapshotName is the snapshot that etcd is taken back to.
const snapshotName = "nightly"

// bootNamed is what is written down of a boot, which is always the same for the one that a machine is in.
func bootNamed(which uint8) string {
	return [...]string{noBoot: "", thisBoot: firstBoot, earlierBoot: "the boot before"}[which]
}

// ask is what the product gets to see: a survey, and how far the restore is.
func (d restoreModel) ask(w *restoreState) (facts.Cluster, restore.Restore) {
	f := d.facts(w)
	r := restore.Restore{
		Acknowledged: true, Snapshot: snapshotName, Wiped: map[facts.MachineID]string{}, RecoveryBootID: bootNamed(w.told), At: fixture.TakenAt,
		Stopped: w.cancelled, Empty: map[facts.MachineID]string{},
	}
	if d.named {
		r.Named = snapshotName
	}
	if w.waited {
		r.At = r.At.Add(-time.Hour)
	}
	for i := range w.machines {
		m, id := &w.machines[i], facts.MachineID(ids[i])
		if m.lost || (d.broken == takesSilentForLost && !f.Machines[i].Live.IsKnown()) {
			r.Lost = append(r.Lost, id)
		}
		if m.data == noData {
			r.Empty[id] = firstBoot
		}
		if m.noted != noBoot {
			r.Wiped[id] = bootNamed(m.noted)
		}
	}
	r.Copies = d.copies(w)
	if w.founder != 0 && d.broken != forgetsTheFounder {
		r.RecoveryMachine = facts.MachineID(ids[w.founder-1])
	}
	return f, r
}

// currentIndex is the raft index that every member reports.
const currentIndex = 2

// copies returns the copies that the product finds in the snapshot store.
func (d restoreModel) copies(w *restoreState) (all []restore.Copy) {
	for i := range uint8(founders) {
		c := w.machines[i].copy
		if d.broken == skipsUnresponsiveMember && !w.responds(i) {
			c = copyRecord{exists: true}
		}
		if d.broken == trustsOutdatedCopy {
			c = copyRecord{exists: c.exists, responded: w.responds(i)}
		}
		at := restore.Position{BootID: firstBoot, Responds: c.responded}
		if c.earlierBoot {
			at.BootID = bootNamed(earlierBoot)
		}
		if c.responded && !c.earlierIndex {
			at.Index = currentIndex
		}
		if c.exists {
			all = append(all, restore.Copy{Machine: names[i], Position: at})
		}
	}
	if w.covered {
		all = append(all, restore.Copy{
			TakenAt: fixture.TakenAt, Covers: []facts.MemberID{memberID(0, oldData), memberID(1, oldData), memberID(2, oldData)},
		})
	}
	return all
}

// save copies the etcd data of one machine to the snapshot store.
func (d restoreModel) save(w restoreState, s restore.Source, r uint8, f func(move[restoreState])) {
	i := place(s.Machine.ID)
	m := &w.machines[i]
	if m.data == noData { // There is no file to read.
		return
	}
	m.saved, m.copy = true, copyRecord{exists: true, responded: s.Position.Responds}
	w.covered = w.covered || (s.Serves && m.data == oldData)
	f(move[restoreState]{to: w, did: d.tells("copies the etcd data of %s", i, r), class: product})
}

// facts are what a survey finds.
func (d restoreModel) facts(w *restoreState) facts.Cluster {
	f := facts.Cluster{
		Name: "prod", TakenAt: fixture.TakenAt, DesiredCount: facts.Of(founders), Bootstrapped: uuids[0],
		Etcd: facts.Etcd{Alarms: facts.Unknown[[]facts.Alarm]("nobody told")},
	}
	if w.restored {
		f.Restored = snapshotName
	}
	serving := w.serving()
	for i := range uint8(founders) {
		m := &w.machines[i]
		o := facts.Machine{
			ID: facts.MachineID(ids[i]), Name: names[i], Role: facts.ControlPlane,
			Live: facts.Unknown[facts.Live]("no answer"), Serving: facts.Of(""),
			Target:  facts.Of(facts.TargetFacts{}),
			Address: names[i], Hostname: names[i], Approved: true, UUID: uuids[i],
			Joined: uuids[i], LastMember: memberID(i, max(m.data, oldData)),
		}
		if m.power == isOn || m.power == goingDown {
			o.Live = facts.Of(d.live(m, i, w.responds(i)))
		}
		if w.responds(i) {
			v := facts.View{
				Machine: o.ID, Self: memberID(i, m.data), Healthy: facts.Of(m.data == serving), Term: uint64(m.data), Index: currentIndex,
				Members: facts.Unknown[[]facts.Member]("etcdserver: no leader"),
			}
			if m.data == serving {
				v.Members, v.Leader = facts.Of(w.list(serving)), w.leader(serving)
			}
			f.Etcd.Views = append(f.Etcd.Views, v)
		}
		f.Machines = append(f.Machines, o)
	}
	return f
}

// list is what the members of the etcd that serves say of each other.
func (w *restoreState) list(serving uint8) (all []facts.Member) {
	for i := range uint8(founders) {
		if serving == oldData || w.members&bit(i) != 0 {
			all = append(all, facts.Member{ID: memberID(i, serving), Name: names[i], PeerHosts: []string{names[i]}})
		}
	}
	return all
}

// leader is the first member of the etcd that serves.
func (w *restoreState) leader(serving uint8) facts.MemberID {
	for i := range w.machines {
		if m := &w.machines[i]; m.runs() && m.data == serving {
			return memberID(uint8(i), serving)
		}
	}
	return 0
}

func (d restoreModel) live(m *survivor, i uint8, responds bool) facts.Live {
	l := facts.Live{
		Mode: facts.Configured, UUID: uuids[i], BootID: facts.Of(firstBoot), Stage: "running", EtcdService: facts.Of("Preparing"),
		EtcdData: facts.Of(m.data != noData), TalosVersion: facts.Of("v1.13.9"),
	}
	if d.broken == takesPreparingForEmpty {
		l.EtcdData = facts.Of(false)
	}
	switch {
	case m.power == goingDown:
		l.Stage = "resetting"
		l.EtcdService = facts.Of("Finished")
	case m.sick:
		l.EtcdService = facts.Of("Failed")
	case m.runs() && (d.broken != wipesOneOnly || i == 0):
		if l.EtcdService = facts.Of("Running"); responds {
			l.Member = facts.Of(memberID(i, m.data))
		}
	}
	return l
}

// says is what the restore waits for, or why it is refused.
func (d restoreModel) says(w *restoreState) string {
	f, r := d.ask(w)
	switch s := restore.Next(f, r).(type) {
	case decision.Wait:
		return s.Message
	case decision.Refuse:
		return s.Refusal.Error()
	default:
		return ""
	}
}

// look takes the lock, surveys and decides.
func (d restoreModel) look(w restoreState, r uint8, f func(move[restoreState])) {
	if w.ended {
		return
	}
	seen, asked := d.ask(&w)
	if d.broken == wipesWhatServes {
		asked.Named = "another"
	}
	n := w
	switch s := restore.Next(seen, asked).(type) {
	case decision.Done:
		n.ended, n.lock = true, lease{}
		n.outdate(r)
		f(move[restoreState]{to: n, did: d.tells("writes down that the restore is over", 0, r), class: product, broken: d.judgeEnd(&w)})
	case decision.Act:
		n.lock = lease{holder: 1, session: r + 1}
		i := place(s.Machine)
		n.passes[r] = restoreReconcile{machine: i + 1, step: s.Step}
		f(move[restoreState]{to: n, did: d.tells("decides for %s: "+string(s.Step), i, r), class: product, broken: d.judge(&w, i, s.Step)})
	case decision.Wait, decision.Refuse:
		if wait, _ := s.(decision.Wait); wait.Reason == reasons.SavingEtcdData {
			source, _ := restore.Unsaved(seen, asked)
			d.save(w, source, r, f)
		}
		if d.broken == endsAtOnce && w.founder != 0 {
			n.ended, n.lock = true, lease{}
			f(move[restoreState]{to: n, did: d.tells("does not wait any longer", 0, r), class: product, broken: d.judgeEnd(&w)})
		}
	}
}

// outdate makes what other passes know of the restore outdated: they can write it no more.
func (w *restoreState) outdate(r uint8) {
	for o := range w.passes {
		w.passes[o].outdated = w.passes[o].machine != 0 && uint8(o) != r
	}
}

// judgeEnd holds the end of a restore against what etcd does.
func (d restoreModel) judgeEnd(w *restoreState) violation {
	if w.cancelled {
		return violation{}
	}
	for i := range w.machines {
		if m := &w.machines[i]; !m.lost && (!m.runs() || m.data != newData) {
			return violation{"operation", "a restore ends before all control planes have the new etcd"}
		}
	}
	if w.serving() != newData {
		return violation{"operation", "a restore ends before etcd serves"}
	}
	return violation{}
}

// judge holds what was decided against the world that it was decided in.
func (d restoreModel) judge(w *restoreState, i uint8, s decision.Step) violation {
	if s == decision.WipeData && w.machines[i].data == newData && w.serving() == newData {
		return violation{"I1", "the data of the new etcd is wiped, which serves"}
	}
	if s == decision.WipeData && !w.isSaved(i) {
		return violation{"operation", "etcd data is wiped that the snapshot store does not have"}
	}
	if (s == decision.RecordBoot || s == decision.WipeData) && w.untouched() && w.serving() != noData && !d.named {
		return violation{"I1", "an etcd is given up that serves, and nobody has asked for that"}
	}
	for k := range w.machines {
		if o := &w.machines[k]; s == decision.Recover && k != int(i) && !o.dead && (o.data != noData || o.told) {
			return violation{"I9", "a second etcd is to begin beside a machine that has data of another one"}
		}
	}
	return violation{}
}

// act carries out one step.
func (d restoreModel) act(w restoreState, r uint8, f func(move[restoreState])) {
	p := w.passes[r]
	i := p.machine - 1
	n := w
	n.passes[r] = restoreReconcile{}
	m := &n.machines[i]
	done := func(what string, broken violation) {
		f(move[restoreState]{to: n, did: d.tells(what, i, r), class: product, broken: broken})
	}
	mayNotReboot := p.step == decision.Reboot && p.booted
	if p.stale || w.lock.session != r+1 || m.power != isOn || mayNotReboot {
		done("does not send what was decided for %s", violation{})
		return
	}
	switch {
	case p.step == decision.RecordBoot && !p.outdated:
		if m.noted = thisBoot; p.booted {
			m.noted = earlierBoot
		}
		n.outdate(r)
	case p.step == decision.WipeData:
		m.power = goingDown
	case p.step == decision.Reboot:
		n.boots(i)
	case p.calls, p.step == decision.Recover && d.broken == tellsBeforeRecording && !m.told:
		broken := d.judgeCall(&w, i)
		if m.told = m.data == noData; d.broken == tellsBeforeRecording {
			n.passes[r] = p
		}
		done("has %s begin an etcd with the snapshot", broken)
		return
	case p.step == decision.Recover && w.sent[r] != i+1:
		if !p.booted {
			n.sent[r] = i + 1
		}
		done("sends the snapshot to %s", violation{})
		return
	case p.step == decision.Recover && !p.outdated:
		n.founder, n.told, n.waited, n.restored, n.sent[r] = i+1, thisBoot, false, true, 0
		if p.booted {
			n.told = earlierBoot
		}
		n.outdate(r)
		if n.passes[r] = p; d.broken != tellsBeforeRecording {
			n.passes[r].calls = true
		} else {
			n.passes[r] = restoreReconcile{}
		}
	}
	done("carries out for %s: "+string(p.step), violation{})
}

// judgeCall holds a call that begins an etcd against what there is.
func (d restoreModel) judgeCall(w *restoreState, i uint8) violation {
	if m := &w.machines[i]; m.told {
		return violation{"I9", "a machine is told twice to begin an etcd, and loses what the first one has"}
	}
	for k := range w.machines {
		if o := &w.machines[k]; k != int(i) && !o.dead && (o.told || o.data == newData) {
			return violation{"I9", "two machines begin an etcd with the snapshot"}
		}
	}
	return violation{}
}
