package model

import (
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

// A rollQuestion is what a decision about a change depends on.
type rollQuestion struct {
	machines        [maxSharers]rolled
	edition, leader uint8
	target          uint8
	seen            glimpse
	booted          bool
}

// An answer is the product's decision in one small shape, with the ways out that its text names.
type answer struct {
	kind           kind
	step           decision.Step
	lock           decision.Lock
	text           string
	correct, retry bool
}

// ask returns what the product decides about the change of machine i, once for each thing that can be seen.
func (d rollouts) ask(w *rolling, i uint8, seen glimpse, booted bool) answer {
	q := rollQuestion{machines: w.machines, edition: w.edition(), leader: w.leader, target: i, seen: seen, booted: booted}
	for k := range q.machines {
		q.machines[k].truth, q.machines[k].age, q.machines[k].apiServer = fate{}, 0, 0
		q.machines[k].upgrade = upgradeState{booting: q.machines[k].upgrade.booting}
	}
	a, ok := d.known[q]
	if !ok {
		a = d.decide(w, i, seen, booted)
		d.known[q] = a
	}
	return a
}

func (d rollouts) decide(w *rolling, i uint8, seen glimpse, booted bool) answer {
	f := d.facts(w)
	if booted {
		if l, ok := f.Machines[i].Live.Get(); ok {
			l.BootID = facts.Of("another boot")
			f.Machines[i].Live = facts.Of(l)
		}
	}
	if d.show != nil {
		f = d.show(f, f.Machines[i].ID, seen.change.name())
	}
	var a answer
	switch r := configure.Next(f, f.Machines[i].ID, seen.config()).(type) {
	case decision.Act:
		a = answer{kind: act, step: r.Step, text: r.Message}
	case decision.Wait:
		a = answer{kind: wait, lock: r.Lock, text: r.Message}
	case decision.Refuse:
		a = answer{kind: refuse, lock: r.Lock, text: r.Refusal.Error()}
	case decision.Done:
		a = answer{kind: done}
	}
	a.correct = strings.Contains(a.text, "orrect the spec") || strings.Contains(a.text, "pecify a newer version")
	a.retry = strings.Contains(a.text, "ichor.maesh.dev/retry")
	return a
}

// glimpse is what Observe finds out about machine i.
func (d rollouts) glimpse(w *rolling, i uint8) glimpse {
	m := &w.machines[i]
	g := glimpse{note: m.note, ours: w.lock.sharers[i].in, answers: d.answers(m)}
	if g.ours {
		g.age = m.age
	}
	if !g.answers {
		return g
	}
	g.runs, g.disk, g.declared, g.edition = m.runs, m.disk, d.declared(w, i), w.edition()
	if g.hidden = m.hidden; g.hidden && d.broken == trustsHiddenDisk {
		g.hidden, g.disk = false, g.runs
	}
	g.upgrades, g.legacy, g.remembers, g.broken = d.of == talosVersions, d.legacy, m.upgrade.call != idle, d.broken
	g.cordoned = m.node != inService && d.serves(w)
	g.change = g.due()
	g.replacesTheKubelet = d.of == kubernetesVersions && kubelet(g.runs) != kubelet(g.declared)
	if i >= d.cps && g.change != (change{}) && !g.ours { // Who is in stays in as it came in.
		f := facts.Cluster{Rollout: facts.RolloutPolicy{MaxConcurrent: togetherLimit}, Machines: make([]facts.Machine, d.size())}
		for k := range f.Machines {
			f.Machines[k] = facts.Machine{
				ID: facts.MachineID(ids[k]), Role: d.role(uint8(k)),
				Config: w.machines[k].config(),
			}
		}
		if d.show != nil {
			f = d.show(f, f.Machines[i].ID, g.change.name())
		}
		g.together = rollout.MaxConcurrent(f, f.Machines[i], g.change.name()) > 0
	}
	return g
}

// due returns the next change of the machine. A Talos upgrade is the same change for all machines, whatever they run.
func (g *glimpse) due() change {
	switch {
	case g.upgrades:
		_, next := g.planUpgrade()
		return next
	case g.runs != g.declared:
		return change{g.runs, g.declared}
	}
	return change{}
}

// name is what the change is called on every machine that changes in the same way.
func (c change) name() string {
	if c == (change{}) {
		return ""
	}
	return changeNames[c.from][c.to]
}

var changeNames = [4][4]string{
	{"0-0", "0-1", "0-2", "0-3"}, {"1-0", "1-1", "1-2", "1-3"}, {"2-0", "2-1", "2-2", "2-3"}, {"3-0", "3-1", "3-2", "3-3"},
}

// record returns the note in the stored format, so that the product derives its phase.
func (n note) record() v1alpha1.ChangeRecord {
	r := v1alpha1.ChangeRecord{
		Change: n.change.name(), Begun: n.begun, Tried: !n.begun && !n.install.talos,
		BootID: bootNames[n.install.boot], Prepared: n.install.prepared,
	}
	if n.install.talos {
		r.Talos = talosNames[n.change.to]
	}
	switch n.is {
	case kept:
		return r.To(phase.Kept)
	case reverted:
		return r.To(phase.Reverted)
	default:
		return r
	}
}

func (n note) last() configure.Last {
	if n.is == reverted && n.pardoned {
		return configure.Last{}
	}
	l := configure.Last{Change: n.change.name(), Phase: n.record().Phase()}
	if n.install.talos {
		l.Talos = talosNames[n.change.to]
	}
	return l
}

// elapsed is the time that has passed at each age of a try.
var elapsed = [...]time.Duration{keeps: time.Minute, begun: 0, shows: time.Minute, timeIsUp: 20 * time.Minute}

// config is what Observe says of a configuration.
func (g *glimpse) config() configure.Config {
	last := g.note.last()
	t := configure.Timing{TryTimeout: 5 * time.Minute, DrainTimeout: time.Hour, Settle: time.Second}
	if t.SinceLock = elapsed[g.age]; g.ours {
		t.SinceRecord = elapsed[g.age]
	} else {
		t.SinceRecord = elapsed[timeIsUp] // A lock expires after the try.
	}
	c := t.Apply(configure.Config{Last: last, Underway: g.ours})
	if !g.answers {
		return c
	}
	if g.upgrades {
		plan, _ := g.planUpgrade()
		plan.Underway, plan.Recent = c.Underway, c.Recent
		return plan
	}
	c.BootID, c.NeedsReboot, c.Change = facts.Of(firstBoot), facts.Of(false), g.change.name()
	c.Active, c.Persistent = facts.Of(g.runs == g.declared), facts.Of(g.disk == g.declared && !g.hidden)
	if c.Drain = g.replacesTheKubelet; g.hidden {
		return t.FindTry(c, facts.Unknown[bool]("the disk is hidden"))
	}
	return t.FindTry(c, facts.Of(g.runs != g.disk))
}

// status is what a pass writes into the status of its machine.
func (g *glimpse) status() uint8 {
	c := g.config()
	switch configure.Verdict(c) {
	case configure.InSync:
		if (c.Underway || c.Last.Phase.IsOpen() || g.cordoned) && !g.finished {
			return pending
		}
		return same
	case configure.Reverted:
		return wentBack
	case configure.Unknown:
		return same
	default:
		return pending
	}
}

func (d rollouts) role(i uint8) facts.Role {
	if i < d.cps {
		return facts.ControlPlane
	}
	return facts.Worker
}

// facts are what a survey finds.
func (d rollouts) facts(w *rolling) facts.Cluster {
	f := facts.Cluster{
		Name:         "prod",
		TakenAt:      fixture.TakenAt,
		DesiredCount: facts.Of(int(d.cps)),
		Bootstrapped: uuids[0],
		Generation:   int64(w.edition()),
		Rollout: facts.RolloutPolicy{
			MaxConcurrent:  togetherLimit,
			AcceptDowntime: true,
		},
		Etcd: facts.Etcd{Alarms: facts.Unknown[[]facts.Alarm]("no member responded")},
	}
	members := make([]facts.Member, d.cps)
	for i := range d.cps {
		members[i] = facts.Member{ID: memberID(i, 1), Name: d.name(i), PeerHosts: []string{d.name(i)}}
	}
	serves := d.serves(w)
	if serves {
		f.Etcd.Alarms = facts.Of[[]facts.Alarm](nil)
	}
	for i := range d.size() {
		m := &w.machines[i]
		o := facts.Machine{
			ID: facts.MachineID(ids[i]), Name: d.name(i), Role: d.role(i),
			Node: facts.Unknown[facts.Node]("the API does not answer"), Live: facts.Unknown[facts.Live]("no answer"),
			Volumes: facts.Of[[]facts.Volume](nil), Serving: facts.Of(""), Target: facts.Of(facts.TargetFacts{}),
			Address: d.name(i), Approved: true, UUID: uuids[i], Hostname: d.name(i),
			Joined: uuids[i], Config: m.config(),
		}
		live := facts.Live{Mode: facts.Configured, UUID: uuids[i], BootID: facts.Of(firstBoot), Stage: "running", Ready: d.works(m)}
		live.TalosVersion = facts.Of(newerTalos) // The decisions only need it to be known.
		switch {
		case o.Role == facts.Worker:
		case d.works(m):
			o.LastMember = memberID(i, 1)
			live.EtcdService, live.Member = facts.Of("Running"), facts.Of(memberID(i, 1))
			v := facts.View{Machine: o.ID, Self: memberID(i, 1), Healthy: facts.Of(serves), Term: 1, Members: facts.Of(members)}
			if serves {
				v.Leader = memberID(w.leader, 1)
			}
			f.Etcd.Views = append(f.Etcd.Views, v)
		default:
			o.LastMember = memberID(i, 1)
			live.EtcdService = facts.Of("Failed")
		}
		if d.answers(m) {
			o.Live = facts.Of(live)
		}
		if serves {
			node := facts.Node{Exists: true, Name: d.name(i), Ready: d.works(m), Cordoned: m.node != inService, OwnCordon: m.node != inService}
			if m.node != drained {
				node.Evictable = pods
			}
			o.Node = facts.Of(node)
		}
		f.Machines = append(f.Machines, o)
	}
	return f
}

// config is what the object of a machine says of its configuration.
func (m *rolled) config() facts.Config {
	c := facts.Config{Compared: int64(m.compared), Pending: m.status != same, Reverted: m.status == wentBack}
	switch m.note.is {
	case kept:
		c.Kept = m.note.change.name()
	case reverted:
		if !m.note.pardoned {
			c.Failed = m.note.change.name()
		}
	case notKnown:
		c.Unverified = m.note.change != change{}
	}
	return c
}
