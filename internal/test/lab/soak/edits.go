package soak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The groups of machines in the topology of an edit campaign. The first two come from a class.
const (
	ControlPlanes = ""
	VMs           = "workers"
	Listed        = "listed"
)

// A Spec is one commit of the topology.
type Spec struct {
	Count, VMs, Listed int
	// CPUs is a parameter of the worker VMs. A new value replaces them.
	CPUs int
	// Removal is the name in spec.removals, or empty.
	Removal string
}

// FirstSpec is the topology before the first edit.
var FirstSpec = Spec{Count: 3, VMs: 1, Listed: 2, CPUs: 2}

// Size returns the desired number of machines in a group.
func (s Spec) Size(group string) int {
	return map[string]int{ControlPlanes: s.Count, VMs: s.VMs, Listed: s.Listed}[group]
}

// An EditKind is what the owner of a topology does.
type EditKind string

// The kinds of edit. Revert undoes the last commit, so a second Revert repeats the edit.
const (
	SetControlPlanes EditKind = "set the control plane count"
	SetVMs           EditKind = "scale the VMs"
	SetListed        EditKind = "scale the listed machines"
	SetCPUs          EditKind = "resize the VMs"
	SetRemoval       EditKind = "name a machine in removals"
	Revert           EditKind = "revert"
	Shutdown         EditKind = "shut a worker down, and power it on"
	Reset            EditKind = "reset a worker, and reinstall it"
)

// An Edit is one event of an edit campaign.
type Edit struct {
	// After is the time since the previous edit.
	After time.Duration
	Kind  EditKind
	// Pick selects the new value or the machine.
	Pick uint64
}

// NewEdits returns the edits of a seed. Most of them are reverted at about the time that a removal takes, and some are then repeated.
func NewEdits(seed uint64, length time.Duration) []Edit {
	r := rand.New(rand.NewPCG(seed, 1)) //nolint:gosec // A seed must replay its edits.
	kinds := deck[EditKind]{
		cards: []EditKind{SetControlPlanes, SetVMs, SetListed, SetListed, SetCPUs, SetRemoval, SetRemoval, Shutdown, Reset},
	}
	reverts := deck[int]{cards: []int{0, 1, 1, 2, 2, 3}}
	var edits []Edit
	add := func(kind EditKind, after span) {
		edits = append(edits, Edit{After: after.draw(r), Kind: kind, Pick: r.Uint64()})
		length -= edits[len(edits)-1].After
	}
	for length > 0 {
		kind := kinds.deal(r)
		if add(kind, span{2 * time.Second, 20 * time.Second}); kind == Shutdown || kind == Reset {
			continue
		}
		for range reverts.deal(r) {
			add(Revert, span{time.Second, 12 * time.Second})
		}
	}
	return edits
}

// Choose returns the item that an edit selects.
func Choose[T any](e Edit, items ...T) T { return items[e.Pick%uint64(len(items))] }

func other(e Edit, current int, values ...int) int {
	return Choose(e, slices.DeleteFunc(values, func(v int) bool { return v == current })...)
}

// A Member is an approved TalosMachine of the topology.
type Member struct {
	// Name is the name in the topology.
	Name, Group        string
	IsDeleted, IsReady bool
	Created            time.Time
	// CPUs is set for a worker VM.
	CPUs int
}

// A History holds the commits of a topology.
type History struct {
	specs []Spec
	times []time.Time
}

// Last returns the current spec.
func (h *History) Last() Spec { return h.specs[len(h.specs)-1] }

// Commit records a spec that is applied at a time.
func (h *History) Commit(s Spec, at time.Time) {
	h.specs, h.times = append(h.specs, s), append(h.times, at)
}

// Next returns the spec after an edit.
func (h *History) Next(e Edit, members []Member) Spec {
	s := h.Last()
	switch e.Kind {
	case SetControlPlanes:
		s.Count = other(e, s.Count, 1, 3)
	case SetVMs:
		s.VMs = other(e, s.VMs, 0, 1, 2)
	case SetListed:
		s.Listed = other(e, s.Listed, 0, 1, 2)
	case SetCPUs:
		s.CPUs = other(e, s.CPUs, 2, 4)
	case SetRemoval:
		s.Removal = Choose(e, members...).Name
	case Revert:
		s = h.specs[max(len(h.specs)-2, 0)]
	case Shutdown, Reset:
	}
	return s
}

func (s Spec) replaces(m Member) bool {
	return s.Removal == m.Name || (m.CPUs != 0 && m.CPUs != s.CPUs)
}

// hasReplaced reports whether a spec requested the replacement of a machine between its creation and a time.
func (h *History) hasReplaced(m Member, until time.Time) bool {
	for i, s := range h.specs {
		if h.times[i].After(m.Created) && h.times[i].Before(until.Add(time.Second)) && s.replaces(m) { // Creation times have whole seconds.
			return true
		}
	}
	return false
}

// commitLatency is how long Crossplane may still act on a spec after the next commit.
const commitLatency = 3 * time.Second

// CheckDeletion returns an error unless a spec requested the removal of a machine when its TalosMachine was deleted, which is the point of
// no return. before holds the members at the observation that preceded the deletion.
func (h *History) CheckDeletion(m Member, before []Member, at time.Time) error {
	for i, s := range h.specs {
		if h.times[i].After(at) || (i+1 < len(h.specs) && h.times[i+1].Add(commitLatency).Before(at)) {
			continue
		}
		remaining := slices.DeleteFunc(slices.Clone(before), func(o Member) bool {
			return o.Group != m.Group || o.IsDeleted || o.Name == m.Name || o.Name == s.Removal
		})
		isReplacement := func(o Member) bool { return o.Created.After(m.Created) && h.hasReplaced(m, o.Created) }
		isReverted := m.IsReady && !s.replaces(m) && slices.ContainsFunc(remaining, isReplacement) // The replacement is the surplus.
		if s.Removal == m.Name || (len(remaining) >= s.Size(m.Group) && !isReverted) {
			return nil
		}
	}
	return fmt.Errorf("%s passed its point of no return, although the spec %+v did not request its removal; the machines were %+v",
		m.Name, h.Last(), before)
}
