package status

import (
	"fmt"
	"net"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// MarkReachable reports a machine that has responded.
func MarkReachable(mg *v1alpha1.TalosMachine, mode facts.Mode) {
	if mode == facts.Maintenance {
		SetCondition(mg, v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Maintenance, "The machine is reachable in maintenance mode")
		return
	}
	SetCondition(mg, v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering, "The machine is reachable with the credentials of its "+
		"cluster")
}

// MarkUnreachable reports a connection error in the Reachable condition. node is the Node of the machine, if it is known.
func MarkUnreachable(mg *v1alpha1.TalosMachine, node facts.Node, err error) {
	classes := map[talos.Class]xpv2.ConditionReason{
		talos.WrongCluster:        reasons.ForeignCluster,
		talos.CertificateRequired: reasons.ForeignCluster,
		talos.FingerprintMismatch: reasons.FingerprintMismatch,
		talos.ClockSkew:           reasons.ClockSkew,
		talos.ProxyFailed:         reasons.ProxyFailed,
	}
	reason, ok := classes[talos.ClassOf(err)]
	if !ok {
		MarkStateUnknown(mg, reasons.Unreachable, conditions.Sentence(err)+silenceAdvice(mg, node))
		return
	}
	MarkStateUnknown(mg, reason, conditions.Sentence(err)+unreachableAdvice[reason])
}

// silenceAdvice returns the next step for a machine that does not respond, as a message suffix.
func silenceAdvice(mg *v1alpha1.TalosMachine, node facts.Node) string {
	at, _ := address.Parse(mg.Address()) // Admission has validated it.
	isNotIP := func(a string) bool { return net.ParseIP(a) == nil }
	others := slices.DeleteFunc(slices.Clone(node.Addresses), isNotIP)
	switch hasMoved := node.Ready && len(others) > 0 && !isNotIP(at.Host()) && !slices.Contains(others, at.Host()); {
	case hasMoved && mg.Spec.ForProvider.Role == v1alpha1.RoleControlPlane:
		return fmt.Sprintf(". Node %s is Ready at %s. The provider does not follow a control plane, because its etcd peer address changes too. "+
			"Give the machine its old address back, or correct spec.forProvider.address", node.Name, strings.Join(others, ", "))
	case hasMoved:
		return fmt.Sprintf(". Node %s is Ready at %s. If the address has changed, correct spec.forProvider.address", node.Name,
			strings.Join(others, ", "))
	case mg.Status.AtProvider.UUID == "":
		return ". The machine has never responded. Check that it runs Talos at spec.forProvider.address"
	}
	return ". Check the power and the network of the machine. For a repair, set spec.forProvider.outOfService. If it is permanently lost, " +
		"remove it"
}

// unreachableAdvice holds the next step for each cause other than a silent machine.
var unreachableAdvice = map[xpv2.ConditionReason]string{
	reasons.ForeignCluster: ". The provider does not change this machine. Correct spec.forProvider.address. Or, to let the machine " +
		"join this cluster, reset it",
	reasons.FingerprintMismatch: ". The provider does not change this machine. Talos replaces this certificate during each boot, so " +
		"the fingerprint in the talosctl command on the console is usually outdated. If it is the right machine, set " +
		"spec.forProvider.maintenanceFingerprint to the value in the last \"server certificate issued\" line on the console",
	reasons.ClockSkew:   ". The clocks of the machine and the provider differ. Set the incorrect clock to the current time",
	reasons.ProxyFailed: ". The state of the machine is unknown. Restore the proxy of its site",
}

// MarkStateUnknown reports why the machine is not reachable, and marks the previously observed state as last known. The UUID, the Node
// name and similar fields remain, because they identify the machine and do not describe its state.
func MarkStateUnknown(mg *v1alpha1.TalosMachine, reason xpv2.ConditionReason, message string) {
	is := corev1.ConditionFalse
	if reason == reasons.ProxyFailed {
		is = corev1.ConditionUnknown
	}
	SetCondition(mg, v1alpha1.TypeReachable, is, reason, message)
	at := &mg.Status.AtProvider
	at.Stage = v1alpha1.StageUnknown
	was := mg.GetCondition(v1alpha1.TypeConfigApplied)
	// ConfigUnknown is left over if the machine failed during the last read. The status then still has the versions from that read.
	if was.Reason == "" || (was.Status == corev1.ConditionUnknown && was.Reason != reasons.ConfigUnknown) {
		return
	}
	last := at.Config
	at.Config = v1alpha1.MachineConfigObservation{
		State: v1alpha1.ConfigUnknown, Undone: last.Undone, Origin: last.Origin, LastInSync: last.LastInSync,
	}
	if was.Status == corev1.ConditionTrue && (reason == reasons.Unreachable || reason == reasons.ProxyFailed) {
		at.Config.LastInSync = v1alpha1.SpecRevision(
			last.ClusterGeneration, was.ObservedGeneration, last.Kubelets, last.Rotation, last.Path+last.Release)
	}
	SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionUnknown, reasons.LastKnown,
		fmt.Sprintf("The machine is unreachable or cannot be identified; see the Reachable condition. Last known: %s: %s",
			was.Reason, was.Message))
}

// MarkUnconfigured reports a machine in maintenance mode.
func MarkUnconfigured(mg *v1alpha1.TalosMachine) {
	SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.NotApplied, "The machine is in maintenance mode and has no "+
		"configuration")
	mg.Status.AtProvider.Config = v1alpha1.MachineConfigObservation{}
}
