package model

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// maxCPs is how many control planes can be changed.
const maxCPs = 3

// How far a machine is with a configuration that it tries. A mistake in it shows a moment later.
const (
	keeps uint8 = iota
	begun
	shows
	timeIsUp // it goes back
)

// What became of a change, as it is written down, and as it is.
const (
	notKnown uint8 = iota
	kept
	reverted
)

// How a configuration compared to the declared one when the status was written.
const (
	same uint8 = iota
	pending
	wentBack
)

// A change leads from one configuration to another. There is none from one to itself.
type change struct{ from, to uint8 }

// A fate is a change that a machine was given, and what became of it.
type fate struct {
	change change
	is     uint8
}

// A note is the fate that is written down. It is pardoned once a person wants the change to be tried again, and begun while the machine
// is only drained for it.
type note struct {
	fate
	pardoned, begun bool
	install         installation
}

// A rolled is a machine that changes, and its object.
type rolled struct {
	// runs is its configuration, disk the one for its next boot, back the one that it has again when the time to try is up.
	runs, disk, back, trial uint8
	// hidden is true if Talos does not expose the configuration on disk.
	hidden bool
	// down is true if it does not answer, for another reason than its configuration.
	down bool
	// status says how it compared to which declaration; note is the record of its last change.
	status, compared uint8
	note             note
	// true is what became of that change in truth.
	truth fate
	// age of its slot in the lock: as trial, but for keeps.
	age uint8
	// node is whether its Node is cordoned and drained, and apiServer the version that the status says it works with.
	node, apiServer uint8
	upgrade         upgradeState
}

// A rolling is a cluster whose declaration changes.
type rolling struct {
	machines [maxSharers]rolled
	lock     shared
	passes   [2]rollPass
	// generation of the declaration, and the machine whose member of etcd leads.
	generation, leader uint8
	// kubelets is the version that kubelets may run, as the TalosCluster says.
	kubelets uint8
	faults   uint8
}

// A rollPass is what a replica is in the middle of with one machine.
type rollPass struct {
	machine uint8 // Plus one; zero is no pass.
	next    rollStep
	seen    glimpse
	// up are the control planes that worked when the step was decided.
	up uint8
	// booted is true if the machine has since it was looked at, and outdated if its object was written by somebody else.
	booted, outdated bool
}

// A rollStep is what a pass does next.
type rollStep uint8

const (
	enters rollStep = 1 + iota
	renews
	notes
	tries
	confirms
	notesKept
	takesBack
	forgets
	reverts
	beginsDrain
	tells
	letsGo
	cordons
	drains
	movesLeader
	freesNode
	undoes
	installs
	sendsInstaller
	notesBoot
	sendsReboot
)

// A glimpse is what a pass saw of its machine before it took the lock.
type glimpse struct {
	note                 note
	runs, disk, declared uint8
	edition, age         uint8
	// change is what it gets next; none if it runs what is declared.
	change                       change
	answers, ours, hidden        bool
	together, finished           bool
	upgrades, legacy, remembers  bool
	cordoned, replacesTheKubelet bool
	broken                       rolloutMutation
}

// rollouts is the system of such clusters.
type rollouts struct {
	cps, workers, replicas, faults uint8
	// of says what is declared; legacy machines install another Talos only in the call that reboots them.
	of     matter
	legacy bool
	// unconfirmed starts in the state that the released provider leaves: every machine tries plan[1], which is recorded as kept.
	unconfirmed bool
	// plan are the configurations that are declared one after the other; wrong are those that break a machine, so that it is
	// silent or only sick.
	plan   []uint8
	wrong  uint8
	silent bool
	// show is what the product gets to see, and broken what the driver does wrong, if a rule is broken on purpose.
	broken rolloutMutation
	show   func(f facts.Cluster, target facts.MachineID, change string) facts.Cluster
	known  map[rollQuestion]answer
}

// A rolloutMutation is one rule of a change that is not kept.
type rolloutMutation uint8

const (
	notesTooLate rolloutMutation = 1 + iota
	sendsWithoutLock
	keepsNothing
	confirmsBlindly
	installsBlindly
	hurriesKubelets
	trustsHiddenDisk
	// These two falsify the input of upgrade.Plan, which disables one of its rules.
	abandonsInstall
	missesFallback
)

func (d rollouts) begin() rolling {
	w := rolling{faults: d.faults}
	for i := range w.machines {
		w.machines[i].runs, w.machines[i].disk = d.plan[0], d.plan[0]
	}
	if !d.unconfirmed {
		return w
	}
	w.generation = 1
	for i := range d.size() {
		m := &w.machines[i]
		m.back, m.runs, m.trial, m.hidden, m.compared = d.plan[0], d.plan[1], shows, true, w.edition()
		m.truth = fate{change: change{d.plan[0], d.plan[1]}, is: kept}
		m.note = note{fate: m.truth}
	}
	return w
}

func (d rollouts) canon(w rolling) rolling {
	for r := range w.passes {
		if w.passes[r].machine == 0 {
			w.passes[r] = rollPass{}
		}
	}
	return w
}

// size is how many machines there are: control planes, and workers behind them.
func (d rollouts) size() uint8 { return d.cps + d.workers }

// works reports whether a machine does. That it does not is not seen at once.
func (d rollouts) works(m *rolled) bool {
	return !m.down && !m.upgrade.booting && (d.wrong&bit(m.runs) == 0 || m.trial == begun)
}

func (d rollouts) answers(m *rolled) bool {
	return !m.down && !m.upgrade.booting && (d.works(m) || !d.silent)
}

func (d rollouts) why(w rolling) []string {
	var lines []string
	for i := range d.size() {
		a := d.ask(&w, i, d.glimpse(&w, i), false)
		lines = append(lines, fmt.Sprintf("(%s is told: %s%s) %+v", d.name(i), a.step, a.text, w.machines[i]))
	}
	return append(lines, fmt.Sprintf("(%+v)", w))
}

func (d rollouts) moves(w rolling, f func(move[rolling])) bool {
	for r := range d.replicas {
		if w.passes[r].machine != 0 {
			d.goOn(w, r, f)
		} else {
			for i := range d.size() {
				d.look(w, r, i, f)
			}
		}
		n := w
		n.passes[r] = rollPass{}
		for i := range n.lock.sharers {
			if n.lock.sharers[i].session == r+1 {
				n.lock.sharers[i].session = 0
			}
			n.machines[i].upgrade.call = idle
		}
		if n != w {
			f(move[rolling]{to: n, did: d.rolls("is killed and starts again", 0, r), class: fault})
		}
	}
	if n := w; n.ages() {
		f(move[rolling]{to: n, did: d.rolls("minutes pass", 0, nobody), class: settle})
	}
	for i := range d.size() {
		d.pass(w, i, f)
		if w.faults > 0 {
			d.fail(w, i, f)
		}
	}
	d.follow(w, f)
	d.declare(w, f)
	return d.over(&w)
}

// over reports whether all machines run what is declared for good, and everybody knows.
func (d rollouts) over(w *rolling) bool {
	if w.passes != [2]rollPass{} {
		return false
	}
	for i := range d.size() {
		m, declared := &w.machines[i], d.declared(w, i)
		if m.down || m.upgrade.booting || m.runs != declared || m.disk != declared || m.trial != keeps || m.node != inService ||
			m.status != same || m.compared != w.edition() || w.lock.sharers[i].in {
			return false
		}
	}
	return d.of != kubernetesVersions || w.kubelets == d.plan[w.generation]
}

// declare is what people do: the next declaration at any time, and what a text tells them where nothing else helps.
func (d rollouts) declare(w rolling, f func(move[rolling])) {
	helps, retries, wrong := ask, uint8(0), d.wrong&bit(d.plan[w.generation]) != 0
	if w.passes == [2]rollPass{} {
		for i := range d.size() {
			if !wrong && w.machines[i].note.is != reverted {
				continue // It is told of no mistake.
			}
			a := d.ask(&w, i, d.glimpse(&w, i), false)
			if a.correct && wrong {
				helps = help
			}
			if a.retry {
				retries |= bit(i)
			}
		}
	}
	if int(w.generation) < len(d.plan)-1 {
		n := w
		n.generation++
		f(move[rolling]{to: n, did: d.rolls("the next configuration is declared", 0, nobody), class: helps})
	}
	for i := range d.size() {
		if n := w; retries&bit(i) != 0 {
			m := &n.machines[i]
			m.note.pardoned, m.truth, m.upgrade.fell = true, fate{}, 0
			f(move[rolling]{to: n, did: d.rolls("a person has %s try it again", i, nobody), class: help})
		}
	}
}

// pass is what time does.
func (d rollouts) pass(w rolling, i uint8, f func(move[rolling])) {
	emit := func(did string, class class, how func(n *rolling, m *rolled, t *sharer)) {
		n := w
		how(&n, &n.machines[i], &n.lock.sharers[i])
		if class == fault {
			n.faults--
		}
		if n != w {
			f(move[rolling]{to: n, did: d.rolls(did, i, nobody), class: class})
		}
	}
	m, t := w.machines[i], w.lock.sharers[i]
	if m.trial == timeIsUp {
		emit("%s goes back to its earlier configuration", settle, func(_ *rolling, m *rolled, _ *sharer) { m.goesBack(m.back) })
	}
	if t.in && !t.expired && (t.session == 0 || w.faults > 0) {
		class := settle
		if t.session != 0 {
			class = fault
		}
		emit("the slot of %s in the lock expires", class, func(n *rolling, m *rolled, t *sharer) {
			t.expired = true
			n.ages()
			n.ages()
		})
	}
	if t.mark != 0 && !t.late && !w.lock.alone {
		emit("the mark of %s in the lock expires", settle, func(_ *rolling, _ *rolled, t *sharer) { t.late = true })
	}
	if m.down {
		emit("%s is back", heal, func(_ *rolling, m *rolled, _ *sharer) { m.down = false })
	}
	d.passUpgrade(&w, i, emit)
}

// ages has minutes pass for what machines try and for those who have the lock, which is longer than a pass.
func (w *rolling) ages() bool {
	was := w.machines
	for i := range w.machines {
		m := &w.machines[i]
		if m.trial != keeps {
			m.trial = min(m.trial+1, timeIsUp)
		}
		if m.age != keeps {
			m.age = min(m.age+1, timeIsUp)
		}
		m.note.install.ages(m.upgrade.installs)
	}
	if w.machines == was {
		return false
	}
	w.passes = [2]rollPass{}
	return true
}

// goesBack has a machine end its try without anybody having confirmed it.
func (m *rolled) goesBack(to uint8) {
	m.runs, m.back, m.trial = to, 0, keeps
	if m.truth.is == notKnown && m.truth.change != (change{}) {
		m.truth.is = reverted
	}
}

func (d rollouts) fail(w rolling, i uint8, f func(move[rolling])) {
	emit := func(did string, how func(n *rolling, m *rolled)) {
		n := w
		how(&n, &n.machines[i])
		if n.faults--; n.machines != w.machines || n.leader != w.leader {
			f(move[rolling]{to: n, did: d.rolls(did, i, nobody), class: fault})
		}
	}
	emit("%s does not answer any more", func(_ *rolling, m *rolled) { m.down = true })
	if i < d.cps && d.works(&w.machines[i]) {
		emit("%s becomes the leader of etcd", func(n *rolling, _ *rolled) { n.leader = i })
	}
	emit("%s reboots", func(n *rolling, m *rolled) {
		if d.of == talosVersions {
			n.boots(i, d.wrong)
			return
		}
		if m.trial == keeps {
			return
		}
		m.goesBack(m.disk)
		m.hidden = false
		for r := range n.passes {
			n.passes[r].booted = n.passes[r].booted || n.passes[r].machine == i+1
		}
	})
}

// rollNames are those of control planes, and then those of workers.
var rollNames = [...]string{"cp-1", "cp-2", "cp-3", "w-1", "w-2", "w-3"}

// number is the place of a machine among these names: the workers come right behind the control planes.
func (d rollouts) number(i uint8) uint8 {
	if i < d.cps {
		return i
	}
	return maxCPs + i - d.cps
}

func (d rollouts) name(i uint8) string { return rollNames[d.number(i)] }

func (d rollouts) rolls(what string, i, r uint8) action {
	return action{verb: rollsOut, machine: d.number(i), replica: r, reason: what}
}
