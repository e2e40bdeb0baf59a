package status

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/removal"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/volume"
)

// MarkRemovable reports whether a removal would be allowed now. The allow-delete annotation is checked last, because users want to know
// whether a removal is safe before they allow it.
func MarkRemovable(mg *v1alpha1.TalosMachine, f facts.Cluster, m facts.Machine) {
	switch {
	case !m.Approved:
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.NothingToUndo, "The machine was never approved")
		return
	case f.Teardown && f.Rollout.Paused == "":
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.Teardown, "The cluster is being torn down")
		return
	}
	if r := deleteguard.CheckRemoval(f.WithMachine(m.ID, func(m *facts.Machine) { m.AllowDelete = true }), m.ID); r != nil {
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), removalMessage(f, r))
		return
	}
	if r := checkData(f, m); r != nil {
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), r.Error())
		return
	}
	if paused, ok := step.NewTarget(f, m).WaitIfPaused().(step.Wait); ok {
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(paused.Reason), paused.Message)
		return
	}
	if r := deleteguard.CheckDeleteMachine(m); r != nil {
		SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionFalse, xpv2.ConditionReason(r.Reason), r.Error())
		return
	}
	message := "The etcd and volume guards would currently allow the removal of this machine"
	if wait, ok := removal.FirstWait(f, m).(step.Wait); ok {
		message += ", but it would not finish yet. " + wait.Message
	}
	SetCondition(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.Removable, message)
}

// checkData skips the local PersistentVolumes until the removal is allowed or requested, because only then are they read.
func checkData(f facts.Cluster, m facts.Machine) (r *guard.Refusal) {
	if live, _ := m.Live.Get(); live.Mode == facts.Configured && !live.IsInstalling() {
		r = volume.CheckReset(m)
	}
	if r != nil || m.LocalVolumes.WasNotQueried() {
		return r
	}
	return removal.CheckWorkloads(f, m)
}

// IsClusterStarting reports whether a guard refuses only because the etcd members of a new cluster are starting or joining.
func IsClusterStarting(f facts.Cluster, r *guard.Refusal) bool {
	return slices.Contains(etcdStartReasons, r.Reason) && install.IsClusterStarting(f)
}

// etcdStartReasons are the reasons for which the guards refuse a removal while etcd members are starting or joining.
var etcdStartReasons = []reasons.Reason{
	reasons.UnknownMembers, reasons.NoLeader, reasons.MembersDisagree, reasons.LearnerPresent, reasons.OtherMemberUnhealthy,
	reasons.MemberUnmapped,
}

// removalMessage returns the message of a refusal for the Removable condition. It omits recovery advice while the cluster starts.
func removalMessage(f facts.Cluster, r *guard.Refusal) string {
	if IsClusterStarting(f, r) {
		return "The etcd checks cannot pass while the cluster is starting"
	}
	return r.Error()
}
