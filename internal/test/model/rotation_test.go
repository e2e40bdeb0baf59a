package model

import (
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/rotation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// How far the PKI, a machine or a client is in the rotation of an authority.
const (
	knowsOld uint8 = iota
	acceptsNew
	showsNew
	forgetsOld
	rotated // The new authority is the only one. A machine has the same configuration as before.
)

var phaseNames = [...]string{knowsOld: "", acceptsNew: "Accept", showsNew: "Swap", forgetsOld: "Drop", rotated: ""}

// maxRotators is how many machines there are: a control plane, and a worker.
const maxRotators = 2

// A rotator is a machine that takes another authority on, and its object.
type rotator struct {
	// runs is the phase whose configuration it has now, and disk the one that it has again after a boot, unless it keeps that.
	runs, disk uint8
	down       bool
	// hidesDisk is true if the machine has only received configurations in try mode since it booted, so that its disk cannot be read.
	hidesDisk bool
	// needsCertificate is true if a worker has booted and has not received the certificate of its Talos API from the control plane yet.
	needsCertificate bool
	// hasNewKubeletCertificate is true if the kubelet has replaced its client certificate of the old Kubernetes CA.
	hasNewKubeletCertificate bool
	// compared is the phase plus one that its configuration was last compared in, and differs is what that found. Given is true as long as
	// it is written down that it was given another one.
	compared       uint8
	differs, given bool
}

// A rotationState is a cluster whose authority is replaced.
type rotationState struct {
	machines [maxRotators]rotator
	// pki is the phase that is written down, noted the one that machines were told of, and published the one of what clients have.
	pki, noted, published           uint8
	begun, paused, cancelled, ended bool
	lock                            lease
	passes                          [2]rotationReconcile
	asks, faults                    uint8
	// inherited is true until a rotation that started without disk checks has advanced once. Unverified is as in rotation.Rotation.
	inherited, unverified bool
}

// A rotationReconcile is what a replica has found out before it took the lock, and whether it writes the next phase down now.
type rotationReconcile struct {
	looked, writes bool
	phase, missing uint8
	unpublished    bool
	stopped        bool
	// unread has the machines whose configurations could not be read, and hidesDisk those whose disks are unknown.
	unread, hidesDisk uint8
	runs, disk        [maxRotators]uint8
	// unverified is as in rotation.Rotation, and repeats is true if the decision returns to phase Accept.
	unverified, repeats bool
}

// rotationModel is the system of such clusters.
type rotationModel struct {
	replicas, faults, asks uint8
	// hidden is true if only control planes show how far they are, as with the authority of Kubernetes.
	hidden bool
	// inherits is the phase in which a provider version without disk checks left the rotation, with the original configuration on all disks.
	inherits uint8
	broken   rotationMutation
	show     func(f facts.Cluster, r rotation.Rotation) (facts.Cluster, rotation.Rotation)
}

// A rotationMutation is one rule of a rotation that is not kept.
type rotationMutation uint8

const (
	advancesBlindly rotationMutation = 1 + iota
	tellsNobody
	ignoresUnrecordedDrop
	keepsInheritedPhase
)

func (d rotationModel) begin() rotationState {
	w := rotationState{faults: d.faults, asks: d.asks}
	if d.inherits == knowsOld {
		return w
	}
	// The provider reads an inherited phase as the previous phase.
	w.pki, w.noted, w.published = max(d.inherits-1, acceptsNew), d.inherits, d.inherits
	w.begun, w.inherited, w.unverified = true, true, d.inherits == forgetsOld
	if d.broken == keepsInheritedPhase {
		w.pki, w.unverified = d.inherits, false
	}
	for i := range uint8(maxRotators) {
		w.machines[i] = rotator{hidesDisk: true, compared: d.inherits + 1}
		d.run(&w, i, d.inherits)
	}
	return w
}

// canon is the world itself.
func (d rotationModel) canon(w rotationState) rotationState { return w }

func (d rotationModel) why(w rotationState) []string {
	f, r := d.ask(&w, d.look(&w))
	return []string{fmt.Sprintf("(%+v)", w), fmt.Sprintf("(%+v)", rotation.Next(f, r))}
}

// issuer is the authority of the certificate that somebody shows in a phase, and trusts are those that he trusts: 1 is the old one, 2 the
// new one.
func issuer(phase uint8) uint8 {
	if phase < showsNew {
		return 1
	}
	return 2
}

func trusts(phase uint8) uint8 {
	return [...]uint8{knowsOld: 1, acceptsNew: 3, showsNew: 3, forgetsOld: 2, rotated: 2}[phase]
}

// meet reports whether two parties trust each other. A client trusts both authorities until the rotation is over.
func meet(a, b uint8, client bool) bool {
	of := trusts(a)
	if client && a == forgetsOld {
		of = 3
	}
	return issuer(a)&trusts(b) != 0 && issuer(b)&of != 0
}

// judge holds that everybody reaches everybody: machines each other, the provider all of them, and so do those who have the credentials
// that are published.
func (d rotationModel) judge(w *rotationState) violation {
	for _, m := range w.machines {
		if m.disk+1 < w.pki && !w.unverified {
			return violation{"I10", "a phase has started, or the old CA was discarded, before every disk had the previous phase"}
		}
	}
	if w.inherited { // Machines that revert to the original configuration lose contact until the rotation has converged.
		return violation{}
	}
	if d.hidden && w.machines[0].runs == forgetsOld && !w.machines[1].hasNewKubeletCertificate {
		return violation{"operation", "the API server rejects the client certificate of a kubelet"}
	}
	for i := range w.machines {
		m := w.machines[i].runs
		switch {
		case !meet(w.pki, m, true):
			return violation{"operation", "a machine and the provider do not trust each other any more"}
		case !meet(w.published, m, true):
			return violation{"operation", "a machine and the clients do not trust each other any more"}
		}
		for k := range w.machines[:i] {
			if !meet(w.machines[k].runs, m, false) || !meet(w.machines[k].disk, m, false) {
				return violation{"operation", "two machines do not trust each other any more"}
			}
		}
	}
	return violation{}
}

func (d rotationModel) moves(w rotationState, f func(move[rotationState])) bool {
	emit := func(what string, i, r uint8, class class, how func(n *rotationState)) {
		n := w
		if how(&n); n == w {
			return
		}
		switch class {
		case fault:
			if r == nobody {
				n.faults--
			}
		case ask:
			n.asks--
		default:
		}
		f(move[rotationState]{to: n, did: d.tells(what, i, r), class: class, broken: d.judge(&n)})
	}
	for r := range d.replicas {
		d.pass(&w, r, emit)
		emit("is killed and starts again", 0, r, fault, func(n *rotationState) {
			if n.passes[r] = (rotationReconcile{}); n.lock.session == r+1 {
				n.lock.session = 0
			}
		})
	}
	for i := range uint8(maxRotators) {
		d.take(&w, i, emit)
		d.disrupt(&w, i, emit)
	}
	if w.faults > 0 {
		emit("a power cut reboots all machines", 0, nobody, fault, func(n *rotationState) {
			for i := range uint8(maxRotators) {
				d.boot(n, i)
			}
		})
	}
	emit("the credentials of this phase are published", 0, nobody, settle, func(n *rotationState) { n.published = n.pki })
	if w.lock.holder != 0 && (w.lock.session == 0 || w.faults > 0) {
		class := settle
		if w.lock.session != 0 {
			class = fault
		}
		emit("five minutes pass: the lock expires", 0, nobody, class, func(n *rotationState) { n.lock = lease{} })
	}
	if w.paused {
		emit("a person lets the rotation go on", 0, nobody, help, func(n *rotationState) { n.paused = false })
	}
	if w.asks > 0 && !w.ended {
		emit("a person pauses the rotation", 0, nobody, ask, func(n *rotationState) { n.paused = true })
		emit("a person calls the rotation off", 0, nobody, ask, func(n *rotationState) { n.cancelled = true })
	}
	return w.ended && (w.pki == knowsOld || w.pki == rotated) && w.lock.holder == 0
}

// A telling has a move of a rotationState follow.
type telling func(what string, i, r uint8, class class, how func(n *rotationState))

// take is what a machine and its own controller do: it is given what is declared, keeps that, and says so.
func (d rotationModel) take(w *rotationState, i uint8, emit telling) {
	m, want := w.machines[i], min(w.pki, forgetsOld)
	if !d.isReachable(w, i) {
		d.recoverMachine(w, i, emit)
		return
	}
	emit("it is seen what %s runs", i, nobody, settle, func(n *rotationState) {
		o := &n.machines[i]
		o.compared, o.differs, o.given = n.noted+1, o.runs != want || o.disk != want || o.hidesDisk, o.runs == want && o.disk != want
	})
	switch {
	case m.runs == want && (m.disk != want || m.hidesDisk):
		emit("%s keeps what it tries", i, nobody, settle, func(n *rotationState) { n.machines[i].disk, n.machines[i].hidesDisk = m.runs, false })
	case m.runs != want && w.lock.holder == 0 && d.isNext(w, i):
		emit("%s tries the configuration of this phase", i, nobody, settle, func(n *rotationState) {
			d.run(n, i, want)
			n.machines[i].given = true
		})
	}
}

// isNext reports whether the rollout order lets a machine start its change. Only the order of a Kubernetes CA rotation is modeled.
func (d rotationModel) isNext(w *rotationState, i uint8) bool {
	if !d.hidden || i != 0 {
		return true
	}
	if w.pki == forgetsOld && w.noted != forgetsOld && d.broken != ignoresUnrecordedDrop {
		return false
	}
	f, _ := d.ask(w, rotationReconcile{})
	return rollout.CheckOrder(decision.NewTarget(f, f.Machines[i]), rollout.Change{ID: phaseNames[w.pki]}) == nil
}

// isReachable reports whether the provider can use the Talos API of a machine. In an unverified phase it has a cross certificate.
func (d rotationModel) isReachable(w *rotationState, i uint8) bool {
	m := w.machines[i]
	return !m.down && !m.needsCertificate && (d.hidden || w.unverified || meet(w.pki, m.runs, true))
}

// recoverMachine has the moves of an unreachable machine.
func (d rotationModel) recoverMachine(w *rotationState, i uint8, emit telling) {
	switch m, plane := w.machines[i], w.machines[0]; {
	case m.down:
		emit("%s is back", i, nobody, heal, func(n *rotationState) { n.machines[i].down = false })
	case m.needsCertificate && !plane.down && issuer(plane.runs)&trusts(m.runs) != 0:
		emit("%s receives a certificate", i, nobody, settle, func(n *rotationState) { n.machines[i].needsCertificate = false })
	}
}

// disrupt has the faults of one machine.
func (d rotationModel) disrupt(w *rotationState, i uint8, emit telling) {
	m := w.machines[i]
	if w.faults == 0 || m.down {
		return
	}
	emit("%s reboots from its disk", i, nobody, fault, func(n *rotationState) { d.boot(n, i) })
	emit("%s does not answer any more", i, nobody, fault, func(n *rotationState) {
		d.boot(n, i)
		n.machines[i].down = true
	})
	if m.hidesDisk && m.runs == d.inherits && m.runs > m.disk {
		emit("the unconfirmed try of %s expires", i, nobody, fault, func(n *rotationState) { n.machines[i].runs-- })
	}
	if i != 0 {
		emit("%s is replaced by a machine that joins now", i, nobody, fault, func(n *rotationState) { d.install(n, i) })
	}
}

func (d rotationModel) run(w *rotationState, i, phase uint8) {
	m := &w.machines[i]
	m.runs = phase
	if d.hidden && i != 0 && phase == forgetsOld {
		m.hasNewKubeletCertificate = true
	}
}

func (d rotationModel) boot(w *rotationState, i uint8) {
	m := &w.machines[i]
	d.run(w, i, m.disk)
	m.hidesDisk, m.needsCertificate = false, !d.hidden && i != 0
}

func (d rotationModel) install(w *rotationState, i uint8) {
	w.machines[i] = rotator{disk: min(w.pki, forgetsOld)}
	d.boot(w, i)
}

// look is what a pass finds out before it takes the lock.
func (d rotationModel) look(w *rotationState) rotationReconcile {
	p := rotationReconcile{
		looked: true, phase: w.pki, stopped: w.cancelled, unpublished: w.pki != knowsOld && w.published != w.pki, unverified: w.unverified,
	}
	for i := range uint8(maxRotators) {
		m := &w.machines[i]
		if !d.isReachable(w, i) {
			p.missing, p.unread = p.missing|bit(i), p.unread|bit(i)
			continue
		}
		if shows := !d.hidden || i == 0; w.pki != rotated && m.runs < w.pki && shows {
			p.missing |= bit(i)
		}
		if p.runs[i] = m.runs; m.hidesDisk {
			p.hidesDisk |= bit(i)
		} else {
			p.disk[i] = m.disk
		}
	}
	return p
}

// progress returns the phases that were read from a machine.
func (p rotationReconcile) progress(i uint8) (is rotation.Progress) {
	if p.unread&bit(i) == 0 {
		is.Running = facts.Of(phaseNames[p.runs[i]])
	}
	if (p.unread|p.hidesDisk)&bit(i) == 0 {
		is.Disk = facts.Of(phaseNames[p.disk[i]])
	}
	return is
}

// ask is what the product gets to see.
func (d rotationModel) ask(w *rotationState, p rotationReconcile) (facts.Cluster, rotation.Rotation) {
	f := facts.Cluster{Name: "prod", TakenAt: fixture.TakenAt, DesiredCount: facts.Of(1), Generation: 1}
	r := rotation.Rotation{
		Of: "Talos", Phase: phaseNames[p.phase], Ended: p.phase == rotated, Missing: map[facts.MachineID]string{}, Stopped: p.stopped,
		Unverified: p.unverified, Progress: map[facts.MachineID]rotation.Progress{},
	}
	if d.hidden {
		r.Of, f.Rollout.WorkersFirst = "Kubernetes", w.noted == forgetsOld
	}
	if p.unpublished {
		r.Unpublished = "it has those of the earlier one"
	}
	r.Pods.IsRestarted = true // Pods affect no machine.
	for i := range uint8(maxRotators) {
		m, id := &w.machines[i], facts.MachineID(ids[i])
		c := facts.Config{Pending: m.differs, Unverified: m.given, Unreachable: !d.isReachable(w, i)}
		r.Progress[id] = p.progress(i)
		if m.compared == w.noted+1 {
			c.Compared = f.Generation
		}
		f.Machines = append(f.Machines, facts.Machine{
			ID: id, Name: rollouts{cps: 1}.name(i), Role: rollouts{cps: 1}.role(i),
			Approved: true, UUID: uuids[i], Config: c,
		})
		if p.missing&bit(i) != 0 {
			r.Missing[id] = "it does not answer as in this phase"
		}
	}
	if d.show != nil {
		return d.show(f, r)
	}
	return f, r
}

// pass takes the rotation one move further.
func (d rotationModel) pass(w *rotationState, r uint8, emit telling) {
	p := w.passes[r]
	seen := d.look(w)
	switch {
	case w.ended:
	case p.writes:
		emit("writes the next phase down", 0, r, product, func(n *rotationState) {
			holds := w.lock.holder != 0 && w.lock.session == r+1
			if d.broken == advancesBlindly || (holds && p.phase == w.pki) {
				n.recordPhase(p.repeats)
			}
			if n.passes[r] = (rotationReconcile{}); holds {
				n.lock = lease{}
			}
		})
	case p.looked:
		d.decide(w, r, p, emit)
	case w.cancelled && !w.begun:
		emit("writes down that the rotation is called off", 0, r, product, func(n *rotationState) { n.ended = true })
	case w.noted != w.pki && d.broken != tellsNobody:
		emit("has machines compare their configurations", 0, r, product, func(n *rotationState) { n.noted = n.pki })
	case w.paused && !w.cancelled && w.pki != rotated:
	case !w.begun:
		f, asked := d.ask(w, seen)
		if rotation.Validate(f, asked, nil) == nil {
			emit("writes down that the rotation has begun", 0, r, product, func(n *rotationState) { n.begun = true })
		}
	case d.canAct(w, seen):
		emit("asks all machines how far they are", 0, r, product, func(n *rotationState) { n.passes[r] = seen })
	}
}

// canAct reports whether the observations of a reconcile can lead to anything but a wait, whatever the TalosMachines report later. A
// reconcile that can only wait changes nothing, and is omitted to keep the state space small.
func (d rotationModel) canAct(w *rotationState, p rotationReconcile) bool {
	f, asked := d.ask(w, p)
	for i := range f.Machines {
		f.Machines[i].Config = facts.Config{Compared: f.Generation, Unreachable: true}
	}
	_, waits := rotation.Next(f, asked).(decision.Wait)
	return !waits
}

// recordPhase writes the next phase to the PKI, or phase Accept if the rotation repeats it.
func (w *rotationState) recordPhase(repeats bool) {
	if w.unverified = false; repeats {
		w.pki = acceptsNew
		return
	}
	w.pki, w.inherited = min(w.pki+1, rotated), false
}

// decide takes the lock, looks at the cluster once more, and decides.
func (d rotationModel) decide(w *rotationState, r uint8, p rotationReconcile, emit telling) {
	f, asked := d.ask(w, p)
	switch rotation.Next(f, asked).(type) {
	case decision.Act:
		emit("has the lock, and decides that it is time for the next phase", 0, r, product, func(n *rotationState) {
			n.lock, n.passes[r].writes = lease{holder: 1, session: r + 1}, true
			_, n.passes[r].repeats = rotation.NeedsAcceptAgain(f, asked)
		})
	case decision.Done:
		emit("writes down that the rotation is over", 0, r, product, func(n *rotationState) {
			n.ended, n.passes[r], n.lock = true, rotationReconcile{}, lease{}
		})
	case decision.Wait, decision.Refuse:
		emit("waits for the machines, or for what is published", 0, r, product, func(n *rotationState) { n.passes[r] = rotationReconcile{} })
	}
}

func (d rotationModel) tells(what string, i, r uint8) action {
	return action{verb: rollsOut, machine: rollouts{cps: 1}.number(i), replica: r, reason: what}
}

// rotationMutants breaks each rule of a rotation in turn.
func rotationMutants() (all []mutantSearch) {
	lying := func(d rotationModel, about func(f *facts.Cluster, r *rotation.Rotation)) rotationModel {
		d.replicas = 1
		d.show = func(f facts.Cluster, r rotation.Rotation) (facts.Cluster, rotation.Rotation) {
			about(&f, &r)
			return f, r
		}
		return d
	}
	trustRunning := func(r *rotation.Rotation) {
		for id, p := range r.Progress {
			r.Progress[id] = rotation.Progress{Running: p.Running, Disk: p.Running}
		}
	}
	for _, m := range []struct {
		name string
		in   rotationModel
	}{
		{"a phase is recorded from the observations of another phase", rotationModel{replicas: 2, broken: advancesBlindly}},
		{"the phase is not recorded on the TalosCluster", rotationModel{replicas: 1, hidden: true, broken: tellsNobody}},
		{"a phase starts before every machine has the previous phase", lying(rotationModel{}, func(f *facts.Cluster, r *rotation.Rotation) {
			r.Missing = nil
			for i, m := range f.Machines {
				f.Machines[i].Config = facts.Config{Compared: f.Generation}
				r.Progress[m.ID] = rotation.Progress{Running: facts.Of(r.Phase), Disk: facts.Of(r.Phase)}
			}
		})},
		{"a tried phase counts as complete", lying(rotationModel{}, func(f *facts.Cluster, r *rotation.Rotation) {
			trustRunning(r)
			for i := range f.Machines {
				f.Machines[i].Config.Unverified, f.Machines[i].Config.Pending = false, false
			}
		})},
		{"the running phase counts as proof of the disk", lying(rotationModel{inherits: acceptsNew}, func(_ *facts.Cluster, r *rotation.Rotation) {
			trustRunning(r)
		})},
		{"the connection Secret is not checked", lying(rotationModel{}, func(_ *facts.Cluster, r *rotation.Rotation) { r.Unpublished = "" })},
		{"an inherited phase is trusted", rotationModel{replicas: 1, faults: 1, inherits: forgetsOld, broken: keepsInheritedPhase}},
		{"phase Accept is never repeated", lying(rotationModel{faults: 1, inherits: forgetsOld}, func(_ *facts.Cluster, r *rotation.Rotation) {
			r.Unverified = false
		})},
		{"control planes drop the Kubernetes CA first", lying(rotationModel{hidden: true}, func(f *facts.Cluster, _ *rotation.Rotation) {
			f.Rollout.WorkersFirst = false
		})},
		{"a control plane starts phase Drop before it is recorded", rotationModel{replicas: 1, hidden: true, broken: ignoresUnrecordedDrop}},
	} {
		all = append(all, newSearch(m.name, m.in))
	}
	return all
}
