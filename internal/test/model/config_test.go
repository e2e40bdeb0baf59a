package model

import (
	"fmt"
	"reflect"
	"strings"
)

// A config describes a small cluster and the events that can happen to it.
type config struct {
	// voters are healthy control planes. spares are unapproved control planes in maintenance mode. declared is the desired count, and
	// replicas is the number of provider processes.
	voters, spares, workers, declared, replicas uint8
	// These budgets limit the faults, the deletions and the other requests.
	faults, deletes, edits uint8
	// These fields enable additional faults.
	deaths, addressSwaps, wipes, lockDeleted, alarms, wipeFails, apiOutages bool
	// joinsFail makes each new etcd member a learner that never starts.
	joinsFail bool
	// staleCache lets the cache of a replica miss a change of an object, which counts as a fault.
	staleCache bool
	// clockSkew lets a replica consider the lock expired at any time.
	clockSkew bool
	// These fields enable additional requests.
	forbiddenDeletes, changes, cancels, counts, teardowns, reboots bool
	// rejoins lets a user allow a rejoin at any time, and not only when a condition suggests it.
	rejoins bool
	// disposable makes every machine disposable, as a machine class does.
	disposable bool
}

// String returns the fields that are set, such as "voters=3,declared=1,deaths". It names the subtest.
func (c config) String() string {
	var set []string
	for field, value := range reflect.ValueOf(c).Fields() {
		switch {
		case value.IsZero():
		case value.CanUint():
			set = append(set, fmt.Sprintf("%s=%d", field.Name, value.Uint()))
		default:
			set = append(set, field.Name)
		}
	}
	return strings.Join(set, ",")
}

func (c config) size() uint8 { return c.voters + c.spares + c.workers }

// A checker moves the worlds of one config under some rules.
type checker struct {
	cfg   config
	judge *judge

	// What the world that is looked at now does: its moves are given to each.
	now     world
	each    func(move[world])
	acting  bool // The product has something to do.
	quiet   bool // Nothing happens by itself.
	excused bool // It says that only a restore helps.
}

func newChecker(cfg config, r rules) *checker { return &checker{cfg: cfg, judge: newJudge(r)} }

// begin is a cluster that works and of which nothing is asked.
func (c *checker) begin() world {
	w := world{declared: c.cfg.declared, faults: c.cfg.faults, deletes: c.cfg.deletes, edits: c.cfg.edits, leader: 1}
	w.joinsFail = c.cfg.joinsFail
	for i := range uint8(maxMachines) {
		m := &w.machines[i]
		switch {
		case i < c.cfg.voters:
			*m = machine{declared: true, approved: true, up: true, heard: true, node: true, pods: true}
			m.etcd, m.noted, m.data, m.born, m.seen, m.voters = true, true, 1, 1, 1, bit(1)
		case i < c.cfg.voters+c.cfg.workers:
			*m = machine{declared: true, approved: true, up: true, heard: true, node: true, pods: true, worker: true}
		case i < c.cfg.size():
			*m = machine{declared: true, up: true, heard: true, blank: true}
		default:
			m.dead = true
		}
		m.disposable = c.cfg.disposable && m.declared
	}
	return w
}

func (c *checker) canon(w world) world { return canon(w) }

// moves are all moves of a world: what the product does, what settles by itself, what is repaired, what a person does who
// was told to, and, within the budgets, faults and requests.
func (c *checker) moves(w world, f func(move[world])) bool {
	c.now, c.each, c.acting, c.quiet, c.excused = w, f, false, true, false
	for r := range c.cfg.replicas {
		c.replica(w, r)
	}
	c.settle(w)
	c.heal(w)
	if c.quiet && !c.acting {
		c.help(w)
	}
	c.helpWorkers(w)
	if w.faults > 0 {
		c.fail(w)
	}
	c.request(w)
	// A person who took the lock away by hand answers for what it kept apart.
	return c.excused || w.tampered || w.over()
}

func (c *checker) emit(to world, did action, k class, broken violation) {
	if (k == settle && did.verb != expires) || k == heal {
		c.quiet = false
	}
	if to.leader == 0 || to.upVoters()&bit(to.leader-1) == 0 || !to.serves() {
		to.elect()
	}
	if broken.rule == "" {
		broken = c.judge.wrong
	}
	c.each(move[world]{to: to, did: did, class: k, broken: broken})
	if c.cfg.staleCache && to.faults > 0 && to.behind.machine == 0 {
		c.unseen(to, did, broken)
	}
}

// unseen is the same move, and a replica whose cache does not show yet what it changed in an object: for each work that it ended.
func (c *checker) unseen(to world, did action, broken violation) {
	did.unseen = true
	to.faults--
	for i := range c.cfg.size() {
		if to.teardown == c.now.teardown && to.machines[i].object() == c.now.machines[i].object() {
			continue
		}
		for _, k := range []work{removing, rebooting, operating, callingOff} {
			if c.now.due(elsewhere, i, k) && !to.due(elsewhere, i, k) {
				to.behind = chore{machine: i + 1, work: k}
				c.each(move[world]{to: to, did: did, class: fault, broken: broken})
			}
		}
	}
}

// object is what a cache shows of a machine that says whether there is something to do.
func (m *machine) object() [7]bool {
	return [...]bool{m.declared, m.approved, m.deleting, m.orphaned, m.completed, m.config == inSync, m.turn == 0}
}

func (c *checker) why(w world) []string {
	var lines []string
	for i := range c.cfg.size() {
		for _, k := range []work{removing, rebooting, rejoining} {
			if w.due(0, i, k) {
				v := c.judge.ask(&w, i, k)
				lines = append(lines, fmt.Sprintf("(m%d is told: %s%s)", i+1, v.reason, map[bool]string{true: v.step.String()}[v.kind == act]))
			}
		}
	}
	return append(lines, w.String())
}
