// Package planner decides which machines and VMs a topology has. The composition function and ichorctl diff share it. It must never drop
// a machine unless its removal is requested, and never delete the VM of a machine that may be a cluster member.
//
// The planner keeps no state, and Crossplane may stop between any two writes. Each step therefore waits until the result of the previous
// step is observed. Each decision has its own file:
//
//	approval.go                 which edits the existing machines allow
//	replicas.go, inventory.go   which listed machines a pool with replicas uses
//	scaledown.go, repair.go     which machines from a class are unwanted; removalorder.go ranks them
//	vmapproval.go               when a VM gets a TalosMachine, and when that is approved
//	outdated.go                 which VMs differ from their class
//	scaleup.go, replace.go      which VMs are added; names.go and placement.go select their names, failure domains and addresses
//	removal.go, gate.go         which requested removal advances
//	vmdeletion.go               when the Usage and the VM of a removed machine are deleted
package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Plan returns the next desired state of a topology. It does not modify its input, and the result may point into it.
func Plan(o Observed) Result {
	p := newPlanning(o)
	if p.out.SpecErr = o.SpecErr; o.SpecErr == nil {
		p.out.SpecErr = p.checkEdits()
	}
	p.findInstances()
	if p.out.SpecErr == nil {
		p.applyReplicas()
		p.applyClasses()
	}
	// Nothing is composed until an earlier topology with this name is gone, because its resources would be mistaken for these.
	p.out.IsNew = p.isNew()
	if p.out.AwaitsTeardown = p.out.IsNew && (o.HasPredecessor || !o.IsComplete); p.out.AwaitsTeardown {
		p.out.Removal, p.out.Instances = Removal{Step: Nothing, Reason: ReasonNothingToRemove}, nil
		return p.out
	}
	p.out.ControlPlanes = p.approvedControlPlanes()
	p.out.Removal = p.decideRemoval()
	if p.out.SpecErr == nil {
		p.desireMachines()
	} else {
		p.keepMachines()
	}
	p.desireVMs()
	return p.out
}

// A planning is one run of Plan. Its methods change only out and the unexported fields.
type planning struct {
	Observed

	out Result
	// listed holds the machines that the spec, the inventories and the classes supply.
	listed entries
	// These maps index the observed objects and the results by machine name. machinesAt indexes the machines by normalized address.
	machines    map[string]*Machine
	machinesAt  map[string][]string
	vms         map[string]*VM
	instances   map[string]*Instance
	isRequested map[string]bool
	// etcdImageVersion is the Talos version for new control plane VMs.
	etcdImageVersion string
	// assigned holds the machine that uses each address.
	assigned map[string]string
	// added counts the new VMs of each class, and lastNumber holds the number of the last new VM with each name prefix.
	added, lastNumber map[string]int
	addedSize         int
	isRepairing       bool
}

func newPlanning(o Observed) *planning {
	n := len(o.Machines) + 1
	p := &planning{
		Observed: o, out: Result{Machines: make([]Desired, 0, n)}, listed: newEntries(o.Listed, n), machines: make(map[string]*Machine, n),
		machinesAt: make(map[string][]string, n), vms: make(map[string]*VM, len(o.VMs)), instances: make(map[string]*Instance, len(o.VMs)),
		isRequested: map[string]bool{}, added: map[string]int{}, lastNumber: map[string]int{}, assigned: map[string]string{},
	}
	for i, m := range o.Machines {
		p.machines[m.Name], p.machinesAt[m.At] = &o.Machines[i], append(p.machinesAt[m.At], m.Name)
	}
	for i, vm := range o.VMs {
		p.vms[vm.Name] = &o.VMs[i]
	}
	p.request(o.Removals...)
	return p
}

// applyClasses decides which machines from classes stay, and then which VMs are added.
func (p *planning) applyClasses() {
	for _, m := range p.out.Instances {
		p.markUnwanted(m)
	}
	for _, g := range p.usableGroups() {
		p.scaleDown(g)
		p.repair(g)
	}
	for _, m := range p.out.Instances {
		p.listInstance(m)
	}
	p.indexAddresses()
	for _, g := range p.usableGroups() {
		p.scaleUp(g)
		p.assignPredecessors(g)
	}
	p.replaceOutdated()
}

func (p *planning) usableGroups() []*Group {
	var all []*Group
	for i, g := range p.Groups {
		if g.IsUsable {
			all = append(all, &p.Groups[i])
		}
	}
	return all
}

// isNew reports whether the topology has not composed any resources yet. If only the TalosCluster is missing, it was deleted externally.
// Its machines still exist, and Crossplane would delete them if they were not desired.
func (p *planning) isNew() bool {
	return !p.Cluster.Exists && !p.HasOtherResources && !slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Referenced }) &&
		!slices.ContainsFunc(p.VMs, func(vm VM) bool { return vm.Referenced })
}

// desireMachines lists the desired TalosMachines. A machine that only disappears from its list is kept. Desiring a machine that is being
// deleted does not protect it, and would re-create it afterward.
func (p *planning) desireMachines() {
	for _, l := range p.listed.all {
		switch m := p.machines[l.Name]; {
		case m == nil && p.isRequested[l.Name], m != nil && p.isDropped(m), p.previousAt(l) != nil:
		case m != nil || p.CanComposeCluster: // A TalosMachine cannot be removed without its TalosCluster.
			p.desire(withApproval(l, m), m)
		}
	}
	for i := range p.Machines {
		if m := &p.Machines[i]; !p.listed.has[m.Name] && !p.isDropped(m) {
			if p.desire(m.Entry, m); !p.isRequested[m.Name] {
				p.out.Kept = append(p.out.Kept, m.Name)
			}
		}
	}
	slices.SortFunc(p.out.Machines, func(a, b Desired) int { return cmp.Compare(a.Name, b.Name) })
}

// keepMachines replaces desireMachines while the spec is invalid.
func (p *planning) keepMachines() {
	for i, m := range p.Machines {
		if m.Referenced && !m.Deleting {
			p.desire(m.Entry, &p.Machines[i])
		}
	}
}

// desire adds a machine to the desired state, unless it is dropped now.
func (p *planning) desire(e Entry, m *Machine) {
	if r := p.out.Removal; r.Machine != e.Name || r.Step != Drop {
		d := Desired{Entry: e, Observed: m, Check: p.volumeCheck(m)}
		d.Prepare = (r.Machine == e.Name && r.Step == Prepare) || (m != nil && p.isPreparing(m))
		d.Allow = d.Prepare || (r.Machine == e.Name && r.Step == Allow)
		p.out.Machines = append(p.out.Machines, d)
	}
}

func (p *planning) reportf(g *Group, reason, format string, args ...any) {
	p.out.Problems = append(p.out.Problems, Problem{Group: g.String(), Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// entries is a list of machines with indexes by name and by normalized address.
type entries struct {
	all []Entry
	has map[string]bool
	at  map[string]string
}

func newEntries(all []Entry, capacity int) entries {
	l := entries{all: make([]Entry, 0, capacity), has: make(map[string]bool, capacity), at: make(map[string]string, capacity)}
	for _, e := range all {
		l.add(e)
	}
	return l
}

func (l *entries) add(e Entry) { l.all, l.has[e.Name], l.at[e.At] = append(l.all, e), true, e.Name }

// JoinTruncated joins the first few items and counts the rest.
func JoinTruncated(all []string) string {
	const few = 3
	if len(all) <= few {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(all[:few], ", "), len(all)-few)
}

// TrueFirst is a comparison function that sorts true before false.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
