// Package reboot takes a machine down and up again so that nobody notices. It must never know what the reboot is for.
package reboot

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Reasons to wait for a machine. A condition shows what the machine is disturbed for instead.
const (
	// WaitingForReboot means that the machine is on its way down or up.
	WaitingForReboot reasons.Reason = "WaitingForReboot"
	// WaitingForMachine means that the machine is up and does not work yet as it did before.
	WaitingForMachine reasons.Reason = "WaitingForMachine"
)

// A Reboot of one machine that answers.
type Reboot struct {
	step.Target
	// For says what the reboot is for, as the end of a sentence.
	For string
	// By is the step that reboots the machine. Default: Reboot.
	By step.Step
	// Recent is true for a moment after the machine was disturbed: what it tells, and what others tell of it, may still be from before.
	Recent bool
	// NodeBefore is the state of the Node before the disruption. The Node must return to at least that state; the default is Ready.
	NodeBefore facts.Readiness
	// Correct says what a person can do if the machine does not work any more, as the end of a sentence, or is empty.
	Correct string
}

// Down takes everything off the machine and reboots it. Where the only control plane has no etcd that serves there is no Kubernetes to take
// anything off by, and the reboot may be what brings it back.
func (r Reboot) Down() step.Decision {
	if r.Cluster.ApprovedControlPlanes() == 1 && r.Machine.IsApprovedControlPlane() && r.Cluster.Pace.AcceptDowntime &&
		!r.Machine.Node.IsKnown() && etcd.Fails(r.Cluster, r.Machine) {
		return step.First(r.Undisturbed, r.allowed, r.reboot)
	}
	return step.First(r.Undisturbed, r.allowed, r.NodeKnown, r.Cordon, r.drain, r.leadership, r.reboot)
}

// Back waits until the machine works, and gives its Node back then. It is nil once nothing is left of the reboot. Before etcd has begun
// no machine can work, and to wait for one would keep the lock from Bootstrap, for which all of them wait.
func (r Reboot) Back() step.Decision {
	if etcd.AwaitsBootstrap(r.Cluster) {
		return nil
	}
	return step.First(r.running, r.voting, r.serving, r.nodeReady, r.Uncordon)
}

// Undisturbed waits while something else goes on: on the machine itself, or with the control planes.
func (r Reboot) Undisturbed() step.Decision {
	if r.Live.Stage == "rebooting" {
		return r.Wait(WaitingForReboot, "%s is in stage %q. Waiting until it has booted. "+
			"That can take half an hour if its pods do not end. If it takes longer, see "+
			"its console and power-cycle it", r.Machine.Name, r.Live.Stage)
	}
	if r.Busy() {
		return r.Wait(WaitingForReboot, "%s is in stage %q. Waiting until that is over. "+
			"If it hangs, see its console", r.Machine.Name, r.Live.Stage)
	}
	if n := r.Cluster.ApprovedControlPlanes(); n > 0 && n%2 == 0 {
		return r.Wait(reasons.ClusterTransitioning, "Cluster %s", etcd.Parked(r.Cluster.Name, n))
	}
	return nil
}

func (r Reboot) allowed() step.Decision {
	if refusal := guard.Reboot(r.Cluster, r.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	return nil
}

// drain evicts the pods of the Node. If the drain settings allow it, a restart proceeds after the timeout, unless a rollout check fails or
// the machine has a hold. A shutdown or a reset always waits, because its pods would not start again.
func (r Reboot) drain() step.Decision {
	node, _ := r.Machine.Node.Get()
	isOverdue := !node.ProceedAt.IsZero() && r.Cluster.TakenAt.After(node.ProceedAt)
	isRestart := r.By != step.Shutdown && r.By != step.Reset
	if isOverdue && isRestart && r.Cluster.Pace.Unmet == "" && len(r.Machine.Holds) == 0 {
		return nil
	}
	return r.Drain()
}

// leadership of etcd goes to another member, if there is any.
func (r Reboot) leadership() step.Decision {
	if r.Cluster.ApprovedControlPlanes() == 1 {
		return nil
	}
	return r.Leadership()
}

func (r Reboot) reboot() step.Decision {
	return r.Act(cmp.Or(r.By, step.Reboot), "Rebooting %s%s", r.Machine.Name, r.For)
}

func (r Reboot) running() step.Decision {
	// Talos is not ready while its Node is not. That case is left to nodeReady, which knows the state before the disruption.
	node, _ := r.Machine.Node.Get()
	if r.Live.Stage == "running" && (r.Live.Ready || (r.Live.AwaitsNode && node.Exists && !node.Ready)) {
		return nil
	}
	return r.Wait(WaitingForMachine, "%s is in stage %q and not ready. Waiting until it is. "+
		"If it hangs, see its console%s", r.Machine.Name, r.Live.Stage, r.Correct)
}

// voting waits until the machine's member serves as a voter, if the machine is to have one.
func (r Reboot) voting() step.Decision {
	votes := slices.ContainsFunc(etcd.Healthy(etcd.Voters(r.Cluster, "")), func(v facts.View) bool { return v.Machine == r.Machine.ID })
	if votes || r.Etcd.State == etcd.Absent {
		return nil
	}
	return r.Wait(WaitingForMachine, "Waiting until %s is a healthy etcd voter. "+
		"If it does not become one, see its etcd service%s", r.Machine.Name, r.Correct)
}

// serving waits until a control plane runs what it is to run, and its API server serves. The others may be changed next.
func (r Reboot) serving() step.Decision {
	if r.Machine.Lacks == "" {
		return nil
	}
	return r.Wait(WaitingForMachine, "%s does not serve Kubernetes yet: %s. Waiting until it does. "+
		"If it does not, see the logs of its static pods%s", r.Machine.Name, r.Machine.Lacks, r.Correct)
}

// nodeReady waits for the machine's Node. One that is shared counts as ready: the machine works as far as can be told, and the other one
// may need the lock to get a hostname of its own.
func (r Reboot) nodeReady() step.Decision {
	node, known := r.Machine.Node.Get()
	switch {
	case !known && len(r.Machine.SameNodename) > 0:
		return nil
	case !known:
		return r.NodeKnown()
	case node.Exists && !r.Machine.Readiness().Meets(r.NodeBefore):
		return r.Wait(WaitingForMachine, "Waiting until Node %s is Ready. If it stays NotReady, see its kubelet%s", node.Name, r.Correct)
	case r.Recent:
		return r.Wait(WaitingForMachine, "%s has its new configuration. Waiting a moment to see whether it still works. "+
			"This goes on by itself", r.Machine.Name)
	}
	return nil
}

// Uncordon gives the Node back.
func (r Reboot) Uncordon() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.Ours {
		return r.Act(step.Uncordon, "%s works and needs no reboot. Uncordoning Node %s", r.Machine.Name, node.Name)
	}
	return nil
}
