package talosmachine

import (
	"context"
	"slices"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

// TestStaleStateIsNotReportedAsCurrent has a machine die and come back. Nobody may read of it meanwhile that it runs, or runs what is
// declared: that is what it did before.
func TestStaleStateIsNotReportedAsCurrent(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.pass("cp-3")
	b.showsNow("cp-3", "running", v1alpha1.ConfigInSync)
	b.Machine("cp-3").Unreachable = true
	b.pass("cp-3")
	b.showsLastKnown("cp-3", reasons.LastKnown, "InSync: The machine runs the desired configuration")
	b.pass("cp-3") // What was last known is not what was last told.
	b.showsLastKnown("cp-3", reasons.LastKnown, "InSync: The machine runs the desired configuration")
	if at := b.get("cp-3").Status.AtProvider; at.NodeName != "cp-3" || at.UUID == "" {
		t.Errorf("it is forgotten which machine it is: %+v", at)
	}
	b.Machine("cp-3").Unreachable = false
	b.pass("cp-3")
	b.showsNow("cp-3", "running", v1alpha1.ConfigInSync)
	b.wantReason("cp-3", v1alpha1.TypeConfigApplied, corev1.ConditionTrue, reasons.InSync)
}

// TestOtherMachineAtAddressDoesNotSetStatus has another machine answer at the address.
func TestOtherMachineAtAddressDoesNotSetStatus(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	b.pass("w-1")
	b.Machine("w-1").UUID = "00000000-0000-4000-8000-00000000ffff"
	b.pass("w-1")
	b.wantReason("w-1", v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.IdentityMismatch)
	b.showsLastKnown("w-1", reasons.LastKnown, "InSync: ")
}

// TestCancelRebootOfDeadMachine has a machine die once it was cordoned for a reboot: what is last known of it then must
// not make the finalizer forget the cordon.
func TestCancelRebootOfDeadMachine(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	b.needReboot("w-1")
	b.passUntil("w-1", func() bool { return b.node("w-1").Spec.Unschedulable })
	b.Machine("w-1").Unreachable = true
	for range 2 {
		b.pass("w-1")
		b.wantReason("w-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.Rebooting)
	}
	b.loseLock()
	b.callOff("w-1")
	b.must(b.mgmt.Delete(context.Background(), b.get("w-1")))
	b.pass("w-1")
	if b.get("w-1") != nil || b.node("w-1").Spec.Unschedulable {
		t.Error("what the reboot did was not undone")
	}
}

// TestRemovalReportsReachability has a machine die, come back and be reset in the middle of its removal, when
// nobody but the removal looks at it.
func TestRemovalReportsReachability(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	b.annotate("w-1", v1alpha1.AnnotationHoldPrefix+"storage", "replicas move")
	b.pass("w-1")
	b.remove("w-1")
	b.passUntil("w-1", func() bool { return b.removalReason("w-1") == reasons.Held })
	b.wantReason("w-1", v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering)

	b.Machine("w-1").Unreachable = true
	b.passUntil("w-1", func() bool { return b.removalReason("w-1") == reasons.MachineUnreachable })
	b.wantReason("w-1", v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.Unreachable)
	b.showsLastKnown("w-1", reasons.LastKnown, "InSync: ")

	b.Machine("w-1").Unreachable = false
	b.passUntil("w-1", func() bool { return b.removalReason("w-1") == reasons.Held })
	b.wantReason("w-1", v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering)

	b.change("w-1", func(m *v1alpha1.TalosMachine) { delete(m.Annotations, v1alpha1.AnnotationHoldPrefix+"storage") })
	b.passUntil("w-1", func() bool { return slices.Contains([]string{"DeleteNode", "Release"}, string(b.removalReason("w-1"))) })
	b.wantReason("w-1", v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Maintenance)
	b.wantReason("w-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.NotApplied)
}

func (b *bench) showsNow(name, stage string, config v1alpha1.ConfigState) {
	b.t.Helper()
	if at := b.get(name).Status.AtProvider; at.Stage != stage || at.Config.State != config {
		b.t.Errorf("%s is shown in stage %q and with a configuration that is %s, want %q and %s", name, at.Stage, at.Config.State, stage, config)
	}
}

func TestMachineFailsDuringTheConfigurationRead(t *testing.T) {
	mg := &v1alpha1.TalosMachine{}
	mg.Status.AtProvider.Config = v1alpha1.MachineConfigObservation{State: v1alpha1.ConfigUnknown, APIServer: "v1.35.4"}
	status.SetCondition(mg, v1alpha1.TypeConfigApplied, corev1.ConditionUnknown, reasons.ConfigUnknown, "EOF")
	status.MarkStateUnknown(mg, reasons.Unreachable, "connection refused")
	if got := mg.Status.AtProvider.Config.APIServer; got != "" {
		t.Errorf("the status of an unreachable machine shows the API server version %s", got)
	}
	if got := mg.GetCondition(v1alpha1.TypeConfigApplied).Reason; got != reasons.LastKnown {
		t.Errorf("the reason of ConfigApplied is %s, want %s", got, reasons.LastKnown)
	}
}

// showsLastKnown wants nothing to be shown as if it were so now, and the condition to end with what was so before.
func (b *bench) showsLastKnown(name string, reason xpv2.ConditionReason, before string) {
	b.t.Helper()
	b.showsNow(name, "unknown", v1alpha1.ConfigUnknown)
	b.wantReason(name, v1alpha1.TypeConfigApplied, corev1.ConditionUnknown, reason)
	if said := b.condition(
		name,
		v1alpha1.TypeConfigApplied,
	).Message; strings.Count(said, "Last known: ") != 1 ||
		!strings.Contains(said, "Last known: "+before) {
		b.t.Errorf("%s does not say that it was %q: %s", name, before, said)
	}
}

// TestEtcdServiceStateComesFromCache: a look at one machine does not ask for its etcd service, so what the overview knows of it stays.
func TestEtcdServiceStateComesFromCache(t *testing.T) {
	before := facts.Live{Stage: "booting", EtcdService: facts.Of("Failed"), EtcdLastEvent: "no space"}
	f := facts.Cluster{Machines: []facts.Machine{{ID: "uid-cp-4", Live: facts.Of(before)}}}
	now := facts.Live{Stage: "running", EtcdService: facts.Unknown[string]("the machine was not queried")}
	mg := &v1alpha1.TalosMachine{UID: "uid-cp-4"}
	m, _ := (&external{cache: &survey.Cache{}}).withLiveState(f, mg, now).Machine("uid-cp-4")
	got, _ := m.Live.Get()
	if got.Stage != "running" || !facts.Is(got.EtcdService, "Failed") || got.EtcdLastEvent != "no space" {
		t.Errorf("now(...): got stage %q, and a service in state %+v that says %q", got.Stage, got.EtcdService, got.EtcdLastEvent)
	}
	if was, _ := f.Machines[0].Live.Get(); was.Stage != "booting" {
		t.Error("now(...) changed the facts that others have")
	}
}
