package talosmachine

import (
	"errors"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/talos"
)

// markAnswering says that the machine answers, and as what.
func markAnswering(mg *v1alpha1.TalosMachine, mode facts.Mode) {
	if mode == facts.Maintenance {
		mark(mg, v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Maintenance, "The machine is blank and answers in maintenance mode")
		return
	}
	mark(mg, v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering, "The machine answers as a member of its cluster")
}

// markUnreachable says why a machine does not answer as the one that it should be.
func markUnreachable(mg *v1alpha1.TalosMachine, err error) {
	classes := map[talos.Class]xpv2.ConditionReason{
		talos.WrongCluster:        reasons.ForeignCluster,
		talos.CertificateRequired: reasons.ForeignCluster,
		talos.FingerprintMismatch: reasons.FingerprintMismatch,
		talos.ClockSkew:           reasons.ClockSkew,
	}
	reason, ok := classes[talos.ClassOf(err)]
	if !ok {
		reason = reasons.Unreachable
	}
	notItself(mg, reason, conditions.Sentence(err)+wayBack[reason])
}

// wayBack is what a person can do about a machine that answers, and not as it should.
var wayBack = map[xpv2.ConditionReason]string{
	reasons.ForeignCluster: ". Nothing is sent to it. Correct spec.forProvider.address. " +
		"Or, to let the machine join this cluster, reset it",
	reasons.FingerprintMismatch: ". Nothing is sent to it. Talos replaces this certificate during each boot, " +
		"so the fingerprint in the talosctl command on the console is usually outdated. If it is the right machine, " +
		"set spec.forProvider.maintenanceFingerprint to the value in the last \"server certificate issued\" line on the console",
	reasons.ClockSkew: ". The clock of the machine and that of the provider differ. Set the one that is wrong",
}

// notItself says that the machine does not answer as the one that it should be. What it told of itself before is what was
// last known from then on, and is not shown as if it were so now. Its UUID, its Node and the like stay: they say which
// machine it is, and not how it is.
func notItself(mg *v1alpha1.TalosMachine, reason xpv2.ConditionReason, message string) {
	mark(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reason, message)
	at := &mg.Status.AtProvider
	at.Stage = v1alpha1.StageUnknown
	was := mg.GetCondition(v1alpha1.TypeConfigApplied)
	// ConfigUnknown is left over if the machine failed during the last read. The status then still has the versions from that read.
	if was.Reason == "" || (was.Status == corev1.ConditionUnknown && was.Reason != reasons.ConfigUnknown) {
		return
	}
	at.Config = v1alpha1.MachineConfigObservation{State: v1alpha1.ConfigUnknown}
	mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionUnknown, reasons.LastKnown,
		fmt.Sprintf("The machine does not answer as itself, see Reachable. Last known: %s: %s", was.Reason, was.Message))
}

// showTarget writes what the survey of a removal, which has asked the machine itself, tells into the status.
func (e *external) showTarget(mg *v1alpha1.TalosMachine, f facts.Cluster) {
	e.showFacts(mg, f)
	m, _ := f.Machine(idOf(mg))
	live, answers := m.Live.Get()
	switch mismatch := checkUUID(mg, live.UUID); {
	case !answers && mg.GetCondition(v1alpha1.TypeReachable).Status == corev1.ConditionFalse:
		mg.Status.AtProvider.Stage = v1alpha1.StageUnknown // Why it does not answer is said already, and with its reason.
	case !answers:
		notItself(mg, reasons.Unreachable, conditions.Sentence(errors.New(m.Live.Why())))
	case mismatch != nil:
		notItself(mg, reasons.IdentityMismatch, mismatch.Error())
	default:
		markAnswering(mg, live.Mode)
		if live.Mode == facts.Maintenance {
			markBlank(mg)
		}
	}
}

// markBlank says that the machine has no configuration.
func markBlank(mg *v1alpha1.TalosMachine) {
	mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.NotApplied, "The machine is blank")
	mg.Status.AtProvider.Config = v1alpha1.MachineConfigObservation{}
}
