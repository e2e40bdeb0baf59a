package talosmachine

import (
	"cmp"
	"fmt"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/survey"
)

// stageRunning is the stage in which Talos's own readiness means something.
const stageRunning = "running"

// markReady says whether the machine is a working member of its cluster. Talos's own readiness covers its services, its
// static pods, its etcd and its Node; but a Node that another machine writes to as well looks right to both of them.
func markReady(mg *v1alpha1.TalosMachine, o survey.Observation, f facts.Cluster) {
	live := o.Live
	m, _ := f.Machine(idOf(mg))
	trouble := etcdTrouble(mg, f, m)
	if member := mg.Status.AtProvider.Etcd; member != nil {
		member.Blocked = trouble != "" && !live.Ready
	}
	switch report := installReport(mg, f); {
	case report.Phase != "" && trouble == "" && (live.Stage != stageRunning || !live.Ready):
		markInstall(mg, report, unmetDetail(o))
	case live.Stage == "booting" || live.Stage == "installing":
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, fmt.Sprintf("The machine is in stage %q", live.Stage)+trouble)
	case live.Stage != stageRunning:
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, fmt.Sprintf("The machine is in stage %q", live.Stage))
	case !live.Ready && f.Bootstrapped == "":
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Booting, "The machine waits for the cluster to be bootstrapped")
	case !live.Ready:
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable,
			"Talos says that the machine is not ready: "+strings.Join(o.Unmet, "; ")+trouble)
	case len(m.SameNodename) > 0:
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, guard.NodeUnknown(m))
	default:
		mark(mg, xpv2.TypeReady, corev1.ConditionTrue, xpv2.ReasonAvailable, "")
	}
}

// unmetDetail returns a sentence with the readiness checks of Talos that fail, or an empty string.
func unmetDetail(o survey.Observation) string {
	if len(o.Unmet) == 0 {
		return ""
	}
	return ". Talos reports: " + strings.Join(o.Unmet, "; ")
}

// etcdTrouble says of a control plane that is not ready what its etcd lacks, if Talos does not say it.
func etcdTrouble(mg *v1alpha1.TalosMachine, f facts.Cluster, m facts.Machine) string {
	if old := oldData(mg); old != "" {
		return old
	}
	live, _ := m.Live.Get()
	// The state of the etcd service comes from the overview, and may be from before etcd started on this machine.
	hasStarted := live.Member.IsKnown() || (f.BootstrapBoot != "" && facts.Is(live.BootID, f.BootstrapBoot))
	if !hasStarted && rejoin.AwaitsRestore(f, m) {
		if f.Restoring {
			return ". An EtcdRestore operation is in progress, and etcd starts automatically when the snapshot is restored"
		}
		return ". The data of etcd is lost. Create a TalosOperation of kind EtcdRestore, which takes the youngest snapshot that was kept. Or " +
			"restore it from one of your own, on one control plane: talosctl bootstrap --recover-from=<snapshot>"
	}
	if m.Role != facts.ControlPlane || !facts.Is(live.EtcdService, "Failed") {
		return ""
	}
	says := cmp.Or(live.EtcdSays, "it does not say why")
	if f.Bootstrapped == "" {
		return fmt.Sprintf(". Its etcd service has failed (%s), because the cluster was not bootstrapped in time. "+
			"Reboot the machine when the cluster is ready for Bootstrap", says)
	}
	return fmt.Sprintf(". Its etcd service has failed (%s). Talos does not start it again before a reboot. "+
		"See talosctl service etcd and talosctl dmesg, correct the cause, and reboot the machine", says)
}

// oldData says of a control plane whose etcd does not come up what it may have, and what a person does about that.
func oldData(mg *v1alpha1.TalosMachine) string {
	if e := mg.Status.AtProvider.Etcd; e == nil || e.State != v1alpha1.EtcdRemoved {
		return ""
	}
	return fmt.Sprintf(". Its etcd does not start, and the other members do not list it. "+
		"It may have the data of a removed member, or it could not join. "+
		"Delete this TalosMachine with the annotation %s: \"true\", which resets the machine, and declare it again. "+
		"Or reset it by hand (talosctl reset --graceful=false --reboot --system-labels-to-wipe=STATE,EPHEMERAL), and set the annotation "+
		"ichor.maesh.dev/rejoin that Ready shows then", v1alpha1.AnnotationAllowDelete)
}
