package model

import (
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/restore"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// Data of etcd on a machine: none, that of the etcd that is given up, or that of the one which began with the snapshot.
const (
	noData uint8 = iota
	oldData
	newData
)

// A survivor is a control plane of a cluster that is taken back to a snapshot.
type survivor struct {
	// power is as of a taker; it is dead if it is destroyed, and lost once a person has said so.
	power      uint8
	dead, lost bool
	data       uint8
	// sick is true if its etcd does not run though it has data, or did not begin.
	sick bool
	// told is true while Talos has in memory that it is to begin an etcd with the snapshot, and stuck if it does not come to that.
	told, stuck bool
	// wakes is true right after a boot, while its etcd only prepares to run with the data that it has.
	wakes bool
	// noted is the boot in which its data was told to go.
	noted uint8
	// unpublished is true from a boot until the member has accepted writes. It responds only while it has a quorum.
	unpublished bool
	// saved is true if the snapshot store has all etcd data of the machine. copy is what the product knows of its last copy.
	saved bool
	copy  copyRecord
}

// A copyRecord describes the last copy of a machine relative to the current state of that machine.
type copyRecord struct{ exists, responded, earlierBoot, earlierIndex bool }

// runs reports whether the etcd of a machine does, with or without a quorum.
func (m *survivor) runs() bool { return m.power == isOn && m.data != noData && !m.sick && !m.wakes }

// A restoreState is a cluster that is taken back to a snapshot of its etcd.
type restoreState struct {
	machines [founders]survivor
	lock     lease
	passes   [2]restoreReconcile
	// founder is the machine that was told to begin etcd, plus one, in which boot, and whether that was long ago.
	founder, told uint8
	waited        bool
	// sent is the machine, plus one, that has the snapshot as far as each replica knows.
	sent [2]uint8
	// members of the new etcd.
	members                    uint8
	cancelled, ended, restored bool
	// covered is true while the store has a recent copy of the serving etcd cluster.
	covered bool
	faults  uint8
}

// A restoreReconcile is what a replica is about to do with which machine.
type restoreReconcile struct {
	machine uint8 // Plus one; zero is no pass.
	step    decision.Step
	// calls is true once it was written down that the machine is told to begin.
	calls                   bool
	stale, outdated, booted bool
}

// restoreModel is the system of such clusters.
type restoreModel struct {
	replicas, faults uint8
	// named is true if a person wants a cluster that serves back at an earlier time.
	named  bool
	broken restoreMutation
}

// A restoreMutation is one rule of a restore that is not kept.
type restoreMutation uint8

const (
	wipesOneOnly restoreMutation = 1 + iota
	takesSilentForLost
	tellsBeforeRecording
	forgetsTheFounder
	wipesWhatServes
	endsAtOnce
	takesPreparingForEmpty
	skipsUnresponsiveMember
	trustsOutdatedCopy
)

func (d restoreModel) begin() restoreState {
	w := restoreState{faults: d.faults}
	for i := range w.machines {
		w.machines[i].data = oldData
	}
	if !d.named { // It has lost its quorum.
		w.machines[0].unpublished, w.machines[1].sick = true, true
		w.machines[2].dead, w.machines[2].power = true, isOff
	}
	return w
}

// canon is the world itself: the first by name begins, so no two machines are alike.
func (d restoreModel) canon(w restoreState) restoreState { return w }

func (d restoreModel) why(w restoreState) []string {
	f, r := d.ask(&w)
	return []string{fmt.Sprintf("(%+v)", w), fmt.Sprintf("(%+v)", restore.Next(f, r))}
}

func (d restoreModel) moves(w restoreState, f func(move[restoreState])) bool {
	for r := range d.replicas {
		if w.passes[r].machine != 0 {
			d.act(w, r, f)
		} else {
			d.look(w, r, f)
		}
		n := w
		n.passes[r], n.sent[r] = restoreReconcile{}, 0
		if n.lock.session == r+1 {
			n.lock.session = 0
		}
		if n != w {
			f(move[restoreState]{to: n, did: d.tells("is killed and starts again", 0, r), class: fault})
		}
	}
	for i := range uint8(founders) {
		d.settle(w, i, f)
		if w.faults > 0 {
			d.fail(w, i, f)
		}
	}
	if n := w; w.founder != 0 && !w.waited && !w.ended {
		n.waited = true
		n.slow()
		f(move[restoreState]{to: n, did: d.tells("a quarter of an hour passes", 0, nobody), class: settle})
	}
	if w.faults > 0 && w.serving() == oldData {
		d.acceptWrites(w, f)
	}
	d.people(w, f)
	return d.over(&w)
}

// acceptWrites outdates the copies of all running members.
func (d restoreModel) acceptWrites(w restoreState, f func(move[restoreState])) {
	w.faults, w.covered = w.faults-1, false
	for i := range w.machines {
		if m := &w.machines[i]; m.runs() && m.data == oldData {
			m.saved, m.unpublished, m.copy.earlierIndex = false, false, m.copy.exists
		}
	}
	w.slow()
	f(move[restoreState]{to: w, did: d.tells("etcd accepts writes for some minutes", 0, nobody), class: fault})
}

// responds reports whether the etcd member of a machine accepts requests.
func (w *restoreState) responds(i uint8) bool {
	m := &w.machines[i]
	return m.runs() && (!m.unpublished || m.data == w.serving())
}

// isSaved reports whether a wipe of the machine loses no data.
func (w *restoreState) isSaved(i uint8) bool {
	m := &w.machines[i]
	return m.data == noData || m.saved || (w.covered && m.runs() && m.data == w.serving())
}

// over reports whether etcd serves and nothing is under way. A restore that was never begun is not needed then.
func (d restoreModel) over(w *restoreState) bool {
	if w.passes != [2]restoreReconcile{} || w.serving() == noData {
		return false
	}
	return w.ended || (w.untouched() && (!d.named || w.restored))
}

// untouched reports whether nothing was wiped yet.
func (w *restoreState) untouched() bool {
	for i := range w.machines {
		if m := &w.machines[i]; m.noted == earlierBoot || (m.noted == thisBoot && m.power != isOn) {
			return false
		}
	}
	return w.founder == 0
}

// isBeyond reports whether etcd does not serve, and cannot again by itself.
func (w *restoreState) isBeyond() bool {
	later := *w
	for i := range later.machines {
		if m := &later.machines[i]; !m.dead {
			m.power, m.wakes = isOn, false
		}
	}
	return later.serving() == noData
}

// serving is the data of the etcd that serves.
func (w *restoreState) serving() uint8 {
	up, members, old := 0, 0, 0
	for i := range w.machines {
		m := &w.machines[i]
		if w.members&bit(uint8(i)) != 0 {
			members++
		}
		switch {
		case !m.runs():
		case m.data == newData:
			up++
		default:
			old++
		}
	}
	switch {
	case up > members/2:
		return newData
	case old > founders/2:
		return oldData
	}
	return noData
}

func (w *restoreState) slow() {
	for r := range w.passes {
		w.passes[r].stale = w.passes[r].machine != 0
	}
}

// people do what they are told where it is said.
func (d restoreModel) people(w restoreState, f func(move[restoreState])) {
	emit := func(what string, i uint8, how func(n *restoreState)) {
		n := w
		how(&n)
		for r := range n.passes {
			n.passes[r].outdated = n.passes[r].machine != 0
		}
		f(move[restoreState]{to: n, did: d.tells(what, i, nobody), class: help})
	}
	if w.ended && w.isBeyond() {
		emit("a person creates another restore", 0, func(n *restoreState) {
			n.founder, n.told, n.waited, n.cancelled, n.ended = 0, noBoot, false, false, false
			for i := range n.machines {
				n.machines[i].noted, n.machines[i].lost = noBoot, false
				n.machines[i].saved, n.machines[i].copy = false, copyRecord{}
			}
		})
	}
	if w.ended || w.passes != [2]restoreReconcile{} {
		return
	}
	says := d.says(&w)
	for i := range uint8(founders) {
		if m := w.machines[i]; m.dead && !m.lost && strings.Contains(says, names[i]) && strings.Contains(says, "spec.restore.lost") {
			emit("a person says that %s is lost", i, func(n *restoreState) { n.machines[i].lost = true })
		}
	}
	if !w.cancelled && strings.Contains(says, "set spec.cancel of this operation to true") {
		emit("a person calls the restore off, as is said", 0, func(n *restoreState) { n.cancelled = true })
	}
}

// settle is what machines do by themselves.
func (d restoreModel) settle(w restoreState, i uint8, f func(move[restoreState])) {
	emit := func(what string, class class, how func(n *restoreState, m *survivor)) {
		n := w
		how(&n, &n.machines[i])
		if class == fault {
			n.faults--
		}
		n.slow()
		f(move[restoreState]{to: n, did: d.tells(what, i, nobody), class: class})
	}
	m, serving := w.machines[i], w.serving()
	switch {
	case m.dead:
	case m.power == goingDown:
		emit("%s is wiped and boots", settle, func(n *restoreState, m *survivor) {
			n.boots(i)
			m.data, m.sick, m.wakes = noData, false, false
			m.saved, m.unpublished, m.copy = false, false, copyRecord{}
			n.members &^= bit(i)
		})
		if w.faults > 0 {
			emit("the reset of %s fails, and it boots with its data", fault, func(n *restoreState, _ *survivor) { n.boots(i) })
		}
	case m.power == goingUp:
		emit("%s is up", settle, func(_ *restoreState, m *survivor) { m.power = isOn })
	case m.wakes:
		emit("the etcd of %s runs", settle, func(_ *restoreState, m *survivor) { m.wakes = false })
	case m.power == isOff:
		emit("%s is back", heal, func(_ *restoreState, m *survivor) { m.power = isOn })
	case m.sick && m.data != noData:
		emit("the etcd of %s runs again", heal, func(_ *restoreState, m *survivor) { m.sick = false })
	case m.told && !m.stuck:
		emit("%s begins an etcd with the snapshot", settle, func(n *restoreState, m *survivor) { n.founds(i) })
		if w.faults > 0 {
			emit("the etcd of %s does not begin with the snapshot", fault, func(_ *restoreState, m *survivor) { m.told, m.sick = false, true })
			emit("the etcd of %s does not get any further than to prepare", fault, func(_ *restoreState, m *survivor) { m.stuck = true })
		}
	case m.data == noData && !m.sick && !m.told && serving != noData:
		emit("%s joins the etcd that serves", settle, func(n *restoreState, m *survivor) {
			if m.data = serving; serving == newData {
				n.members |= bit(i)
			}
		})
	}
}

// founds has a machine begin an etcd with the snapshot. What others have is of an old one from then on.
func (w *restoreState) founds(i uint8) {
	for k := range w.machines {
		if w.machines[k].data == newData {
			w.machines[k].data = oldData
		}
	}
	w.machines[i].data, w.machines[i].told, w.members, w.covered = newData, false, bit(i), false
}

// boots has a machine forget what it was told.
func (w *restoreState) boots(i uint8) {
	m := &w.machines[i]
	m.power, m.told, m.stuck, m.wakes = goingUp, false, false, m.data != noData && !m.sick
	if m.unpublished = m.data != noData; m.copy.exists {
		m.copy = copyRecord{exists: true, earlierBoot: true}
	}
	if m.sick = m.sick && m.data != noData; m.noted != noBoot {
		m.noted = earlierBoot
	}
	if w.founder == i+1 {
		w.told = earlierBoot
	}
	for r := range w.passes {
		w.passes[r].booted = w.passes[r].booted || w.passes[r].machine == i+1
		if w.sent[r] == i+1 {
			w.sent[r] = 0
		}
	}
}

func (d restoreModel) fail(w restoreState, i uint8, f func(move[restoreState])) {
	emit := func(what string, how func(n *restoreState, m *survivor)) {
		n := w
		how(&n, &n.machines[i])
		n.faults--
		f(move[restoreState]{to: n, did: d.tells(what, i, nobody), class: fault})
	}
	if m := &w.machines[i]; m.dead || m.power != isOn {
		return
	}
	emit("%s reboots", func(n *restoreState, _ *survivor) { n.boots(i) })
	emit("%s does not answer any more", func(n *restoreState, m *survivor) {
		n.boots(i)
		m.power = isOff
	})
	for k := range w.machines { // One is left, or there is nothing to go back on.
		if k != int(i) && !w.machines[k].dead {
			emit("%s is destroyed", func(_ *restoreState, m *survivor) {
				*m = survivor{power: isOff, dead: true, data: m.data, noted: m.noted}
			})
			break
		}
	}
}

func (d restoreModel) tells(what string, i, r uint8) action {
	return action{verb: rollsOut, machine: i, replica: r, reason: what}
}
