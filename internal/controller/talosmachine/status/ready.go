package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/survey"
)

// stageRunning is the only stage in which the readiness that Talos reports is meaningful.
const stageRunning = "running"

// MarkReady reports whether the machine is a working member of its cluster. Talos readiness covers services, static pods, etcd and the
// Node, but does not detect that two machines share one Node.
func MarkReady(mg *v1alpha1.TalosMachine, o survey.Observation, f facts.Cluster) {
	live := o.Live
	m, _ := f.Machine(idOf(mg))
	problem := etcdProblem(mg, f, m)
	if member := mg.Status.AtProvider.Etcd; member != nil {
		member.Blocked = problem != "" && !live.Ready
	}
	switch report := InstallReport(mg, f); {
	case report.Phase != "" && problem == "" && !hasStarted(m, live):
		MarkInstall(mg, report, unmetDetail(o))
	case live.Stage == "booting" || live.Stage == "installing":
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, fmt.Sprintf("The machine is in stage %q", live.Stage)+problem)
	case live.Stage != stageRunning:
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, fmt.Sprintf("The machine is in stage %q", live.Stage))
	case !live.Ready && f.Bootstrapped == "":
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The machine is waiting for the cluster to be bootstrapped")
	case live.AwaitsNode && lacksNetwork(m):
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.WaitingForCNI, "The Node is waiting for a CNI, which an add-on can "+
			"provide. If the cluster has none, use its kubeconfig to install one. Resumes automatically when the CNI runs on the Node")
	case !live.Ready:
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable,
			"Talos reports that the machine is not ready: "+strings.Join(o.Unmet, "; ")+problem)
	case etcd.HasOldData(f, m):
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.EtcdSplit,
			"The etcd member of the machine has data from before the last restore, as described in the conditions of the TalosCluster")
	default:
		markNodeReady(mg, o, m)
	}
	addVolumeErrors(mg)
}

func lacksNetwork(m facts.Machine) bool {
	node, _ := m.Node.Get()
	return node.LacksNetwork
}

// markNodeReady reports whether the Node of a healthy machine can take workloads, and whether its API server has started.
func markNodeReady(mg *v1alpha1.TalosMachine, o survey.Observation, m facts.Machine) {
	switch {
	case o.AwaitsAPIServer:
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The API server of the control plane is starting")
	case len(m.SameNodename) > 0:
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, guard.NodeUnknown(m))
	case isWorkerAwaitingImage(m):
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Upgrading, "The Node gets no workloads, because the machine has "+
			"joined with another Talos image than the desired one. Resumes automatically after the upgrade that ConfigApplied describes")
	case isUninitializedWorker(m):
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, "The Node gets no workloads, because it has the "+
			"taint "+uninitializedTaint+". Resumes automatically when the cloud controller manager has initialized it")
	default:
		SetCondition(mg, xpv2.TypeReady, corev1.ConditionTrue, xpv2.ReasonAvailable, "")
	}
}

// isWorkerAwaitingImage is false for a control plane, because its upgrade may wait until a topology has added the other ones.
func isWorkerAwaitingImage(m facts.Machine) bool {
	node, _ := m.Node.Get()
	return m.Role == facts.Worker && node.AwaitsImage
}

// uninitializedTaint is on a Node with an external cloud provider until its controller has found the server.
const uninitializedTaint = "node.cloudprovider.kubernetes.io/uninitialized"

func isUninitializedWorker(m facts.Machine) bool {
	node, _ := m.Node.Get()
	return m.Role == facts.Worker && slices.ContainsFunc(node.Taints, func(t string) bool { return strings.HasPrefix(t, uninitializedTaint) })
}

// unmetDetail returns a sentence with the readiness checks of Talos that fail, or an empty string.
func unmetDetail(o survey.Observation) string {
	if len(o.Unmet) == 0 {
		return ""
	}
	return ". Talos reports: " + strings.Join(o.Unmet, "; ")
}

// etcdProblem describes an etcd problem of a control plane that the Talos readiness checks do not explain, or returns an empty string.
func etcdProblem(mg *v1alpha1.TalosMachine, f facts.Cluster, m facts.Machine) string {
	if cause := cmp.Or(blockedJoinMessage(f, m), removedMemberMessage(mg)); cause != "" {
		return cause
	}
	live, _ := m.Live.Get()
	// The state of the etcd service comes from the cached facts, and may predate the start of etcd on this machine.
	hasStarted := live.Member.IsKnown() || (f.BootstrapBoot != "" && facts.Is(live.BootID, f.BootstrapBoot))
	if !hasStarted && rejoin.AwaitsRestore(f, m) {
		if f.Restoring {
			return ". An EtcdRestore operation is in progress, and etcd starts automatically when the snapshot is restored"
		}
		return ". The etcd data is lost. Create a TalosOperation of kind EtcdRestore, which uses the latest stored snapshot. Or restore " +
			"etcd from your own snapshot on one control plane: talosctl bootstrap --recover-from=<snapshot>"
	}
	if m.Role != facts.ControlPlane || !facts.Is(live.EtcdService, "Failed") {
		return ""
	}
	cause := cmp.Or(live.EtcdLastEvent, "no cause reported")
	if f.Bootstrapped == "" {
		return fmt.Sprintf(". Its etcd service has failed (%s), because the cluster was not bootstrapped in time. "+
			"Resumes automatically with a reboot when all control planes are approved", cause)
	}
	return fmt.Sprintf(". Its etcd service has failed (%s), and Talos restarts it only after a reboot. See talosctl service etcd and "+
		"talosctl dmesg, correct the cause, and reboot the machine", cause)
}

// blockedJoinMessage names the voters that keep a control plane out of etcd, with the next step. It is empty before the machine has
// started its etcd service.
func blockedJoinMessage(f facts.Cluster, m facts.Machine) string {
	live, _ := m.Live.Get()
	if !facts.Is(live.EtcdService, "Preparing") && !facts.Is(live.EtcdService, "Failed") {
		return ""
	}
	blockers := etcd.JoinBlockers(f, m)
	if len(blockers) == 0 {
		return ""
	}
	return fmt.Sprintf(". It has not joined etcd, which can refuse a new member while these voters are unhealthy: %s. Repair them. If a "+
		"machine is permanently lost, remove it first: add it to spec.removals of its topology, or delete its TalosMachine",
		strings.Join(blockers, ", "))
}

// removedMemberMessage returns the likely causes and the next steps for a control plane that is no longer an etcd member.
func removedMemberMessage(mg *v1alpha1.TalosMachine) string {
	if e := mg.Status.AtProvider.Etcd; e == nil || e.State != v1alpha1.EtcdRemoved {
		return ""
	}
	return fmt.Sprintf(". Its etcd does not start, and it is not in the etcd member list. It may have the data of a removed member, "+
		"or it failed to join. Delete this TalosMachine with the annotation %s: \"true\", which resets the machine, and create it "+
		"again. Or reset the machine manually (talosctl reset --graceful=false --reboot --system-labels-to-wipe=STATE,EPHEMERAL), and "+
		"set the annotation ichor.maesh.dev/rejoin to the value that the Ready condition then shows", v1alpha1.AnnotationAllowDelete)
}

// addVolumeErrors appends the errors of the volumes to the Ready condition. Talos reports a machine as ready even if a user volume fails.
func addVolumeErrors(mg *v1alpha1.TalosMachine) {
	ready := mg.GetCondition(xpv2.TypeReady)
	sentences := []string{strings.TrimSuffix(ready.Message, ".")}
	for _, v := range mg.Status.AtProvider.Volumes {
		const maxShown = 3
		if v.Error != "" && len(sentences) <= maxShown {
			sentences = append(sentences, fmt.Sprintf("Volume %s reports: %s", v.Name, strings.TrimSuffix(v.Error, ".")))
		}
	}
	if len(sentences) > 1 {
		SetCondition(mg, xpv2.TypeReady, ready.Status, ready.Reason, strings.TrimPrefix(strings.Join(sentences, ". "), ". "))
	}
}

// hasStarted reports whether a new machine is ready, and has left its boot medium.
func hasStarted(m facts.Machine, live facts.Live) bool {
	return live.Stage == stageRunning && live.Ready && !m.HasFailedInstaller()
}
