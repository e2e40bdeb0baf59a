// Package service decides the steps that take a machine out of service, and when it returns. It must never make other work wait for a
// machine that is off.
package service

import (
	"cmp"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// IsOut reports whether the Node of a machine needs no further step. A Node that was only cordoned is drained when its kubelet returns.
func IsOut(m facts.Machine) bool {
	node, known := m.Node.Get()
	isEmpty := node.Service == facts.DrainedOut || (node.Service == facts.CordonedOut && !node.HasKubelet())
	return known && ((!node.Exists && !mayVote(m)) || (node.Cordoned && isEmpty))
}

// mayVote reports whether etcd may depend on a machine, regardless of its Node.
func mayVote(m facts.Machine) bool { return m.Role == facts.ControlPlane && m.Live.IsKnown() }

// Next returns the next step to take machine t out of service. The user may then turn it off, so it needs the guards of a shutdown.
//
//	kubelet is up    pause, holds, checks, guard, cordon, drain, move the etcd leadership, mark the Node
//	kubelet is down  guard, unless the machine is off; mark the Node
func Next(f facts.Cluster, t facts.MachineID) step.Decision {
	m, _ := f.Machine(t)
	if !m.OutOfService || m.Deleting || f.Teardown || IsOut(m) {
		return step.Done{}
	}
	target := step.NewTarget(f, m)
	node, _ := m.Node.Get()
	takeOut := func() step.Decision {
		return target.Act(step.TakeOut, "Node %s stays cordoned while the machine is out of service", node.Name)
	}
	if !node.HasKubelet() {
		checkQuorum := func() step.Decision {
			if !mayVote(m) {
				return nil
			}
			return step.RefuseIf(guard.Reboot(f, t))
		}
		if d := step.First(checkQuorum, target.WaitForNode); d != nil || node.Exists {
			return target.SetLockAction(cmp.Or(d, takeOut()), false, false)
		}
		return step.Done{}
	}
	mayStart := func() step.Decision {
		if node.OwnCordon {
			return nil
		}
		awaitHolds := func() step.Decision { return target.WaitIfHeld(m.Name, "The machine was not disrupted") }
		return step.First(target.WaitIfPaused, awaitHolds, target.WaitForChecks)
	}
	checkGuards := func() step.Decision {
		if r := guard.ProviderNode(f, t); r != nil {
			return step.RefuseIf(r)
		}
		return step.RefuseIf(guard.Reboot(f, t))
	}
	moveLeadership := func() step.Decision {
		if f.ApprovedControlPlanes() == 1 {
			return nil
		}
		return target.MoveLeadership()
	}
	next := step.First(mayStart, checkGuards, target.Cordon, target.Drain, target.WaitForVolumes, moveLeadership, takeOut)
	return target.SetLockAction(next, false, false)
}

// MayReturn reports whether the Node of an up-to-date machine can take workloads again. It may lack a pod network, like all others.
func MayReturn(m facts.Machine) bool {
	node, _ := m.Node.Get()
	live, _ := m.Live.Get()
	isReady := (live.Ready && node.Ready) || (live.AwaitsNode && node.LacksNetwork)
	return !m.OutOfService && node.Service != facts.InService && live.Stage == "running" && isReady
}
