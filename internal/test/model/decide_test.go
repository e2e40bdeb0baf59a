package model

import (
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// work is what a pass is for.
type work uint8

const (
	removing work = 1 + iota
	rebooting
	callingOff
	rejoining
	operating
)

// A step is what a pass does next: one that the product decided, or one of the controller's own.
type step uint8

// Steps that the product decides are numbered as there; those of a change follow those of a removal.
const (
	changeStep step = 16
	// stepAside uncordons and then gives the lock back; letGo only gives it back. Neither does so past the point of no
	// return. unlock gives it back at the end of a removal, and drop takes the finalizer off.
	stepAside step = 32 + iota
	letGo
	unlock
	drop
	// endTurn writes down that a machine had its turn in an operation.
	endTurn
	// removeLost and installLost take a machine that has lost its disk back, under the lock; install is for one that needs none.
	removeLost
	installLost
	install
)

func (s step) String() string {
	switch s {
	case stepAside:
		return "Uncordon"
	case letGo, unlock:
		return "give the lock back"
	case drop:
		return "take the finalizer off"
	case endTurn:
		return "write down that it had its turn"
	case removeLost:
		return string(decision.RemoveLostMember)
	case installLost, install:
		return "Install"
	default:
		return string(decided[s%changeStep])
	}
}

// kinds of a verdict.
type kind uint8

const (
	act kind = 1 + iota
	wait
	refuse
	done
)

// A verdict is a decision of the product, of a removal or of a change, in one small shape.
type verdict struct {
	kind                 kind
	step                 step
	owner, member        uint8
	notesReset, keepsOut bool
	keepsBoot            bool
	resets               uint8
	forward              bool
	reason               string
	ways                 ways
	lock                 decision.Lock
}

// ways are the ways out that a text names.
type ways uint32

const (
	wayWait ways = 1 << iota
	wayRepair
	wayApprove
	wayCount
	wayPolicy
	wayAccept
	wayOrphan
	wayAllow
	wayTeardown
	wayRemoveMember
	wayRestore
	wayAddress
	wayUncordon
	wayDeclare
	wayRemoveMachine
	wayDisarm
	wayWipe
	wayRejoin
	wayRecoverAPI
)

// phrases identify the next steps that a product message suggests. The modeled user performs only these steps.
var phrases = []struct {
	way  ways
	text string
}{
	{wayWait, "Resumes automatically"},
	{wayWait, "Wait until"},
	{wayWait, "waiting until"},
	{wayWait, "Waiting until"},
	{
		wayRepair,
		"epair",
	},
	{wayRepair, "check its console"},
	{wayRepair, "check the machine's console"},
	{wayRepair, "Bring"},
	{wayRepair, "bring it back"},
	{wayRepair, "check etcd on"},
	{wayRepair, "check its etcd"},
	{wayApprove, "pprove"},
	{wayCount, "controlPlane.count"},
	{wayPolicy, "unreachable.policy"},
	{wayAccept, "accept-unwiped-disk"},
	{wayOrphan, "remove Delete from"},
	{wayAllow, "allow-delete"},
	{wayTeardown, "delete its TalosCluster"},
	{
		wayRemoveMember,
		"talosctl etcd remove-member",
	},
	{wayRestore, "restore etcd from a snapshot"},
	{wayRestore, "restore it from a snapshot"},
	{wayUncordon, "uncordon Node"},
	{wayRemoveMachine, "remove its machine"},
	{wayDeclare, "has no TalosMachine, create one"},
	{wayDisarm, "disarm the alarm"},
	{wayWipe, "wipe or replace its disk manually"},
	{wayWipe, "Wipe it manually"},
	{wayAddress, "correct spec.forProvider.address"},
	{wayRecoverAPI, "Bring the Kubernetes API"},
	{wayRejoin, "ichor.maesh.dev/rejoin"},
}

func waysIn(text string) ways {
	var w ways
	for _, p := range phrases {
		if strings.Contains(text, p.text) {
			w |= p.way
		}
	}
	return w
}

// A judge asks the product, once for each thing that can be seen.
type judge struct {
	rules rules
	seed  maphash.Seed
	known map[uint64]verdict
	// wrong is a decision that no decision may be, once there was one.
	wrong violation
}

func newJudge(r rules) *judge {
	return &judge{rules: r, seed: maphash.MakeSeed(), known: map[uint64]verdict{}}
}

// A question is what a decision depends on: what can be seen of a world, and about which machine it is asked.
type question struct {
	world   world
	machine uint8
	work    work
}

// ask returns what the product decides about machine i.
func (j *judge) ask(w *world, i uint8, k work) verdict {
	q := question{world: *w, machine: i, work: k}
	q.world.passes, q.world.lock, q.world.leaveUp, q.world.tampered = [2]pass{}, lease{}, 0, false
	q.world.faults, q.world.deletes, q.world.edits, q.world.behind = 0, 0, 0, chore{}
	for n := range q.world.machines {
		q.world.machines[n].leaving, q.world.machines[n].dead, q.world.machines[n].worn = 0, false, false
	}
	h := maphash.Comparable(j.seed, q)
	v, ok := j.known[h]
	if !ok {
		v = j.decide(w, i, k)
		j.known[h] = v
	}
	return v
}

func (j *judge) decide(w *world, i uint8, k work) verdict {
	f, id := w.facts(j.rules.identities()), facts.MachineID(ids[i])
	if j.rules.show != nil {
		f = j.rules.show(f, id)
	}
	var d, again decision.Decision
	switch k {
	case rebooting:
		c := w.machines[i].configOf(w.lock.isFor(i, k))
		d, again = configure.Next(f, id, c), configure.Next(f, id, c)
	case callingOff:
		if removal.Irreversible(f, id) {
			return verdict{kind: refuse, forward: true, reason: "Irreversible"}
		}
		return verdict{kind: act, step: stepAside}
	case rejoining:
		d, again = rejoin.Next(f, id), rejoin.Next(f, id)
	case operating:
		o := w.machines[i].operation(i)
		d, again = operation.NextStep(f, id, o), operation.NextStep(f, id, o)
	case removing:
		d, again = removal.Next(f, id), removal.Next(f, id)
	}
	if !reflect.DeepEqual(d, again) {
		j.wrong = violation{"I12", fmt.Sprintf("the same facts gave %+v and %+v", d, again)}
	}
	v, text := summary(k, d)
	v.ways = waysIn(text)
	if (v.kind == wait || v.kind == refuse) && v.ways == 0 && w.machines[i].declared { // Nobody reads what is said of an object that is gone.
		j.wrong = violation{"I5", fmt.Sprintf("%s says no way out: %q", v.reason, text)}
	}
	if k == removing && v.kind == refuse && !v.forward {
		v.ways |= wayOrphan // The controller says so with every refusal of what may still be called off.
	}
	return v
}

// summary is a decision of the product as a verdict, and the text that goes with it.
func summary(k work, d decision.Decision) (verdict, string) {
	switch d := d.(type) {
	case decision.Act:
		if k == rejoining {
			return lostVerdict(d), d.Message
		}
		v := verdict{
			kind:       act,
			step:       step(slices.Index(decided, d.Step)),
			notesReset: d.Record.Reset,
			keepsOut:   d.Record.KeptOut,
			keepsBoot:  d.Record.BootID == firstBoot,
			resets:     uint8(min(d.Record.Resets, 3)), // The resets of a worker have no limit.
			forward:    d.Irreversible,
		}
		v.owner, v.member = named(d.Member)
		if d.Step == decision.Record {
			v.owner, v.member = named(d.Record.Member)
		}
		if k == rebooting || k == operating {
			v.step += changeStep
		}
		return v, d.Message
	case decision.Wait:
		return verdict{kind: wait, reason: string(d.Reason), forward: d.Irreversible, lock: d.Lock}, d.Message
	case decision.Refuse:
		return verdict{kind: refuse, reason: string(d.Refusal.Reason), forward: d.Irreversible, lock: d.Lock}, d.Refusal.Error()
	case decision.Done:
	}
	return verdict{kind: done}, ""
}
