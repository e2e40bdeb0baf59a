package model

import (
	"fmt"
	"strconv"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
)

// A changeSet is a set of kinds of change.
type changeSet uint8

const (
	liveChange changeSet = 1 << iota
	rebootChange
	talosUpgrade
	kubernetesUpgrade // On a machine, this is the version of its API server.
	nodeLabel
	kubeletUpgrade // The TalosCluster requests it when every API server is upgraded.
	outdated       // It marks a status that was compared with an earlier spec.

	configChanges = liveChange | rebootChange | kubernetesUpgrade | kubeletUpgrade
)

var changeKinds = []struct {
	kind changeSet
	name string
}{
	{liveChange, "a change without a reboot"},
	{rebootChange, "a change with a reboot"},
	{talosUpgrade, "a Talos upgrade"},
	{kubernetesUpgrade, "a Kubernetes upgrade"},
	{nodeLabel, "a Node label"},
}

// A healthyMachine is a machine that never fails, with its Node and its TalosMachine.
type healthyMachine struct {
	running, disk changeSet
	node          uint8
	labeled       bool

	// last is the change in the record, and sent has its Kubernetes version. The flags are its state.
	last, sent                   changeSet
	open, tried, begun, deferred bool
	// overdue is true if the drain has exceeded its timeout.
	overdue bool

	// These fields are in the status.
	compared                     changeSet
	pending, hasImages, upgraded bool
	// pullFailed is the upgrade whose pull has failed.
	pullFailed changeSet
}

// A healthyCluster is the state of the liveness model. Each reconcile is one move.
type healthyCluster struct {
	machines [maxSharers]healthyMachine
	spec     changeSet
	// holder is the index of the machine that holds the lock, plus one.
	holder, leader uint8
	slowDrains     uint8
}

// combinations explores every combination of changes, requested in every order and at any time. No machine fails, and nothing is paused or
// held, so every state must lead to a completed rollout without help from a user.
type combinations struct {
	cps, workers, slowDrains uint8
	// oneEdit restricts the requests to a single edit with any combination of changes, which keeps larger clusters tractable.
	oneEdit bool
	// mirrored has a bit for each machine whose pulls fail until it runs the live change. The user then requests that change no later than
	// an upgrade.
	mirrored uint8
	// ignoresFailedPulls is true in a mutant that does not record a failed pull.
	ignoresFailedPulls bool
	// prefetches, if set, replaces configure.CanPrefetch in a mutant.
	prefetches func(configure.Config, facts.Node) bool
}

func (d combinations) layout() rollouts { return rollouts{cps: d.cps, workers: d.workers} }

func (d combinations) begin() healthyCluster { return healthyCluster{slowDrains: d.slowDrains} }

// canon merges all outdated statuses. The spec only grows, so an outdated status never becomes current again.
func (combinations) canon(w healthyCluster) healthyCluster {
	for i := range w.machines {
		if m := &w.machines[i]; m.compared != w.spec {
			m.compared = outdated
		}
	}
	return w
}

func (d combinations) why(w healthyCluster) []string {
	var lines []string
	for i := range d.layout().size() {
		f := d.facts(&w, i)
		lines = append(lines, fmt.Sprintf("(%s: %+v)", d.layout().name(i), configure.Next(f, f.Machines[i].ID, d.config(&w, i))))
	}
	return lines
}

func (d combinations) moves(w healthyCluster, f func(move[healthyCluster])) bool {
	emit := func(n healthyCluster, class class, what string, i uint8) {
		if n != w {
			f(move[healthyCluster]{to: n, did: d.layout().rolls(what, i, nobody), class: class})
		}
	}
	d.request(w, emit)
	done, upgraded := w.holder == 0, true
	for i := range d.layout().size() {
		n := w
		what := d.reconcile(&n, i)
		emit(n, product, "%s is reconciled: "+what, i)
		m := w.machines[i]
		if n = w; i >= d.cps && m.node == cordoned && !m.overdue && w.slowDrains > 0 {
			n.machines[i].overdue, n.slowDrains = true, w.slowDrains-1
			emit(n, fault, "the drain of %s exceeds its timeout", i)
		}
		upgraded = upgraded && (i >= d.cps || m.upgraded)
		done = done && m.running == d.desired(&w, i) && m.disk == m.running && m.node == inService && !m.pending && !d.lacksLabel(&w, i)
	}
	if n := w; upgraded {
		n.spec |= kubeletUpgrade
		emit(n, product, "the TalosCluster requests the kubelet upgrade", 0)
	}
	return done && (w.spec&kubernetesUpgrade == 0 || w.spec&kubeletUpgrade != 0)
}

// request emits the edits that the user can make.
func (d combinations) request(w healthyCluster, emit func(n healthyCluster, class class, what string, i uint8)) {
	edit := func(changes changeSet, name string) {
		n := w
		if n.spec |= changes; d.mirrored != 0 && changes&(talosUpgrade|kubernetesUpgrade) != 0 {
			n.spec |= liveChange
		}
		emit(n, ask, "the user requests "+name, 0)
	}
	switch {
	case !d.oneEdit:
		for _, c := range changeKinds {
			edit(c.kind, c.name)
		}
	case w.spec == 0:
		for changes := range kubeletUpgrade {
			edit(changes, fmt.Sprintf("the changes %05b", changes))
		}
	}
}

func (d combinations) desired(w *healthyCluster, i uint8) changeSet {
	if i >= d.cps {
		return w.spec &^ (nodeLabel | kubernetesUpgrade)
	}
	return w.spec &^ nodeLabel
}

func (d combinations) lacksLabel(w *healthyCluster, i uint8) bool {
	return i >= d.cps && w.spec&nodeLabel != 0 && !w.machines[i].labeled
}

func (s changeSet) name() string {
	if s == 0 {
		return ""
	}
	return strconv.Itoa(int(s))
}

// nextChange returns the change that the machine gets next.
func (d combinations) nextChange(w *healthyCluster, i uint8, c configure.Config) changeSet {
	if c.IsUpgrade() {
		return talosUpgrade
	}
	return d.rendered(w, i) &^ w.machines[i].running & configChanges
}

// config returns the comparison that Observe makes.
func (d combinations) config(w *healthyCluster, i uint8) configure.Config {
	m := w.machines[i]
	rendered := d.rendered(w, i)
	next := rendered &^ m.running & configChanges
	c := configure.Config{
		BootID: facts.Of(firstBoot), Change: next.name(), Underway: w.holder == i+1,
		Active: facts.Of(next == 0), Persistent: facts.Of(m.disk&configChanges == rendered&configChanges),
		NeedsReboot: facts.Of(next&rebootChange != 0), Drain: next&kubeletUpgrade != 0,
		KeepsKubernetes: d.keepsKubernetes(w, i), Last: m.lastChange(),
	}
	if m.overdue {
		c.Timer = configure.Overdue
	}
	if m.open && m.tried {
		if c.Timer = configure.TryRunning; m.running != m.disk {
			c.Undo = configure.ByProvider
		}
	}
	if m.last == talosUpgrade {
		c.Last.Talos = talosNames[1]
	}
	var last upgrade.Installation
	if m.disk&^m.running&talosUpgrade != 0 {
		last = upgrade.Installation{Phase: phase.Installed, BootID: firstBoot}
	}
	var f facts.Cluster
	if d.mirrored != 0 { // Only failed pulls matter to the plan, and the facts are the main cost of a state.
		f = d.facts(w, i)
	}
	c, err := upgrade.Plan(f, c, w.talos(i), last)
	if err != nil {
		panic(err)
	}
	return c
}

// facts returns the survey for machine i.
func (d combinations) facts(w *healthyCluster, i uint8) facts.Cluster {
	r := rolling{leader: w.leader}
	for k := range r.machines {
		r.machines[k].node = w.machines[k].node
	}
	f := d.layout().facts(&r)
	f.Generation = int64(w.spec)
	for k := range f.Machines {
		m, o := w.machines[k], &f.Machines[k]
		o.Config = facts.Config{Compared: int64(m.compared), Pending: m.pending, Unverified: m.open && !m.deferred}
		d.setVersions(w, uint8(k), o)
		if m.deferred {
			o.Config.Postponed = f.TakenAt
		}
		node, _ := o.Node.Get()
		node.Outdated = d.lacksLabel(w, uint8(k))
		o.Node = facts.Of(node)
	}
	f.Machines[i].Target = facts.Of(facts.TargetFacts{Blocked: blockedByPreflight(f, f.Machines[i], w.spec)})
	return f
}

// reconcile runs one reconcile of machine i and describes its result.
func (d combinations) reconcile(w *healthyCluster, i uint8) string {
	m, c, f := &w.machines[i], d.config(w, i), d.facts(w, i)
	change := d.nextChange(w, i, c)
	node, _ := f.Machines[i].Node.Get()
	m.compared = w.spec
	m.pending = configure.Verdict(c) != configure.InSync || node.OwnCordon || node.Outdated || c.Underway || c.Last.Phase.IsOpen()
	prefetches := d.prefetches
	if prefetches == nil {
		prefetches = configure.CanPrefetch
	}
	if w.spec&kubernetesUpgrade != 0 && !m.hasImages && prefetches(c, node) {
		if m.hasImages = d.pull(w, i, kubernetesUpgrade); !c.PrecedesPull() {
			return "it tries to pull the images"
		}
	}
	if !m.pending {
		m.upgraded = m.running&kubernetesUpgrade != 0
		return "it is in sync"
	}
	lock, what := decision.ReleaseLock, "it is done"
	switch next := configure.Next(f, f.Machines[i].ID, c).(type) {
	case decision.Act:
		if w.holder != 0 && !c.Underway {
			return "it waits for the lock"
		}
		if next.Step == decision.InstallTalos && !d.pull(w, i, talosUpgrade) {
			w.holder = 0
			return "it fails to pull the installer"
		}
		w.holder = i + 1
		d.act(w, i, change, next.Step, c.KeepsKubernetes)
		return string(next.Step)
	case decision.Wait:
		lock, what = next.Lock, next.Message
	case decision.Refuse:
		lock, what = next.Lock, next.Refusal.Error()
	case decision.Done:
	}
	switch {
	case w.holder != 0 && !c.Underway:
	case lock == decision.Keep:
		w.holder = i + 1
	case lock == decision.Undo:
		w.holder, m.node = 0, inService
	default:
		w.holder = 0
	}
	return what
}

// act applies the effect of a step. keeps is true if the configuration was rendered for the running Kubernetes version.
func (d combinations) act(w *healthyCluster, i uint8, next changeSet, s decision.Step, keeps bool) {
	m := &w.machines[i]
	record := func() {
		if m.sent = 0; next != 0 && !keeps {
			m.sent = w.spec & kubernetesUpgrade
		}
		m.last, m.open, m.tried, m.begun, m.deferred, m.overdue = next, next != 0, s == decision.Try, s == decision.Begin, false, false
	}
	switch s {
	case decision.Begin:
		record()
	case decision.Try:
		record()
		m.running |= next
	case decision.Stage, decision.InstallTalos:
		record()
		m.disk |= next
	case decision.Confirm:
		next, m.disk = 0, m.running
		record()
	case decision.Revert:
		next, m.running = 0, m.disk
		record()
	case decision.Postpone:
		m.deferred, m.overdue = true, false
	case decision.Reboot:
		m.running = m.disk
	case decision.Cordon:
		m.node = cordoned
	case decision.Drain:
		m.node = drained
	case decision.Uncordon:
		m.node = inService
	case decision.UpdateNode:
		m.labeled = true
	case decision.MoveLeadership:
		w.leader = (i + 1) % d.cps
	default:
		panic(fmt.Sprintf("a healthy machine got the step %s", s))
	}
}

// livenessMutants are rules that deadlock a Kubernetes upgrade.
func livenessMutants() []mutantSearch {
	label := combinations{cps: 1, workers: 1, prefetches: func(c configure.Config, node facts.Node) bool {
		return configure.CanPrefetch(c, node) && !node.Outdated
	}}
	drain := combinations{cps: 1, workers: 1, slowDrains: 1, prefetches: func(c configure.Config, node facts.Node) bool {
		return configure.CanPrefetch(c, node) && !c.Last.Phase.IsOpen()
	}}
	return []mutantSearch{
		newSearch("a pending Node label delays the image pull", label),
		newSearch("a deferred drain delays the image pull", drain),
		newSearch("a failed pull precedes the change that repairs it", combinations{
			cps: 1, workers: 1, oneEdit: true, mirrored: 0b10, ignoresFailedPulls: true,
		}),
	}
}
