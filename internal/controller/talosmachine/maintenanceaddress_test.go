package talosmachine

import (
	"fmt"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

const lease = "198.51.100.7"

// addLeased adds a machine that has a DHCP lease in maintenance mode.
func (b *bench) addLeased(name, uuid string) *fakecluster.Machine {
	x := b.addHardware(name, uuid)
	x.MaintenanceAddress = lease
	return x
}

func TestMaintenanceAddressForInstallAndRemoval(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.join(b.addLeased("w-1", vendorUUID))
	b.remove("w-1")
	b.wantWorkerRemoved("w-1")
}

func TestMaintenanceAddressAfterALostDisk(t *testing.T) {
	b := newConfigured(t, four[:2], nil)
	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ControlPlane.Count = 3 })
	x := b.addLeased("cp-3", vendorUUID)
	b.join(x)
	member := x.Member
	x.LoseDisk()
	b.reconcileEach("cp-3")
	b.wantSent()
	b.annotate("cp-3", v1alpha1.AnnotationRejoin, b.word("cp-3"))
	b.rejoins("cp-3")
	b.wantSent(fmt.Sprintf("cp-1: RemoveMember(%x)", member), "cp-3: ApplyConfig(1)")
}

// TestLeaseGivenToAnotherMachine checks that the other machine, which has no TalosMachine, is never configured and never proves a reset.
func TestLeaseGivenToAnotherMachine(t *testing.T) {
	for name, uuid := range map[string]string{"OtherUUID": otherUUID, "SameUUID": vendorUUID} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], nil)
			x := b.addLeased("w-1", vendorUUID)
			b.join(x)
			x.MaintenanceAddress = "198.51.100.8"
			x.LoseDisk()
			b.addLeased("stranger", uuid)
			b.annotate("w-1", v1alpha1.AnnotationRejoin, vendorUUID)
			b.reconcileEach("w-1")
			b.wantSent()
			b.wantMessage("w-1", v1alpha1.TypeReachable, reasons.Unreachable, "has its maintenance address")
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceAddress = x.MaintenanceAddress })
			b.awaitOwnNodes("w-1")
			b.wantSent("w-1: ApplyConfig(1)")
		})
		t.Run(name+"DuringRemoval", func(t *testing.T) {
			b := newConfigured(t, four[:1], nil)
			x := b.addLeased("w-1", vendorUUID)
			b.join(x)
			x.Unreachable = true
			b.addLeased("stranger", uuid)
			b.remove("w-1")
			b.passAll([]string{"w-1"}, func() bool { return b.get("w-1") == nil })
			if b.get("w-1") == nil {
				t.Fatalf("the TalosMachine is gone, but its machine was not reset; sent: %q", b.sent())
			}
		})
	}
}

// TestMemberAtTheMaintenanceAddressIsNotAdopted has a machine in maintenance mode at the static address of a new TalosMachine.
func TestMemberAtTheMaintenanceAddressIsNotAdopted(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.create(b.addHardware("w-1", vendorUUID))
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceAddress = b.Machine("cp-1").Address })
	b.reconcileEach("w-1")
	b.wantSent()
	b.wantMessage("w-1", v1alpha1.TypeReachable, reasons.Unreachable, "maintenance address")
}

func TestMachinePolicyCoversTheMaintenanceAddress(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.create(b.addLeased("w-1", vendorUUID))
	b.allowOnly("192.0.2.0/24")
	b.reconcileEach("w-1")
	b.wantSent()
	if got := b.condition("w-1", xpv2.TypeSynced).Message; !strings.Contains(got, `maintenanceAddress "`+lease+`" is outside`) {
		t.Errorf("the message %q does not name the maintenance address", got)
	}
}
