package model

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// maxTakers is how many machines an operation can have.
const maxTakers = 4

// Where a machine is: it works, Talos is in the sequence that it was sent, it is on its way up, or it stays off.
const (
	isOn uint8 = iota
	goingDown
	goingUp
	isOff
)

// How far the turn of a machine is.
const (
	noTurn uint8 = iota
	inTurn
	hadTurn
)

// A taker is a machine that has its turn in an operation.
type taker struct {
	// turn is what is written down of it. It booted since that began, and went down by our hand.
	turn         uint8
	booted, went bool
	power        uint8
	// sent is what it goes down for.
	sent decision.Step
	// blank machines were wiped, and older ones run the Talos from before their last upgrade.
	blank, older bool
	// full is true if its etcd has space to give back, and writes while it does that, and serves nobody.
	full, writes bool
	// cordoned and empty are its Node.
	cordoned, empty bool
}

// answers reports whether the Talos API of a machine does.
func (m *taker) answers() bool { return m.power == isOn || m.power == goingDown }

// An operationState is a cluster for which one operation takes machines out of service, one after the other.
type operationState struct {
	machines [maxTakers]taker
	lock     lease
	passes   [2]operationReconcile
	// leader of etcd, plus one; zero if it has none.
	leader uint8
	// cancelled is true as well once a machine had its turn in vain: no other has one then.
	paused, cancelled, ended bool
	asks, faults             uint8
}

// An operationReconcile is what a replica is about to do with which machine.
type operationReconcile struct {
	machine uint8 // Plus one; zero is no pass.
	// own is true if the machine's own controller is at work, and not that of the operation.
	own  bool
	step decision.Step
	// stale is true once it is too late to send, and outdated once somebody else has written the operation.
	stale, outdated bool
	// booted is true if the machine has since the look, took if it counts as having had its turn, and failed if it had it in vain.
	booted, took, failed bool
}

// Steps of the driver itself.
const (
	endsTurn  decision.Step = "EndTurn"
	stepsBack decision.Step = "StepBack"
)

// operationModel is the system of one kind of operation.
type operationModel struct {
	// down is the step that it is for. It has all control planes, or the workers if there are any.
	down                                 decision.Step
	cps, workers, replicas, faults, asks uint8
	// everybody has control planes and workers have their turns.
	everybody bool
	// broken is what the driver does wrong, and show what the product gets to see, if a rule is broken on purpose.
	broken operationMutation
	show   func(f facts.Cluster, o operation.Operation) (facts.Cluster, operation.Operation)
}

// An operationMutation is one rule of an operation that is not kept.
type operationMutation uint8

const (
	forgetsTheLock operationMutation = 1 + iota
	forgetsTheBoot
	leavesTheCordon
	keepsTheLock
)

func (d operationModel) begin() operationState {
	w := operationState{leader: 1, faults: d.faults, asks: d.asks}
	for i := range d.size() {
		w.machines[i].full = d.down == decision.Defragment && i < d.cps
	}
	return w
}

func (d operationModel) size() uint8 { return d.cps + d.workers }

// canon is the world itself: the next one is chosen by name, so no two machines are alike.
func (d operationModel) canon(w operationState) operationState { return w }

func (d operationModel) why(w operationState) []string {
	f, o := d.ask(&w)
	id, left := next(f, o)
	lines := []string{fmt.Sprintf("(%+v)", w), fmt.Sprintf("(the operation: %v)", operation.Validate(f, o, nil))}
	if left {
		lines = append(lines, fmt.Sprintf("(the turn of %s: %+v)", id, operation.NextStep(f, id, o)))
	}
	return lines
}

func (d operationModel) moves(w operationState, f func(move[operationState])) bool {
	for r := range d.replicas {
		if w.passes[r].machine != 0 {
			d.act(w, r, f)
		} else {
			d.look(w, r, f)
			for i := range d.size() {
				d.tidy(w, r, i, f)
			}
		}
		n := w
		n.passes[r] = operationReconcile{}
		if n.lock.session == r+1 {
			n.lock.session = 0
		}
		if n != w {
			f(move[operationState]{to: n, did: d.tells("is killed and starts again", 0, r), class: fault})
		}
	}
	for i := range d.size() {
		d.settle(w, i, f)
		if w.faults > 0 {
			d.fail(w, i, f)
		}
	}
	d.expire(w, f)
	d.people(w, f)
	return d.over(&w)
}

// over reports whether the operation has ended and all that was done to machines is undone. Who was wiped waits for a person. An operation
// that may not wipe control planes says what to do instead.
func (d operationModel) over(w *operationState) bool {
	if w.passes != [2]operationReconcile{} || (w.lock.holder != 0 && !w.lock.expired) {
		return false
	}
	for i := range d.size() {
		m := &w.machines[i]
		if m.power != isOn || m.writes || (!m.blank && m.cordoned) {
			return false
		}
	}
	return w.ended || (d.down == decision.Reset && d.everybody)
}

// expire is what time does to the lock.
func (d operationModel) expire(w operationState, f func(move[operationState])) {
	l := w.lock
	idle := l.session == 0 || (w.ended && l.holder == operationHolder && w.passes == [2]operationReconcile{})
	if l.holder == 0 || l.expired || (!idle && w.faults == 0) {
		return
	}
	n, class := w, settle
	if n.lock.expired = true; !idle {
		class = fault
		n.faults--
	}
	n.slow()
	f(move[operationState]{to: n, did: d.tells("five minutes pass: the lock expires", 0, nobody), class: class})
}

// slow makes what was decided too old to be sent.
func (w *operationState) slow() {
	for r := range w.passes {
		w.passes[r].stale = w.passes[r].machine != 0
	}
}

// people ask, and do what they are told where nothing else helps.
func (d operationModel) people(w operationState, f func(move[operationState])) {
	if w.ended {
		return
	}
	emit := func(what string, class class, how func(n *operationState)) {
		n := w
		how(&n)
		if class == ask {
			n.asks--
		}
		for r := range n.passes {
			n.passes[r].outdated = n.passes[r].machine != 0
		}
		f(move[operationState]{to: n, did: d.tells(what, 0, nobody), class: class})
	}
	if w.paused {
		emit("a person lets the operation go on", help, func(n *operationState) { n.paused = false })
	}
	if w.cancelled {
		return
	}
	if w.asks > 0 {
		emit("a person calls the operation off", ask, func(n *operationState) { n.cancelled = true })
		if !w.paused {
			emit("a person pauses the operation", ask, func(n *operationState) { n.paused = true })
		}
	}
}

// settle is what machines do by themselves, and what a person does about one that was to be turned off.
func (d operationModel) settle(w operationState, i uint8, f func(move[operationState])) {
	emit := func(what string, class class, how func(m *taker)) {
		n := w
		how(&n.machines[i])
		if class == fault {
			n.faults--
		}
		d.elect(&n)
		if n.machines[i].power != isOn || n.machines[i].blank { // A machine may come up within one pass.
			n.slow()
		}
		f(move[operationState]{to: n, did: d.tells(what, i, nobody), class: class})
	}
	m := w.machines[i]
	switch {
	case m.writes:
		emit("the etcd of %s has given its space back", settle, func(m *taker) { m.writes, m.full = false, false })
		if w.faults > 0 {
			emit("the etcd of %s fails to give its space back", fault, func(m *taker) { m.writes = false })
		}
	case m.power == goingDown:
		emit("%s is down", settle, func(m *taker) { m.ends(true) })
		if w.faults > 0 && m.sent != decision.Reboot {
			emit("%s is down, and what it was to do has failed", fault, func(m *taker) { m.ends(false) })
		}
	case m.power == goingUp:
		emit("%s is up", settle, func(m *taker) { m.power = isOn })
	case m.power == isOff:
		emit("a person turns %s on", help, func(m *taker) { m.power = isOn })
	}
}

// ends is the end of the sequence that a machine was sent.
func (m *taker) ends(well bool) {
	m.power, m.booted, m.went = goingUp, m.turn == inTurn, true
	switch {
	case !well:
	case m.sent == decision.Shutdown:
		m.power = isOff
	case m.sent == decision.Rollback:
		m.older = true
	case m.sent == decision.Reset:
		m.blank = true
	}
	m.sent = ""
}

// elect has etcd elect a leader if it has none and can.
func (d operationModel) elect(w *operationState) {
	if w.leader != 0 && d.serves(w, w.leader-1) && d.hasQuorum(w) {
		return
	}
	w.leader = 0
	for i := d.cps; i > 0 && d.hasQuorum(w); i-- {
		if d.serves(w, i-1) {
			w.leader = i
		}
	}
}

// serves reports whether the etcd of a machine does, or would with a quorum.
func (d operationModel) serves(w *operationState, i uint8) bool {
	return i < d.cps && w.machines[i].power == isOn && !w.machines[i].writes
}

func (d operationModel) hasQuorum(w *operationState) bool { return d.up(w) > d.cps/2 }

func (d operationModel) up(w *operationState) uint8 {
	n := uint8(0)
	for i := range d.cps {
		if d.serves(w, i) {
			n++
		}
	}
	return n
}

func (d operationModel) fail(w operationState, i uint8, f func(move[operationState])) {
	emit := func(what string, how func(n *operationState, m *taker)) {
		n := w
		how(&n, &n.machines[i])
		n.faults--
		d.elect(&n)
		for r := range n.passes {
			p := &n.passes[r]
			p.booted = p.booted || (p.machine == i+1 && n.machines[i].power == goingUp)
		}
		f(move[operationState]{to: n, did: d.tells(what, i, nobody), class: fault})
	}
	if m := w.machines[i]; m.power == isOn && !m.blank {
		emit(
			"%s loses its power for a moment",
			func(_ *operationState, m *taker) { m.power, m.booted, m.writes = goingUp, m.turn == inTurn, false },
		)
	}
	if d.serves(&w, i) && w.leader != i+1 && d.hasQuorum(&w) {
		emit("%s becomes the leader of etcd", func(n *operationState, _ *taker) { n.leader = i + 1 })
	}
}

func (d operationModel) name(i uint8) string { return rollNames[d.number(i)] }

func (d operationModel) number(i uint8) uint8 { return rollouts{cps: d.cps}.number(i) }

func (d operationModel) tells(what string, i, r uint8) action {
	return action{verb: rollsOut, machine: d.number(i), replica: r, reason: what}
}
