// Package reboot decides the steps that reboot a machine without affecting availability. It must never depend on the purpose of the
// reboot.
package reboot

import (
	"cmp"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Reboot decides the steps for the reboot of one reachable machine.
type Reboot struct {
	step.Target
	// Purpose is appended to the reboot message and describes why the machine is rebooted.
	Purpose string
	// By is the step that reboots the machine. It defaults to step.Reboot.
	By step.Step
	// TestsBootLoader is true if the reboot must prove that the firmware can start the machine.
	TestsBootLoader bool
	// Recent is true shortly after the disruption, while the machine and its peers may still report the earlier state.
	Recent bool
	// NodeBefore is the state of the Node before the disruption. The Node must return to at least that state; the default is Ready.
	NodeBefore facts.Readiness
	// WorkedBefore holds the working parts of the machine before the disruption, which must work again.
	WorkedBefore facts.Names
	// Advice is appended to wait messages and gives the next step if the machine stays unhealthy. It may be empty.
	Advice string
}

// Start drains and reboots the machine. It skips the drain if etcd is unhealthy on the only control plane, because the Kubernetes API is
// then unavailable and the reboot may restore it. It also skips the drain of the last Node that can run the provider.
func (r Reboot) Start() step.Decision {
	if r.Cluster.ApprovedControlPlanes() == 1 && r.Machine.IsApprovedControlPlane() && r.Cluster.Rollout.AcceptDowntime &&
		!r.Machine.Node.IsKnown() && etcd.IsUnhealthy(r.Cluster, r.Machine) {
		return step.First(r.WaitUntilStable, r.checkGuards, r.reboot)
	}
	if guard.SkipsDrain(r.Cluster, r.Machine.ID) {
		return step.First(r.WaitUntilStable, r.checkGuards, r.uncordonForProvider, r.transferLeadership, r.reboot)
	}
	return step.First(r.WaitUntilStable, r.checkGuards, r.WaitForNode, r.Cordon, r.drain, r.transferLeadership, r.reboot)
}

// Finish waits until the machine is healthy and then uncordons its Node. It returns nil when the reboot is complete. It does not wait
// before bootstrap, because no machine can be healthy yet and holding the lock would block Bootstrap.
func (r Reboot) Finish() step.Decision {
	return r.afterBootstrap(r.waitForMachine, r.uncordonForDaemonSets, r.waitForDaemonSets, r.Uncordon)
}

// WaitUntilHealthy is Finish without the uncordon.
func (r Reboot) WaitUntilHealthy() step.Decision {
	return r.afterBootstrap(r.waitForMachine, r.waitForDaemonSets)
}

func (r Reboot) afterBootstrap(steps ...func() step.Decision) step.Decision {
	if etcd.AwaitsBootstrap(r.Cluster) {
		return nil
	}
	return step.First(steps...)
}

func (r Reboot) waitForMachine() step.Decision {
	return step.First(r.waitForRunning, r.waitForVoter, r.waitForAPIServer, r.waitForNodeReady)
}

// WaitUntilStable waits while Talos is running another sequence on the machine, or while the control plane count is even.
func (r Reboot) WaitUntilStable() step.Decision {
	if r.Live.Stage == "rebooting" {
		return r.Wait(reasons.WaitingForReboot, "%s is in stage %q. Waiting until it has booted, which can take 30 minutes if its pods do not "+
			"terminate. If it takes longer, check its console and power-cycle it", r.Machine.Name, r.Live.Stage)
	}
	if r.Live.IsInstalling() {
		return r.waitForInstaller()
	}
	if r.Busy() {
		return r.Wait(reasons.WaitingForReboot, "%s is in stage %q. Waiting until that stage ends. If the machine hangs, check its console",
			r.Machine.Name, r.Live.Stage)
	}
	if n := r.Cluster.ApprovedControlPlanes(); n > 0 && n%2 == 0 && !r.Cluster.IsAwaited(r.Machine) {
		return r.Wait(reasons.ClusterTransitioning, "Cluster %s", etcd.EvenCountMessage(r.Cluster.Name, n))
	}
	return nil
}

// waitForInstaller releases the lock once the installation is overdue, because Talos retries a failed installer indefinitely.
func (r Reboot) waitForInstaller() step.Decision {
	report := install.Check(r.Cluster, r.Machine)
	w := step.Wait{Reason: reasons.WaitingForReboot, Message: r.Machine.Name + " " + report.Text}
	if report.Stalled {
		w.Lock = step.ReleaseLock
	}
	return w
}

func (r Reboot) checkGuards() step.Decision {
	return step.RefuseIf(guard.Reboot(r.Cluster, r.Machine.ID))
}

// uncordonForProvider reverts a cordon from when another Node could still run the provider.
func (r Reboot) uncordonForProvider() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.OwnCordon {
		return r.Act(step.Uncordon, "No other Node can run the provider. Uncordoning Node %s before its reboot", node.Name)
	}
	return nil
}

// drain evicts the pods of the Node. If the drain settings allow it, a restart proceeds after the timeout, unless the machine has a hold.
// The rollout checks apply only before the drain, which can itself break them. A shutdown or a reset always waits, because its pods would
// not start again, and also waits until their volumes can move to other Nodes.
func (r Reboot) drain() step.Decision {
	node, _ := r.Machine.Node.Get()
	isOverdue := !node.ProceedAt.IsZero() && r.Cluster.TakenAt.After(node.ProceedAt)
	switch {
	case (r.By == step.Shutdown || r.By == step.Reset) && len(node.Evictable) == 0:
		return r.WaitForVolumes()
	case r.By != step.Shutdown && r.By != step.Reset && isOverdue && len(r.Machine.Holds) == 0:
		return nil
	}
	return r.Drain()
}

// transferLeadership moves etcd leadership to another member, if there is one.
func (r Reboot) transferLeadership() step.Decision {
	if r.Cluster.ApprovedControlPlanes() == 1 {
		return nil
	}
	return r.MoveLeadership()
}

func (r Reboot) reboot() step.Decision {
	a, policy := r.Act(cmp.Or(r.By, step.Reboot), "Rebooting %s%s", r.Machine.Name, r.Purpose), r.Cluster.Rollout
	a.Reboot = step.PowerCycleIf(policy.AlwaysPowerCycles || (r.TestsBootLoader && !policy.NeverPowerCycles))
	return a
}

func (r Reboot) waitForRunning() step.Decision {
	// Talos is not ready while its Node is not Ready. waitForNodeReady handles that case, because it uses the state before the disruption.
	node, _ := r.Machine.Node.Get()
	if r.Live.Stage == "running" && (r.Live.Ready || (r.Live.AwaitsNode && node.Exists && !node.Ready)) {
		return nil
	}
	cause := ""
	if r.Machine.Config.Warnings.Has(facts.RuleMissingExtensionConfig) {
		cause = ", and an extension in status.atProvider.warnings waits for its configuration"
	}
	return r.Wait(reasons.WaitingForMachine, "%s is in stage %q%s. Waiting until it is ready. If it hangs, check its console%s",
		r.Machine.Name, r.Live.Stage, cause, r.Advice)
}

// waitForVoter waits until the machine's etcd member is a healthy voter, unless the machine has no member.
func (r Reboot) waitForVoter() step.Decision {
	votes := slices.ContainsFunc(etcd.Healthy(etcd.Voters(r.Cluster, "")), func(v facts.View) bool { return v.Machine == r.Machine.ID })
	if votes || r.Etcd.State == etcd.Absent {
		return nil
	}
	return r.Wait(reasons.WaitingForMachine, "Waiting until %s is a healthy etcd voter. If it stays unhealthy, check its etcd service%s",
		r.Machine.Name, r.Advice)
}

// waitForAPIServer waits until a control plane runs the desired static pods and its API server is available. The next control plane may
// be disrupted after that.
func (r Reboot) waitForAPIServer() step.Decision {
	problem := r.Cluster.TargetOf(r.Machine).StaticPodProblem
	if r.Cluster.TargetOf(r.Machine).APIPort == facts.PortRefused && r.WorkedBefore.Has(facts.APIPortPart) {
		problem = cmp.Or(problem, "its API server no longer accepts connections")
	}
	if problem == "" {
		return nil
	}
	return r.Wait(reasons.WaitingForMachine, "%s is not serving the Kubernetes API yet: %s. Waiting until it is available. If it stays "+
		"unavailable, check the logs of its static pods%s", r.Machine.Name, problem, r.Advice)
}

// waitForNodeReady waits for the machine's Node. A shared Node counts as ready, because the machine appears healthy and the other machine
// may need the lock to change its hostname.
func (r Reboot) waitForNodeReady() step.Decision {
	node, known := r.Machine.Node.Get()
	switch {
	case !known && len(r.Machine.SameNodename) > 0:
		return nil
	case !known:
		return r.WaitForNode()
	case node.Exists && !r.Machine.Readiness().Meets(r.NodeBefore):
		return r.Wait(reasons.WaitingForMachine, "Waiting until Node %s is Ready. If it stays NotReady, check its kubelet%s", node.Name, r.Advice)
	case r.Recent:
		return r.Wait(reasons.WaitingForMachine, "%s has its new configuration and is being monitored. Resumes automatically when it has stayed "+
			"healthy for a short time", r.Machine.Name)
	}
	return nil
}

// WaitForBaseline delays a disruption while it is unknown whether a DaemonSet works, unless that one must recover in any case. It would
// otherwise count as already broken, and a change that breaks it would reach the next machine.
func (r Reboot) WaitForBaseline(required facts.Names) step.Decision {
	node, _ := r.Machine.Node.Get()
	d, found := facts.Find(node.DaemonSets, func(d facts.DaemonSet) bool { return d.IsStarting && !required.Has(d.Name) })
	if !found {
		return nil
	}
	return r.Wait(reasons.WaitingForMachine, "DaemonSet %s is starting on Node %s, and %s. Resumes automatically when it has started or "+
		"failed", d.Name, node.Name, d.Problem)
}

// agentTime is how long a Node stays cordoned while it waits for a DaemonSet.
const agentTime = 10 * time.Minute

// uncordonForDaemonSets ends the cordon of a Node whose DaemonSets do not recover, because they may need other pods on that Node. For
// example, Longhorn attaches no volume to a cordoned Node. The disruption still lasts until they recover.
func (r Reboot) uncordonForDaemonSets() step.Decision {
	node, _ := r.Machine.Node.Get()
	d, isWaiting := node.UnrecoveredDaemonSet(r.WorkedBefore)
	if !isWaiting || !node.OwnCordon || min(r.Cluster.TakenAt.Sub(node.BootedAt), r.Cluster.TakenAt.Sub(node.CordonedAt)) < agentTime {
		return nil
	}
	return r.Act(step.Uncordon, "Uncordoning Node %s, because DaemonSet %s may need other pods there", node.Name, d.Name)
}

// waitForDaemonSets waits for the agents that pods need. A Node is Ready even if its CNI or storage agent does not start.
func (r Reboot) waitForDaemonSets() step.Decision {
	if r.WorkedBefore != "" && r.Cluster.Source != facts.Survey {
		return step.Wait{Reason: reasons.WaitingForMachine, Lock: step.Keep, Message: "Checking the health of " + r.Machine.Name}
	}
	node, _ := r.Machine.Node.Get()
	d, isWaiting := node.UnrecoveredDaemonSet(r.WorkedBefore)
	if !isWaiting {
		return nil
	}
	return r.Wait(reasons.WaitingForMachine, "DaemonSet %s was ready on Node %s before, and now %s. Resumes automatically when it is ready "+
		"again. To continue without it, add it to spec.forProvider.rollout.ignoreDaemonSets of the TalosCluster%s",
		d.Name, node.Name, d.Problem, r.Advice)
}

// Uncordon returns an Uncordon step if the provider cordoned the Node.
func (r Reboot) Uncordon() step.Decision {
	if node, _ := r.Machine.Node.Get(); node.OwnCordon {
		return r.Act(step.Uncordon, "%s is healthy and needs no reboot. Uncordoning Node %s", r.Machine.Name, node.Name)
	}
	return nil
}
