package model

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// lostVerdict is a step that a blank machine needs, as a verdict.
func lostVerdict(d decision.Act) verdict {
	switch {
	case d.Step == decision.RemoveLostMember:
		v := verdict{kind: act, step: removeLost}
		v.owner, v.member = named(d.Member)
		return v
	case d.Free:
		return verdict{kind: done, step: install}
	}
	return verdict{kind: act, step: installLost}
}

// lookAtLost is a pass over a blank machine. It takes the lock only for what needs it, and what waits holds nothing.
func (c *checker) lookAtLost(w world, r, i uint8) {
	v := c.judge.ask(&w, i, rejoining)
	if v.kind != act && !w.lock.isFor(i, rejoining) {
		return
	}
	n := w
	if !c.acquire(&n, r, i, rejoining) {
		return
	}
	p := pass{machine: i + 1, work: rejoining, step: unlock, up: n.upVoters(), heard: n.heardVoters()}
	if v.kind == act {
		p.step, p.owner, p.member = v.step, v.owner, v.member
	}
	n.passes[r] = p
	c.acting = true
	var broken violation
	if m := &w.machines[i]; v.kind == act && !m.word {
		broken = violation{"disk-loss", "a machine that has lost its disk joins again, and nobody asked for it"}
	}
	c.emit(n, action{verb: looks, replica: r, machine: i, step: p.step, reason: v.reason}, product, broken)
}

// installs gives a blank machine its configuration.
func (m *machine) installs() { m.blank, m.etcd, m.node, m.pods = false, true, true, true }

// checkInstall judges that a blank machine gets its configuration: when it joins, it throws out whatever member has its name.
func (w *world) checkInstall(i uint8) violation {
	m := &w.machines[i]
	others := false
	for k := range w.machines {
		o := &w.machines[k]
		others = others || (k != int(i) && o.present() && o.approved && o.isVoter())
	}
	switch {
	case m.noted && !m.word:
		return violation{"disk-loss", "a machine that has lost its disk is written to unasked"}
	case others && m.voters|m.learner != 0:
		return violation{"disk-loss", "a machine is to join while etcd lists its member, past every guard"}
	}
	return violation{}
}

// checkLostRemoval judges that the member of a machine is removed that has lost its disk.
func (w *world) checkLostRemoval(i uint8, p pass) violation {
	if p.owner != i || !w.machines[i].blank {
		return violation{"disk-loss", "a member is removed that has not lost its disk"}
	}
	return w.checkLoss(i, p.member, p.up)
}

// word is a person who reads what a blank machine says, and gives the word that it names.
func (c *checker) word(w world) {
	for i := range c.cfg.size() {
		if m := &w.machines[i]; w.due(0, i, rejoining) && !m.word && c.judge.ask(&w, i, rejoining).ways&wayRejoin != 0 {
			c.helps(w, i, true, isGivenWord, func(t *machine) { t.word = true })
		}
	}
}

// silenceIsNo takes a member that nobody who answers can tell of for one that is not listed.
func silenceIsNo(f facts.Cluster, target facts.MachineID) facts.Cluster {
	if slices.ContainsFunc(f.Etcd.Views, func(v facts.View) bool { return v.Machine != target && facts.Is(v.Healthy, true) }) {
		return f
	}
	f = ofMachines(func(m *facts.Machine, _ bool) { m.LastMember, m.Joined = 0, "" })(f, target)
	f.Bootstrapped, f.Etcd.Views = "", nil
	return f
}

// everybodyGaveTheWord has a person ask for whatever a blank machine would need to be asked for.
func everybodyGaveTheWord(m *facts.Machine, _ bool) { m.Rejoin = rejoin.MembershipID(*m) }
