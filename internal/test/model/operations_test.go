package model

import (
	"slices"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	decision "github.com/maesh/provider-ichor/internal/decide/step"
)

// operationsShort lists the configurations of TestModel, and operationsFull lists those of TestFullWorkflows.
var (
	operationsShort = operations{
		machines: map[string]operationModel{
			"Reboot/Basic":                  {down: decision.Reboot, cps: 3, replicas: 1, faults: 1, asks: 1},
			"Shutdown/Basic":                {down: decision.Shutdown, cps: 3, replicas: 1, faults: 2, asks: 1},
			"Shutdown/TwoReplicas":          {down: decision.Shutdown, cps: 3, replicas: 2},
			"Rollback/Basic":                {down: decision.Rollback, cps: 3, replicas: 1, faults: 2, asks: 1},
			"EtcdDefragment/Basic":          {down: decision.Defragment, cps: 3, replicas: 1, faults: 2, asks: 1},
			"Reset/Basic":                   {down: decision.Reset, cps: 1, workers: 2, replicas: 1, faults: 2, asks: 2},
			"Reset/ControlPlanesAreRefused": {down: decision.Reset, cps: 3, workers: 1, replicas: 1, faults: 1, asks: 1, everybody: true},
		},
		restores: map[string]restoreModel{
			"EtcdRestore/WithoutQuorum":            {replicas: 1, faults: 2},
			"EtcdRestore/TwoReplicas":              {replicas: 2, faults: 1},
			"EtcdRestore/WithQuorum,NamedSnapshot": {replicas: 1, faults: 2, named: true},
		},
		rotations: map[string]rotationModel{
			"RotateCA/Talos":      {replicas: 1, faults: 1, asks: 1},
			"RotateCA/Kubernetes": {replicas: 1, faults: 1, asks: 1, hidden: true},

			"RotateCA/Talos,InheritedInAccept":    {replicas: 1, faults: 1, inherits: acceptsNew},
			"RotateCA/Talos,InheritedInSwap":      {replicas: 1, faults: 1, inherits: showsNew},
			"RotateCA/Talos,InheritedInDrop":      {replicas: 1, faults: 1, inherits: forgetsOld},
			"RotateCA/Kubernetes,InheritedInDrop": {replicas: 1, faults: 1, inherits: forgetsOld, hidden: true},
		},
	}
	operationsFull = operations{
		machines: map[string]operationModel{
			"Reboot/TwoFaults":              {down: decision.Reboot, cps: 3, replicas: 1, faults: 2, asks: 2},
			"Shutdown/TwoFaults":            {down: decision.Shutdown, cps: 3, replicas: 1, faults: 2, asks: 2},
			"Shutdown/TwoReplicas,OneFault": {down: decision.Shutdown, cps: 3, replicas: 2, faults: 1},
			"Rollback/TwoFaults":            {down: decision.Rollback, cps: 3, replicas: 1, faults: 2, asks: 2},
			"EtcdDefragment/TwoReplicas":    {down: decision.Defragment, cps: 3, replicas: 2, faults: 1, asks: 1},
			"Reset/TwoReplicas":             {down: decision.Reset, cps: 1, workers: 2, replicas: 2, faults: 2, asks: 1},
		},
		restores: map[string]restoreModel{
			"EtcdRestore/ThreeFaults":                          {replicas: 1, faults: 3},
			"EtcdRestore/TwoReplicas":                          {replicas: 2, faults: 2},
			"EtcdRestore/WithQuorum,ThreeFaults,NamedSnapshot": {replicas: 1, faults: 3, named: true},
		},
		rotations: map[string]rotationModel{
			"RotateCA/Talos,TwoReplicas":      {replicas: 2, faults: 1},
			"RotateCA/Kubernetes,ThreeFaults": {replicas: 1, faults: 3, asks: 1, hidden: true},

			"RotateCA/Talos,InheritedInDrop,TwoFaults":      {replicas: 1, faults: 2, inherits: forgetsOld},
			"RotateCA/Kubernetes,InheritedInSwap,TwoFaults": {replicas: 1, faults: 2, inherits: showsNew, hidden: true},
			"RotateCA/Kubernetes,InheritedInDrop,TwoFaults": {replicas: 1, faults: 2, inherits: forgetsOld, hidden: true},
		},
	}
)

// operations are the systems of all kinds of operations that disturb somebody. Reinstall is part of the model of a cluster.
type operations struct {
	machines  map[string]operationModel
	restores  map[string]restoreModel
	rotations map[string]rotationModel
}

func (o operations) check(t *testing.T) {
	checkAll(t, o.machines)
	checkAll(t, o.restores)
	checkAll(t, o.rotations)
}

// operationMutants are the rules of operations, each broken in turn.
func operationMutants() []mutantSearch {
	return slices.Concat(machineOperationMutants(), restoreMutants(), rotationMutants())
}

func machineOperationMutants() (all []mutantSearch) {
	with := func(d operationModel, b operationMutation) operationModel { d.broken = b; return d }
	lying := func(d operationModel, about func(f facts.Cluster, o *operation.Operation) facts.Cluster) operationModel {
		d.show = func(f facts.Cluster, o operation.Operation) (facts.Cluster, operation.Operation) {
			return about(f, &o), o
		}
		return d
	}
	reboots := operationModel{down: decision.Reboot, cps: 3, replicas: 1, faults: 1, asks: 1}
	shuts, two := reboots, reboots
	shuts.down, two.replicas = decision.Shutdown, 2
	wipes := operationModel{down: decision.Reset, cps: 3, workers: 1, replicas: 1, everybody: true}
	for _, m := range []struct {
		name string
		in   operationModel
	}{
		{"progress is not recorded", lying(reboots, func(f facts.Cluster, o *operation.Operation) facts.Cluster {
			for _, id := range o.Targets {
				if _, begun := o.Turns[id]; !begun {
					o.Turns[id] = operation.MachineProgress{BootID: firstBoot}
				}
			}
			return f
		})},
		{"health is ignored before a shutdown", lying(shuts, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return noAlarmIsTold(ofMachines(noOtherIsCordoned)(everybodyIsHealthy(f, ""), ""), "")
		})},
		{"the etcd leader is not last", lying(reboots, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			for i := range f.Etcd.Views {
				f.Etcd.Views[i].Leader = memberID(2, 1)
			}
			return f
		})},
		{"a stopped operation continues", lying(reboots, func(f facts.Cluster, o *operation.Operation) facts.Cluster {
			o.Stopped = false
			return f
		})},
		{"a machine is rebooted without a drain", lying(reboots, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return ofMachines(itIsDrained)(f, "")
		})},
		{"control planes are wiped like workers", lying(wipes, func(f facts.Cluster, _ *operation.Operation) facts.Cluster {
			return ofMachines(func(m *facts.Machine, _ bool) { m.Role = facts.Worker })(f, "")
		})},
		{"an operation continues without the lock", with(two, forgetsTheLock)},
		{"a machine is rebooted twice", with(reboots, forgetsTheBoot)},
		{"a completed machine stays cordoned", with(reboots, leavesTheCordon)},
		{"a completed operation keeps the lock", with(reboots, keepsTheLock)},
	} {
		all = append(all, newSearch(m.name, m.in))
	}
	return all
}

func restoreMutants() (all []mutantSearch) {
	for _, m := range []struct {
		name   string
		broken restoreMutation
	}{
		{"only one machine is wiped before the bootstrap", wipesOneOnly},
		{"an unreachable machine counts as lost", takesSilentForLost},
		{"the bootstrap target is recorded too late", tellsBeforeRecording},
		{"the bootstrap target is not recorded", forgetsTheFounder},
		{"a healthy etcd cluster is wiped", wipesWhatServes},
		{"a restore ends before etcd serves", endsAtOnce},
		{"a booting machine with data counts as wiped", takesPreparingForEmpty},
		{"a member that does not respond is wiped without a copy", skipsUnresponsiveMember},
	} {
		all = append(all, newSearch(m.name, restoreModel{replicas: 1, faults: 1, broken: m.broken}))
	}
	outdated := restoreModel{replicas: 1, faults: 2, broken: trustsOutdatedCopy}
	return append(all, newSearch("a copy from before later writes counts as current", outdated))
}
