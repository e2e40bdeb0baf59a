package planner

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/fakeetcd"
)

// A world has Crossplane, a hypervisor, the provider and etcd for one topology whose machines all come from a class.
type world struct {
	t      *testing.T
	seed   uint64
	random *rand.Rand
	seen   map[string]int
	now    time.Time

	// counts has the desired size of each pool. The control plane has an empty name.
	counts   map[string]int
	removals []string
	template int

	boxes    map[string]*box
	machines map[string]*Machine
	usages   map[string]bool
	// cluster is the status that the provider has last written, which may be outdated.
	cluster Cluster
	last    Result
	// removed holds the UIDs of the TalosMachines whose removal was completed.
	removed []string
	// numbers is the value in the status of the topology.
	numbers map[string]int
}

// A box is a VM with the state of its guest.
type box struct {
	VM

	template         int
	isMember, isDead bool
}

func newWorld(t *testing.T, seed uint64, seen map[string]int) *world {
	t.Helper()
	return &world{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), seen: seen, now: time.Unix(1, 0),
		boxes: map[string]*box{}, machines: map[string]*Machine{}, usages: map[string]bool{}, cluster: Cluster{Exists: true},
	}
}

var domains = []string{"a", "b", "c"}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

func (w *world) String() string {
	var text strings.Builder
	for _, name := range sortedKeys(w.boxes) {
		b := w.boxes[name]
		fmt.Fprintln(
			&text,
			name,
			b.History,
			b.At,
			"template",
			b.template,
			"member",
			b.isMember,
			"dead",
			b.isDead,
			"in use",
			b.InUse,
			w.usages[name],
		)
		if m := w.machines[name]; m != nil {
			fmt.Fprintln(&text, "  approved", m.Approved, "allowed", m.Allowed, m.Preparing, "deleting", m.Deleting, m.Ready, m.Removable)
		}
	}
	return text.String()
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s\n%v, template %d, removals %q\n%s%+v\n%s %+v", w.seed, fmt.Sprintf(format, args...), w.counts, w.template,
		w.removals, w, w.last.Removal, w.last.Replacing, w.last.Problems)
}

// fails reports whether a controller fails now.
func (w *world) fails(mayFail bool, event string) bool {
	if !mayFail || w.random.IntN(4) > 0 {
		return false
	}
	w.seen[event]++
	return true
}

// round runs each controller once.
func (w *world) round(mayFail bool) {
	w.now = w.now.Add(time.Minute)
	o := w.observe()
	if w.last = Plan(o); !reflect.DeepEqual(o, w.observe()) {
		w.fatalf("Plan has modified its input")
	}
	writes := w.writes(w.last)
	if w.random.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] }); w.fails(mayFail, "crash") {
		writes = writes[:w.random.IntN(len(writes)+1)]
	}
	for _, write := range writes {
		write()
	}
	if !w.fails(mayFail, "hypervisor is down") {
		w.runInfrastructure()
	}
	if !w.fails(mayFail, "provider is down") {
		w.runProvider(mayFail)
	}
}

func (w *world) observe() Observed {
	o := Observed{
		Name: "prod", ControlPlanes: w.counts[""], Removals: slices.Clone(w.removals), Groups: []Group{
			{Role: ControlPlane, Count: w.counts[""], IsUsable: true, Limit: 99, Domains: domains},
			{Role: Worker, Pool: "w", Count: w.counts["w"], IsUsable: true, Limit: 99, Domains: domains, RepairAfter: time.Minute},
		},
		Now: w.now, Cluster: w.cluster, Usages: maps.Clone(w.usages), IsComplete: true, CanComposeCluster: true,
		LastNumbers: maps.Clone(w.numbers),
	}
	for _, name := range sortedKeys(w.machines) {
		o.Machines = append(o.Machines, *w.machines[name])
	}
	for _, name := range sortedKeys(w.boxes) {
		vm := w.boxes[name].VM
		vm.Outdated, vm.IsMachineGone = w.boxes[name].template != w.template, w.machines[name] == nil
		o.VMs = append(o.VMs, vm)
	}
	return o
}

// writes returns what Crossplane does for a result. It deletes every object that is not desired.
func (w *world) writes(r Result) []func() {
	all := []func(){func() { w.numbers = r.LastNumbers }}
	for _, d := range r.Machines {
		all = append(all, func() { w.applyMachine(d) })
	}
	for _, name := range sortedKeys(w.machines) {
		if !slices.ContainsFunc(r.Machines, func(d Desired) bool { return d.Name == name }) {
			all = append(all, func() { w.deleteMachine(name, r) })
		}
	}
	for _, m := range r.Instances {
		all = append(all, func() { w.writeVM(m) }, func() { w.writeUsage(m) })
	}
	return all
}

func (w *world) applyMachine(d Desired) {
	if w.machines[d.Name] == nil {
		w.machines[d.Name] = &Machine{
			UID: fmt.Sprint(d.Name, w.now.Unix()), Created: w.now, Referenced: true, HasVM: true, Disposable: true, RemovesMember: true,
		}
	}
	m := w.machines[d.Name]
	if b := w.boxes[d.Name]; d.Approved && !m.Approved && (b == nil || !b.InUse || d.Address != b.Report.Address) {
		w.fatalf("%s was approved without a protected VM at its address", d.Name)
	}
	if m.Preparing && !d.Prepare {
		w.seen["removal reverted"]++
	}
	m.Entry, m.Allowed, m.CanPrepare, m.Preparing = d.Entry, d.Allow, d.Approved, d.Prepare
}

func (w *world) deleteMachine(name string, r Result) {
	m := w.machines[name]
	isAnotherLeaving := slices.ContainsFunc(sortedKeys(w.machines), func(other string) bool {
		return w.machines[other].Deleting && !w.machines[other].Removal.False()
	})
	if !m.Deleting && (!m.Allowed || m.Approved != m.isPrepared() || !slices.Contains(r.Requested, name) || isAnotherLeaving) {
		w.fatalf("%s was dropped without a request, without its preparation, or while another removal was advancing", name)
	}
	if m.Preparing {
		m.Preparing, m.Removal = false, Condition{}
	}
	m.Deleting, m.Referenced = true, false
}

func (w *world) writeVM(m *Instance) {
	switch b := w.boxes[m.Name]; {
	case m.New:
		w.boxes[m.Name] = &box{template: w.template,
			Name: m.Name, Role: m.Group.Role, Pool: m.Group.Pool, History: m.Next, Created: w.now, Referenced: true, Controlled: true,
			Placement: m.Placement, Report: Report{Waiting: "it is booting"}}
	case m.KeepVM:
		b.History = m.Next
	case b.isMember || w.machines[m.Name] != nil || b.InUse:
		w.fatalf("the VM of %s was deleted before its membership, its TalosMachine and its Usage were gone", m.Name)
	default:
		b.Deleting, b.Referenced = true, false
		w.seen["VM deleted"]++
	}
}

func (w *world) writeUsage(m *Instance) {
	_, exists := w.usages[m.Name]
	switch {
	case m.KeepUsage && !exists:
		w.usages[m.Name] = false
	case !m.KeepUsage && exists && w.machines[m.Name] != nil:
		w.fatalf("the Usage of %s was deleted before its TalosMachine", m.Name)
	case !m.KeepUsage:
		delete(w.usages, m.Name)
	}
}

// runInfrastructure boots and deletes VMs, and runs the Usage controller.
func (w *world) runInfrastructure() {
	for name, b := range w.boxes {
		at := name + ".example.org"
		if _, b.InUse = w.usages[name]; b.InUse && w.machines[name] != nil {
			w.usages[name] = true
		}
		if b.Report, b.At = (Report{Address: at}), at; b.Deleting {
			delete(w.boxes, name)
		}
	}
}

func (w *world) voters() (voters, healthy int) {
	for _, b := range w.boxes {
		if b.isMember && b.Role == ControlPlane {
			if voters++; !b.isDead {
				healthy++
			}
		}
	}
	return voters, healthy
}

// refusal applies the guards of the provider. The remaining voters keep a quorum, no healthy voter leaves before a dead one, and a worker
// waits for an odd number of control planes.
func (w *world) refusal(name string) string {
	b := w.boxes[name]
	voters, healthy := w.voters()
	switch {
	case !b.isMember:
	case b.Role == Worker && w.cluster.Transitioning.True():
		return reasons.ClusterTransitioning
	case b.Role == Worker:
	case b.isDead && healthy <= (voters-1)/2, !b.isDead && healthy-1 <= (voters-1)/2:
		return reasons.QuorumWouldBreak
	case !b.isDead && healthy < voters:
		return reasons.OtherMemberUnhealthy
	}
	return ""
}

// runProvider joins and removes machines, and then writes their status.
func (w *world) runProvider(mayFail bool) {
	for _, name := range sortedKeys(w.machines) {
		voters, healthy := w.voters()
		switch m, b := w.machines[name], w.boxes[name]; {
		case m.Deleting && (w.refusal(name) != "" || w.fails(mayFail, "removal failed")):
		case m.Deleting:
			if delete(w.machines, name); b.isDead {
				w.seen[map[Role]string{ControlPlane: "dead voter removed", Worker: "dead worker removed"}[b.Role]]++
			}
			if b.isMember = b.isMember && !m.Approved; m.Approved {
				w.removed = append(w.removed, m.UID)
			}
		case !m.Approved || b.isMember || b.isDead || (b.Role == Worker && voters == 0) || w.fails(mayFail, "join failed"):
		case b.Role == ControlPlane && voters > 0 && !fakeetcd.AcceptsMember(voters, healthy):
			w.seen["join refused"]++
		default:
			b.isMember = true
		}
	}
	w.writeStatus()
}

func (w *world) writeStatus() {
	c := Cluster{Exists: true, Ready: yes, Transitioning: no, Removed: slices.Clone(w.removed)}
	for _, name := range sortedKeys(w.boxes) {
		m, b := w.machines[name], w.boxes[name]
		if m != nil {
			w.writeMachineStatus(m, b)
		}
		if m != nil && m.Approved && b.Role == ControlPlane {
			c.Approved++
		}
		if b.isMember && b.Role == ControlPlane {
			if c.Bootstrapped, c.EtcdMachines = true, append(c.EtcdMachines, "prod-"+name); b.isDead {
				c.UnhealthyVoters = append(c.UnhealthyVoters, "prod-"+name)
			}
		}
	}
	if w.cluster = c; c.Approved%2 == 0 {
		w.cluster.Transitioning = yes
	}
}

func (w *world) writeMachineStatus(m *Machine, b *box) {
	m.Joined, m.HasJoined, m.Voteless = b.isMember, b.isMember, b.Role == ControlPlane && !b.isMember
	if m.Ready, m.Reachable = no, no; !b.isDead {
		if m.Reachable = yes; b.isMember {
			m.Ready = yes
		}
	}
	if b.isDead && !m.isNodeDown() {
		m.NodeNotReadySince = w.now
	}
	switch m.Removable, m.Removal = yes, (Condition{}); {
	case w.refusal(m.Name) != "":
		m.Removable = Condition{Status: "False", Reason: w.refusal(m.Name)}
		m.Removal = m.Removable
		w.seen["removal refused"]++
	case !m.Allowed:
		m.Removable = Condition{Status: "False", Reason: reasons.NotAllowed}
	case m.Preparing:
		m.Removal = Condition{Status: "False", Reason: reasons.Prepared}
	}
	if m.Preparing {
		m.Ready, m.Removable = no, Condition{}
	}
}
