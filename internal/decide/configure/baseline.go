package configure

import (
	"slices"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// requiredReadiness returns the state that the Node must be in before the machine counts as healthy. If there is no change to verify, a
// Node that reports NotReady, for example without a CNI, does not block the remaining steps.
func (c Config) requiredReadiness() facts.Readiness {
	if Verdict(c) == InSync && !c.Last.Phase.IsOpen() && c.Last.NodeBefore != facts.NodeUnreachable {
		return facts.NodeNotReady
	}
	return c.Last.NodeBefore
}

// nextBaseline returns the Node readiness to record with a change. A change that follows a failed or unfinished change keeps the earlier
// baseline if the Node is now in a worse state. Otherwise a correction that leaves the Node broken would count as healthy and reach other
// machines.
func (h change) nextBaseline() facts.Readiness {
	now, last := h.Machine.Readiness(), h.c.Last
	if (last.Phase.IsOpen() || last.Recovering) && last.NodeBefore != "" && !now.Meets(last.NodeBefore) {
		return last.NodeBefore
	}
	return now
}

// requiredParts returns the parts of the machine that must work before the last change counts as healthy.
func (c Config) requiredParts() facts.Names {
	if !c.Last.Phase.IsRunning() {
		return ""
	}
	return c.Last.WorkedBefore
}

// nextParts is like nextBaseline, for the working parts.
func (h change) nextParts() facts.Names {
	names, last := h.Machine.WorkingParts().List(), h.c.Last
	if (last.Phase.IsOpen() || last.Recovering) && last.Phase != phase.Postponed {
		names = append(names, last.WorkedBefore.List()...)
	}
	if h.c.next().CutsOffPods {
		names = slices.DeleteFunc(names, func(part string) bool { return part != facts.APIPortPart })
	}
	return facts.NamesOf(names...)
}

// withKnownBaseline replaces a step that starts a change with a wait, while the working parts of the machine are uncertain.
func (h change) withKnownBaseline(d step.Decision) step.Decision {
	a, isAct := d.(step.Act)
	starts := isAct && slices.Contains([]step.Step{step.Begin, step.Try, step.Stage, step.InstallTalos}, a.Step)
	isRepeated := h.c.Last.Phase.IsSent() && h.c.Last.Change == h.c.ID()
	if !starts || isRepeated || h.c.next().CutsOffPods {
		return d
	}
	if wait := h.WaitForBaseline(h.nextParts()); wait != nil {
		return wait
	}
	return d
}

// failingPods returns the pods that an earlier change has broken, and that the next one must repair.
func (h change) failingPods() facts.Names {
	node, _ := h.Machine.Node.Get()
	var pods []string
	for _, d := range node.DaemonSets {
		if d.Problem != "" && d.Pod != "" && h.nextParts().Has(d.Name) {
			pods = append(pods, d.Pod)
		}
	}
	return facts.NamesOf(pods...)
}

// restartBackedOffPod replaces a pod that was already failing before the try. The backoff of the kubelet can last as long as the try, so
// Talos would otherwise revert a change that repairs the pod.
func (h change) restartBackedOffPod() step.Decision {
	node, _ := h.Machine.Node.Get()
	d, found := facts.Find(node.DaemonSets, func(d facts.DaemonSet) bool { return d.IsBackedOff && h.c.Last.FailingPods.Has(d.Pod) })
	if !found {
		return nil
	}
	a := h.Act(step.RestartPod, "Deleting the failing pod %s, so that DaemonSet %s starts with the new configuration", d.Pod, d.Name)
	a.Pod = d.Pod
	return a
}
