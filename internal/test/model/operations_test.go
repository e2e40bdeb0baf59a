package model

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// operationsShort and operationsFull are what is explored of operations, like short and full.
var (
	operationsShort = operations{
		errands: map[string]errands{
			"Reboot of 3":                        {down: decision.Reboot, cps: 3, replicas: 1, faults: 1, asks: 1},
			"Shutdown of 3":                      {down: decision.Shutdown, cps: 3, replicas: 1, faults: 2, asks: 1},
			"Shutdown of 3, two replicas":        {down: decision.Shutdown, cps: 3, replicas: 2},
			"Rollback of 3":                      {down: decision.Rollback, cps: 3, replicas: 1, faults: 2, asks: 1},
			"EtcdDefragment of 3":                {down: decision.Defragment, cps: 3, replicas: 1, faults: 2, asks: 1},
			"Reset of 2 workers":                 {down: decision.Reset, cps: 1, workers: 2, replicas: 1, faults: 2, asks: 2},
			"Reset of 3 and 1, which is refused": {down: decision.Reset, cps: 3, workers: 1, replicas: 1, faults: 1, asks: 1, everybody: true},
		},
		rescues: map[string]rescues{
			"EtcdRestore of 3, the quorum is lost":  {replicas: 1, faults: 2},
			"EtcdRestore of 3, two replicas":        {replicas: 2, faults: 1},
			"EtcdRestore of 3 that serve, as asked": {replicas: 1, faults: 2, named: true},
		},
		turnovers: map[string]turnovers{
			"RotateCA of Talos":      {replicas: 1, faults: 1, asks: 1},
			"RotateCA of Kubernetes": {replicas: 1, faults: 1, asks: 1, hidden: true},

			"RotateCA of Talos, inherited in Accept":    {replicas: 1, faults: 1, inherits: acceptsNew},
			"RotateCA of Talos, inherited in Swap":      {replicas: 1, faults: 1, inherits: showsNew},
			"RotateCA of Talos, inherited in Drop":      {replicas: 1, faults: 1, inherits: forgetsOld},
			"RotateCA of Kubernetes, inherited in Drop": {replicas: 1, faults: 1, inherits: forgetsOld, hidden: true},
		},
	}
	operationsFull = operations{
		errands: map[string]errands{
			"Reboot of 3, two faults":                   {down: decision.Reboot, cps: 3, replicas: 1, faults: 2, asks: 2},
			"Shutdown of 3, two faults":                 {down: decision.Shutdown, cps: 3, replicas: 1, faults: 2, asks: 2},
			"Shutdown of 3, two replicas and one fault": {down: decision.Shutdown, cps: 3, replicas: 2, faults: 1},
			"Rollback of 3, two faults":                 {down: decision.Rollback, cps: 3, replicas: 1, faults: 2, asks: 2},
			"EtcdDefragment of 3, two replicas":         {down: decision.Defragment, cps: 3, replicas: 2, faults: 1, asks: 1},
			"Reset of 2 workers, two replicas":          {down: decision.Reset, cps: 1, workers: 2, replicas: 2, faults: 2, asks: 1},
		},
		rescues: map[string]rescues{
			"EtcdRestore of 3, three faults":                      {replicas: 1, faults: 3},
			"EtcdRestore of 3, two replicas":                      {replicas: 2, faults: 2},
			"EtcdRestore of 3 that serve, three faults, as asked": {replicas: 1, faults: 3, named: true},
		},
		turnovers: map[string]turnovers{
			"RotateCA of Talos, two replicas":      {replicas: 2, faults: 1},
			"RotateCA of Kubernetes, three faults": {replicas: 1, faults: 3, asks: 1, hidden: true},

			"RotateCA of Talos, inherited in Drop, two faults":      {replicas: 1, faults: 2, inherits: forgetsOld},
			"RotateCA of Kubernetes, inherited in Swap, two faults": {replicas: 1, faults: 2, inherits: showsNew, hidden: true},
			"RotateCA of Kubernetes, inherited in Drop, two faults": {replicas: 1, faults: 2, inherits: forgetsOld, hidden: true},
		},
	}
)

// operations are the systems of all kinds of operations that disturb somebody. Reinstall is part of the model of a cluster.
type operations struct {
	errands   map[string]errands
	rescues   map[string]rescues
	turnovers map[string]turnovers
}

func (o operations) checks() []rowCheck {
	return slices.Concat(newChecks(o.errands), newChecks(o.rescues), newChecks(o.turnovers))
}

// operationMutants are the rules of operations, each broken in turn.
func operationMutants() []mutantSearch {
	return slices.Concat(errandMutants(), rescueMutants(), rotationMutants())
}

func errandMutants() (all []mutantSearch) {
	with := func(d errands, b errandBlunder) errands { d.broken = b; return d }
	lying := func(d errands, about func(f facts.Cluster, o *operation.Operation) facts.Cluster) errands {
		d.show = func(f facts.Cluster, o operation.Operation) (facts.Cluster, operation.Operation) {
			return about(f, &o), o
		}
		return d
	}
	reboots := errands{down: decision.Reboot, cps: 3, replicas: 1, faults: 1, asks: 1}
	shuts, two := reboots, reboots
	shuts.down, two.replicas = decision.Shutdown, 2
	wipes := errands{down: decision.Reset, cps: 3, workers: 1, replicas: 1, everybody: true}
	for _, m := range []struct {
		name string
		in   errands
	}{
		{"a turn is not written down", lying(reboots, func(f facts.Cluster, o *operation.Operation) facts.Cluster {
			for _, id := range o.Targets {
				if _, begun := o.Turns[id]; !begun {
					o.Turns[id] = operation.MachineProgress{BootID: firstBoot}
				}
			}
			return f
		})},
		{"nobody's health is asked before a shutdown", lying(shuts, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return noAlarmIsTold(ofMachines(noOtherIsCordoned)(everybodyIsHealthy(f, ""), ""), "")
		})},
		{"the leader of etcd has its turn like anybody", lying(reboots, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			for i := range f.Etcd.Views {
				f.Etcd.Views[i].Leader = memberID(2, 1)
			}
			return f
		})},
		{"an operation that was stopped goes on", lying(reboots, func(f facts.Cluster, o *operation.Operation) facts.Cluster {
			o.Stopped = false
			return f
		})},
		{"a machine is taken down with its pods", lying(reboots, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return ofMachines(itIsDrained)(f, "")
		})},
		{"control planes are wiped like workers", lying(wipes, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return ofMachines(func(m *facts.Machine, _ bool) { m.Role = facts.Worker })(f, "")
		})},
		{"an operation goes on without the lock", with(two, forgetsTheLock)},
		{"who has just booted is rebooted", with(reboots, forgetsTheBoot)},
		{"nobody uncordons who had his turn", with(reboots, leavesTheCordon)},
		{"an operation that is over keeps the lock", with(reboots, keepsTheLock)},
	} {
		all = append(all, newSearch(m.name, m.in))
	}
	return all
}

func rescueMutants() (all []mutantSearch) {
	for _, m := range []struct {
		name   string
		broken rescueBlunder
	}{
		{"only one machine is wiped before etcd begins", wipesOneOnly},
		{"who does not answer counts as lost", takesSilentForLost},
		{"it is written down too late where etcd begins", tellsBeforeRecording},
		{"it is forgotten where etcd begins", forgetsTheFounder},
		{"an etcd that serves is given up", wipesWhatServes},
		{"a restore ends before etcd serves", endsAtOnce},
		{"who has just booted with data counts as wiped", takesPreparingForEmpty},
		{"a member that does not respond is wiped without a copy", skipsUnresponsiveMember},
	} {
		all = append(all, newSearch(m.name, rescues{replicas: 1, faults: 1, broken: m.broken}))
	}
	outdated := rescues{replicas: 1, faults: 2, broken: trustsOutdatedCopy}
	return append(all, newSearch("a copy from before later writes counts as current", outdated))
}
