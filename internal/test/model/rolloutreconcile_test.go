package model

import (
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// look begins a pass. What it sees is what it acts on, whatever happens before it has the lock.
func (d rollouts) look(w rolling, r, i uint8, f func(move[rolling])) {
	g := d.glimpse(&w, i)
	if !g.answers && !g.ours {
		return // All that is written is that it does not answer.
	}
	n, last := w, g.note.last()
	if w.machines[i].upgrade.call == calls { // Nothing else is done to the machine meanwhile.
		return
	}
	if g.answers && g.change == (change{}) && !g.ours && !g.cordoned && !last.Phase.IsOpen() && !g.hidden {
		d.tell(&n, r, i, g)
		if broken := d.checkSaved(&w.machines[i]); n != w || broken != (violation{}) {
			f(move[rolling]{to: n, did: d.rolls("sees that %s runs what is declared", i, r), class: product, broken: broken})
		}
		return
	}
	n.passes[r] = rollPass{machine: i + 1, next: enters, seen: g}
	f(move[rolling]{to: n, did: d.rolls("looks at %s", i, r), class: product})
}

// checkSaved checks I17 for a machine that is reported as in sync.
func (d rollouts) checkSaved(m *rolled) violation {
	if d.of != talosVersions && m.disk != m.runs {
		return violation{"I17", "a change is reported as rolled out and is not on disk"}
	}
	return violation{}
}

// tell writes the status of a pass, and ends it.
func (d rollouts) tell(w *rolling, r, i uint8, g glimpse) {
	if m := &w.machines[i]; g.answers && !w.passes[r].outdated {
		s, serves := g.status(), m.apiServer
		if s == same && i < d.cps && d.of == kubernetesVersions {
			serves = apiServer(g.runs)
		}
		if s != m.status || m.compared != g.edition || m.apiServer != serves {
			m.status, m.compared, m.apiServer = s, g.edition, serves
			w.write(r, i)
		}
	}
	w.passes[r] = rollPass{}
}

// write makes what other passes know of an object outdated: they can write it no more.
func (w *rolling) write(r, i uint8) {
	for o := range w.passes {
		if uint8(o) != r && w.passes[o].machine == i+1 {
			w.passes[o].outdated = true
		}
	}
}

// unwrite puts the record back that was there before: the change never got to the machine.
func (w *rolling) unwrite(r, i uint8) {
	if !w.passes[r].outdated {
		w.machines[i].note = w.passes[r].seen.note
		w.write(r, i)
	}
}

// holds reports whether replica r has the lock for machine i.
func (w *rolling) holds(r, i uint8) bool {
	t := w.lock.sharers[i]
	return t.in && t.session == r+1 && !t.expired
}

// enter takes the lock, looks at the cluster, and decides. Who would give the lock back at once does not ask for it.
func (d rollouts) enter(w rolling, r uint8, f func(move[rolling])) {
	p := w.passes[r]
	i := p.machine - 1
	a := d.ask(&w, i, p.seen, p.booted)
	n, was := w, w.lock.sharers[i].in
	n.passes[r].next = tells
	back := (a.kind == wait || a.kind == refuse) && a.lock != decision.Keep
	if !was && back && a.lock != decision.Undo {
		f(move[rolling]{to: n, did: d.rolls("has nothing to do for %s: "+a.text, i, r), class: product})
		return
	}
	limit := 0
	if (was && !w.lock.alone) || (!was && p.seen.together) {
		limit = togetherLimit
	}
	next, err := sharing{}.state(&w.lock).Enter(clusterlock.Slot{Holder: sharerOf(i), Session: "new"}, limit)
	n.lock.put(next)
	if err != nil {
		f(move[rolling]{to: n, did: d.rolls("does not get the lock for %s", i, r), class: product})
		return
	}
	n.lock.sharers[i].session = r + 1
	if !was {
		n.machines[i].age = begun
	}
	did := "has the lock for %s and waits: " + a.text
	switch {
	case a.kind == act:
		did = "has the lock for %s and decides: " + string(a.step)
		n.passes[r].next, n.passes[r].up = rollFirst[a.step], d.up(&w)
	case a.lock == decision.Undo && back:
		n.passes[r].next = undoes
		did = "has the lock for %s and steps aside: " + a.text
	case a.kind == done || back:
		did = "gives the lock of %s back"
		n.leave(i)
		n.passes[r].seen.finished = a.kind == done
	}
	f(move[rolling]{to: n, did: d.rolls(did, i, r), class: product})
}

// leave gives a slot back.
func (w *rolling) leave(i uint8) {
	w.lock.put(sharing{}.state(&w.lock).Leave(sharerOf(i)))
	w.machines[i].age = 0
}

// rollFirst is what a pass does first for a step.
var rollFirst = map[decision.Step]rollStep{
	decision.Try: renews, decision.Confirm: confirms, decision.Revert: takesBack, decision.RecordFailure: reverts,
	decision.Begin: beginsDrain, decision.Cordon: cordons, decision.Drain: drains, decision.MoveLeadership: movesLeader,
	decision.Uncordon: freesNode, decision.InstallTalos: installs, decision.UpgradeTalos: notesBoot, decision.Reboot: sendsReboot,
}

// needsLock reports whether the lock is read again right before a step.
func (s rollStep) needsLock() bool {
	switch s {
	case renews, tries, confirms, takesBack, reverts, beginsDrain, cordons, drains, movesLeader, installs, sendsReboot:
		return true
	default:
		return false
	}
}

// A doing is the next write or call of a pass: what the world is before it, and what it will be.
type doing struct {
	rollouts
	was, is rolling
	pass    rollPass
	r, i    uint8
	emit    func(move[rolling])
}

// did ends it, with what follows.
func (x *doing) did(what string, next rollStep) { x.call(what, next, violation{}) }

func (x *doing) call(what string, next rollStep, broken violation) {
	x.is.passes[x.r].next = next
	x.emit(move[rolling]{to: x.is, did: x.rolls(what, x.i, x.r), class: product, broken: broken})
}

// writes a record into the object.
func (x *doing) writes(what string, next rollStep, is note) {
	if x.pass.outdated {
		x.did("cannot write the object of %s, which somebody else has written", tells)
		return
	}
	if m := &x.is.machines[x.i]; m.note != is {
		m.note = is
		x.is.write(x.r, x.i)
	}
	x.did(what, next)
}

// goOn does the next write or call of a pass.
func (d rollouts) goOn(w rolling, r uint8, f func(move[rolling])) {
	p := w.passes[r]
	i := p.machine - 1
	x := doing{rollouts: d, was: w, is: w, pass: p, r: r, i: i, emit: f}
	switch {
	case p.next == enters:
		d.enter(w, r, f)
	case p.next.needsLock() && !w.holds(r, i) && d.broken != sendsWithoutLock:
		x.did("finds the lock of %s lost", tells)
	case p.next == tries:
		d.try(w, r, f)
	case p.next == confirms:
		d.confirm(w, r, f)
	case p.next == tells:
		d.tell(&x.is, r, i, p.seen)
		f(move[rolling]{to: x.is, did: d.rolls("writes the status of %s", i, r), class: product})
	case p.next >= installs:
		x.upgrade()
	case p.next >= cordons:
		x.onNode()
	default:
		x.change()
	}
}

// change is all but the calls that give a machine another configuration.
func (x *doing) change() {
	m, t := &x.is.machines[x.i], &x.is.lock.sharers[x.i]
	is := x.pass.seen.note
	switch x.pass.next {
	case renews:
		t.expired, m.age = false, begun
		x.did("renews the lock for %s", x.order()[0])
	case notes:
		x.writes("writes down that %s is given another configuration", x.order()[1], note{change: x.pass.seen.change})
	case beginsDrain:
		x.writes("writes down that %s is drained for a change", tells, note{change: x.pass.seen.change, begun: true})
	case notesKept:
		switch {
		case !is.last().Phase.IsOpen():
		case is.begun || is.change.to != x.pass.seen.runs:
			is = note{} // The machine does not run that change.
		default:
			is.is = kept
		}
		x.writes("writes down that %s works", tells, is)
	case takesBack:
		if !x.answers(m) {
			x.did("cannot reach %s", tells)
			return
		}
		m.runs, m.disk, m.back, m.trial, m.truth = x.pass.seen.disk, x.pass.seen.disk, 0, keeps, fate{}
		x.did("gives %s its earlier configuration back", forgets)
	case letsGo:
		x.is.leave(x.i)
		x.did("gives the lock of %s back", tells)
	case forgets:
		x.writes("writes down that %s was given nothing", tells, note{})
	default:
		is.is = reverted
		x.writes("writes down that %s went back", tells, is)
	}
}

// onNode is what a reboot takes beside the reboot itself.
func (x *doing) onNode() {
	m := &x.is.machines[x.i]
	if !x.serves(&x.was) {
		x.did("cannot reach the Kubernetes API for %s", tells)
		return
	}
	switch x.pass.next {
	case cordons:
		m.node = cordoned
		x.call("cordons the Node of %s", tells, x.alone(&x.was, x.i))
	case drains:
		m.node = drained
		x.did("drains the Node of %s", tells)
	case movesLeader:
		for k := range x.cps {
			if k != x.i && x.works(&x.was.machines[k]) {
				x.is.leader = k
			}
		}
		x.did("moves the leadership of etcd away from %s", tells)
	case undoes:
		m.node = inService
		x.did("uncordons the Node of %s and steps aside", letsGo)
	default:
		m.node = inService
		x.did("uncordons the Node of %s", tells)
	}
}

// order is what follows on the renewal of the lock, on the record of a change, and on its call.
func (d rollouts) order() [3]rollStep {
	if d.broken == notesTooLate {
		return [3]rollStep{tries, tells, notes}
	}
	return [3]rollStep{notes, tries, tells}
}

// try has a machine take another configuration on.
func (d rollouts) try(w rolling, r uint8, f func(move[rolling])) {
	p := w.passes[r]
	i := p.machine - 1
	n := w
	n.passes[r].next = tells
	m := &n.machines[i]
	if !d.answers(m) {
		n.unwrite(r, i)
		f(move[rolling]{to: n, did: d.rolls("cannot reach %s", i, r), class: product})
		return
	}
	if w.faults > 0 {
		lost := n
		lost.faults--
		f(move[rolling]{to: lost, did: d.rolls("sends it to %s, where it never gets", i, r), class: fault})
	}
	m.back, m.runs, m.trial = m.runs, p.seen.declared, begun
	m.truth = fate{change: p.seen.change}
	n.passes[r].next = d.order()[2]
	f(move[rolling]{to: n, did: d.rolls("has %s try what is declared", i, r), class: product, broken: d.judge(&w, r, i)})
}

// confirm has a machine keep what it works with.
func (d rollouts) confirm(w rolling, r uint8, f func(move[rolling])) {
	p := w.passes[r]
	i := p.machine - 1
	n := w
	n.passes[r].next = notesKept
	m := &n.machines[i]
	if p.seen.disk == p.seen.declared && !p.seen.hidden { // It has that for good, and is sent nothing.
		m.truth.is = kept
		f(move[rolling]{to: n, did: d.rolls("sees that %s keeps it", i, r), class: product})
		return
	}
	if !d.answers(m) {
		n.passes[r].next = tells
		f(move[rolling]{to: n, did: d.rolls("cannot reach %s", i, r), class: product})
		return
	}
	if d.broken == keepsNothing {
		f(move[rolling]{to: n, did: d.rolls("does not have %s keep it", i, r), class: product})
		return
	}
	if m.runs != p.seen.runs && d.broken != confirmsBlindly {
		n.passes[r].next = tells
		f(move[rolling]{to: n, did: d.rolls("sees that %s does not run it any more", i, r), class: product})
		return
	}
	m.runs, m.disk, m.back, m.trial, m.hidden = p.seen.declared, p.seen.declared, 0, keeps, false
	m.truth.is = kept
	var broken violation
	if d.wrong&bit(p.seen.declared) != 0 {
		broken = violation{"I14", "a machine keeps what breaks it"}
	}
	f(move[rolling]{to: n, did: d.rolls("has %s keep it", i, r), class: product, broken: broken})
}

// judge holds a change that is sent against I13 and I14.
func (d rollouts) judge(w *rolling, r, i uint8) violation {
	sent, others, proven := w.passes[r].seen.change, 0, false
	for k := range d.size() {
		o := &w.machines[k]
		if k == i {
			continue
		}
		changing := o.truth.is == notKnown && o.truth.change != change{}
		if changing {
			others++
		}
		proven = proven || k >= d.cps && o.truth.is == kept && o.truth.change == sent
	}
	together := i >= d.cps && proven
	for k := range d.size() {
		o := &w.machines[k]
		if k == i || o.truth.change.to != sent.to || o.truth.change == (change{}) || together {
			continue
		}
		if o.truth.is == reverted || (o.truth.is == notKnown && !d.works(o)) {
			return violation{"I14", "a second machine is given what did not work on " + d.name(k)}
		}
	}
	for k := range d.cps {
		if o := &w.machines[k]; k != i && o.truth.is == notKnown && o.truth.change != (change{}) {
			return violation{"I14", "another machine is changed while " + d.name(k) + " is"}
		}
	}
	switch {
	case !w.holds(r, i):
		return violation{"I13", "a change is sent without the lock"}
	case d.of == kubernetesVersions && kubelet(sent.to) > d.oldest(w):
		return violation{"upgrade", "a kubelet, controller manager or scheduler gets newer than an API server"}
	case others > 0 && !together:
		return violation{"I14", "two machines are changed at the same time, and nobody knows yet that it works"}
	case others >= togetherLimit:
		return violation{"I14", "more workers are changed at the same time than may"}
	}
	return d.quorum(w, r, i)
}
