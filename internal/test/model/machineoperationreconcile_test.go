package model

import (
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// operationHolder is what has the lock for the operation. For its own controller a machine has its number, from one.
const operationHolder = maxTakers + 1

// look begins a pass of the operation.
func (d operationModel) look(w operationState, r uint8, f func(move[operationState])) {
	if w.ended {
		return
	}
	seen, o := d.ask(&w)
	id, left := next(seen, o)
	begun := o.Turns[id].BootID != ""
	free := w
	if w.lock.holder == operationHolder && !w.lock.irreversible && d.broken != keepsTheLock {
		free.lock = lease{} // It may have been taken for a turn that was never written down.
	}
	switch {
	case !left, w.cancelled && !begun:
		free.ended = true
		free.outdate(r)
		did, broken := d.tells("writes down that the operation is over", 0, r), violation{}
		if free.lock.holder == operationHolder {
			broken = violation{"lock", "an operation that is over has the lock"}
		}
		f(move[operationState]{to: free, did: did, class: product, broken: broken})
		return
	case !begun && (w.paused || operation.Validate(seen, o, nil) != nil):
		if free != w {
			f(move[operationState]{to: free, did: d.tells("gives the lock back, since no machine may have its turn", 0, r), class: product})
		}
		return
	}
	i := place(id)
	if w.machines[i].writes && w.lock.holder == operationHolder && w.lock.session == r+1 {
		return // The call that it made is under way.
	}
	p := operationReconcile{machine: i + 1, took: operation.IsMachineDone(seen, id, o), failed: operation.Failure(seen, id, o) != ""}
	d.run(w, r, p, operation.NextStep(seen, id, o), f)
}

// tidy begins a pass of a machine's own controller, which finds its Node cordoned, or has the lock.
func (d operationModel) tidy(w operationState, r, i uint8, f func(move[operationState])) {
	m := &w.machines[i]
	held := w.lock.holder == i+1
	if m.blank || (!held && (!m.cordoned || !m.answers())) {
		return
	}
	c := configure.Config{Underway: held}
	if m.answers() {
		c.BootID, c.Active, c.Persistent, c.NeedsReboot = facts.Of(firstBoot), facts.Of(true), facts.Of(true), facts.Of(false)
	}
	d.run(w, r, operationReconcile{machine: i + 1, own: true}, configure.Next(d.facts(&w), facts.MachineID(ids[i]), c), f)
}

// holder is what a pass has the lock for.
func (p operationReconcile) holder() uint8 {
	if p.own {
		return p.machine
	}
	return operationHolder
}

// run takes the lock, unless it would be given back at once, and does with it what the decision says.
func (d operationModel) run(w operationState, r uint8, p operationReconcile, decided decision.Decision, f func(move[operationState])) {
	n, did, lock := w, "waits for %s", decision.Keep
	switch s := decided.(type) {
	case decision.Wait:
		lock = s.Lock
	case decision.Refuse:
		lock = s.Lock
	case decision.Act:
		did, p.step = "decides for %s: "+string(s.Step), s.Step
	case decision.Done:
		did, lock, p.step = "has nothing left to do for %s", decision.ReleaseLock, endsTurn
	}
	was := w.lock.holder == p.holder()
	if (!was && p.step == "" && lock == decision.ReleaseLock) || !n.enter(r, p.holder()) {
		return
	}
	switch {
	case p.step == endsTurn:
		n.lock = lease{}
	case lock == decision.Undo && !n.lock.irreversible:
		p.step = stepsBack
	case lock == decision.ReleaseLock && !n.lock.irreversible:
		n.lock = lease{}
	}
	if n.passes[r] = p; p.step == "" || (p.own && p.step == endsTurn) {
		n.passes[r] = operationReconcile{}
	}
	if n != w {
		f(move[operationState]{to: n, did: d.tells(did, p.machine-1, r), class: product, broken: d.judge(&w, p)})
	}
}

// enter takes the lock, or renews it, by the rule of acquire, which TestLock holds against clusterlock.
func (w *operationState) enter(r, holder uint8) bool {
	l := &w.lock
	if l.holder != 0 && l.holder != holder && (!l.expired || l.irreversible) {
		return false
	}
	*l = lease{holder: holder, session: r + 1, irreversible: l.irreversible && l.holder == holder}
	return true
}

// outdate makes what other passes know of the operation outdated: they can write it no more.
func (w *operationState) outdate(r uint8) {
	for o := range w.passes {
		w.passes[o].outdated = w.passes[o].machine != 0 && uint8(o) != r
	}
}

// isTakenDownBy reports whether a machine is out of service after a step.
func isTakenDownBy(s decision.Step) bool {
	switch s {
	case decision.Reboot, decision.Shutdown, decision.Rollback, decision.Reset, decision.Defragment:
		return true
	default:
		return false
	}
}

// judge holds what was decided against the world that it was decided in.
func (d operationModel) judge(w *operationState, p operationReconcile) violation {
	i := p.machine - 1
	m := &w.machines[i]
	if p.step == decision.RecordBoot && d.serves(w, i) && w.leader == i+1 {
		for k := range d.cps {
			if k != i && d.isFor(k) && w.machines[k].turn == noTurn && w.machines[k].answers() {
				return violation{"operation", "the leader of etcd has its turn before others"}
			}
		}
	}
	if !isTakenDownBy(p.step) {
		return violation{}
	}
	left := d.up(w)
	if d.serves(w, i) {
		left--
	}
	switch {
	case i < d.cps && d.cps > 1 && left <= d.cps/2:
		return violation{"I1", "a control plane is taken out of service, and etcd has no quorum then"}
	case i < d.cps && p.step == decision.Reset:
		return violation{"operation", "a control plane is wiped with its member of etcd"}
	case w.paused || w.cancelled:
		return violation{"operation", "a machine is taken down for an operation that was stopped"}
	case p.step == decision.Defragment:
	case !m.cordoned || !m.empty:
		return violation{"order", "a machine is rebooted without a drain"}
	case i < d.cps && d.cps > 1 && w.leader == i+1:
		return violation{"order", "the leader of etcd is taken down"}
	}
	return violation{}
}

// act carries out one step.
func (d operationModel) act(w operationState, r uint8, f func(move[operationState])) {
	p := w.passes[r]
	i := p.machine - 1
	n := w
	n.passes[r] = operationReconcile{}
	m := &n.machines[i]
	done := func(what string, broken violation) {
		f(move[operationState]{to: n, did: d.tells(what, i, r), class: product, broken: broken})
	}
	holds := w.lock.holder == p.holder() && w.lock.session == r+1 && !w.lock.expired
	free := p.step == endsTurn || p.step == stepsBack || p.step == decision.Uncordon
	switch {
	case !free && (p.stale || (!holds && d.broken != forgetsTheLock)),
		isTakenDownBy(p.step) && (!m.answers() || m.blank || (p.booted && p.step != decision.Reset && d.broken != forgetsTheBoot)):
		done("does not send what was decided for %s", violation{})
		return
	case isTakenDownBy(p.step):
		broken := d.judgeCall(&w, r, i, holds)
		if m.sent == "" && !m.writes { // Talos refuses a second sequence, with OK as its answer.
			n.send(i, p.step)
			d.elect(&n)
		}
		done("has %s do what was decided: "+string(p.step), broken)
		return
	}
	done("carries out for %s: "+string(p.step), n.small(d, r, i, p))
}

// small are the steps that take nobody down.
func (w *operationState) small(d operationModel, r, i uint8, p operationReconcile) violation {
	m := &w.machines[i]
	switch p.step {
	case decision.RecordBoot:
		if !p.outdated {
			m.turn, m.booted, m.went = inTurn, p.booted, false
			w.outdate(r)
		}
	case endsTurn:
		if p.outdated {
			break
		}
		if m.turn, m.booted = hadTurn, false; !p.took {
			m.turn = noTurn
		}
		w.cancelled = w.cancelled || (p.took && p.failed)
		w.outdate(r)
	case decision.Cordon:
		m.cordoned = true
	case decision.Drain:
		m.empty = true
	case decision.MoveLeadership:
		for k := range d.cps {
			if k != i && d.serves(w, k) {
				w.leader = k + 1
				break
			}
		}
	case decision.Uncordon, stepsBack:
		if d.hasQuorum(w) && d.broken != leavesTheCordon {
			m.cordoned, m.empty = false, false
		}
		if p.step == stepsBack && !m.cordoned && w.lock.holder == p.holder() {
			w.lock = lease{}
		}
	default:
		return violation{"progress", "nobody knows how to carry out " + string(p.step)}
	}
	return violation{}
}

// send has a machine begin what takes it out of service.
func (w *operationState) send(i uint8, s decision.Step) {
	m := &w.machines[i]
	if s == decision.Defragment {
		m.writes = true
		return
	}
	m.power, m.sent = goingDown, s
	w.lock.irreversible = w.lock.irreversible || s == decision.Reset
}

// judgeCall holds a call against what we have done to other machines, and to this one before.
func (d operationModel) judgeCall(w *operationState, r, i uint8, holds bool) violation {
	m := &w.machines[i]
	for k := range d.cps {
		if o := &w.machines[k]; k != i && i < d.cps && o.turn == inTurn && (o.writes || o.sent != "" || !o.answers()) {
			return violation{"I3", "two control planes are out of service by our hand"}
		}
	}
	switch {
	case !holds:
		return violation{"I7", "a machine is taken down without the lock"}
	case m.writes:
		return violation{"operation", "a member of etcd is to give its space back while it does"}
	case m.went:
		return violation{"operation", "a machine is taken down twice in one turn"}
	case w.passes[r].booted && w.passes[r].step != decision.Reset:
		return violation{"operation", "a machine is taken down that has booted since it was looked at"}
	}
	return violation{}
}
