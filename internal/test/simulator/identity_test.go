package simulator

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/role"
)

func TestNodeUUID(t *testing.T) {
	f := newTestFleet(t, Options{})
	for id, isHidden := range map[string]bool{
		"00000000-0000-0000-0000-000000000000": true,
		"FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF": true,
		"03000200-0400-0500-0006-000700080009": false,
	} {
		m, want := addMachine(t, f, MachineSpec{Name: id, UUID: id, PoweredOff: true}), id
		if isHidden {
			want = m.machineID()
		}
		if got := m.nodeUUID(); got != want {
			t.Errorf("SMBIOS UUID %s: the Node has %s, want %s", id, got, want)
		}
	}
}

func TestIdentityAcrossRebootAndWipe(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	machineID := m.machineID()

	const override = "11111111-2222-3333-4444-555555555555"
	if err := c.client(t, m).MetaWrite(testContext(t), meta.UUIDOverride, []byte(override)); err != nil {
		t.Fatal(err)
	}
	info, err := safe.StateGetByID[*hardware.SystemInformation](testContext(t), c.client(t, m).COSI, hardware.SystemInformationID)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.TypedSpec().UUID; got != override || m.nodeUUID() != m.UUID() {
		t.Errorf("Talos reports %s and the Node has %s, want the override only in Talos", got, m.nodeUUID())
	}

	m.PowerOff()
	m.PowerOn()
	awaitReady(t, m)
	if m.machineID() != machineID {
		t.Error("a reboot changed the machine ID")
	}
	if err := c.client(t, m).ResetGeneric(testContext(t), wipe(labelState, labelEphemeral)); err != nil {
		t.Fatal(err)
	}
	awaitStage(t, m, "maintenance")
	if m.machineID() == machineID {
		t.Error("a wipe of STATE did not change the machine ID")
	}
}

func TestSchematicDefinition(t *testing.T) {
	f := newTestFleet(t, Options{})
	id, definition := strings.Repeat("a", 64), "customization: {}\n"
	f.SetSchematic(id, definition)
	m := addMachine(t, f, MachineSpec{Name: "m", Schematic: id})
	await(t, m, "the API", (*Machine).APIUp)
	r, err := safe.StateGetByID[*runtime.ExtensionStatus](testContext(t), insecure(t, m).COSI, "0")
	if err != nil {
		t.Fatal(err)
	}
	if got := r.TypedSpec().Metadata; got.Version != id || got.ExtraInfo != definition {
		t.Errorf("extension metadata %+v", got)
	}
}

// TestResourcesPrecedeTheBoot checks a system that has not started, because a boot can open the API at any time.
func TestResourcesPrecedeTheBoot(t *testing.T) {
	m := addMachine(t, newTestFleet(t, Options{}), MachineSpec{Name: "m", Schematic: strings.Repeat("a", 64), PoweredOff: true})
	s := newSystem(t.Context(), m, m.bootEntry())
	t.Cleanup(s.cancel)
	for _, r := range []resource.Resource{
		runtime.NewExtensionStatus(runtime.NamespaceName, "0"), hardware.NewSystemInformation(hardware.SystemInformationID),
	} {
		if _, err := s.cosi.Get(t.Context(), r.Metadata()); err != nil {
			t.Error(err)
		}
	}
}

func TestDHCPAddress(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	octets := f.opts.Subnet.Addr().As4()
	octets[3] = 150
	m := addMachine(t, f, MachineSpec{Name: "m", DHCPAddress: netip.AddrFrom4(octets), Installed: true})
	clientAt := func(address netip.Addr) *client.Client {
		if m.Stage() == "maintenance" {
			return insecure(t, &Machine{spec: MachineSpec{Address: address}})
		}
		return newClient(t, client.WithConfig(c.talosconfig(t, address.String(), role.Admin)))
	}
	expect := func(what string, dhcp, static bool) {
		t.Helper()
		responds := func(address netip.Addr) bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err := clientAt(address).Version(ctx)
			return err == nil
		}
		eventually(t, what, func() bool { return responds(m.DHCPAddress()) == dhcp && responds(m.Address()) == static })
	}
	base := c.config(t, machinetype.TypeControlPlane)
	withStatic := func(dhcp bool) []byte {
		return edited(base, fmt.Sprintf("    network: {interfaces: [{interface: eth0, dhcp: %t, addresses: [%s/24]}]}\n", dhcp, m.Address()))
	}

	awaitStage(t, m, "maintenance")
	expect("only the DHCP address in maintenance mode", true, false)
	apply(t, clientAt(m.DHCPAddress()), base)
	awaitStage(t, m, "booting")
	expect("only the DHCP address with the default network", true, false)
	apply(t, clientAt(m.DHCPAddress()), withStatic(true))
	expect("both addresses", true, true)
	apply(t, clientAt(m.Address()), withStatic(false))
	expect("only the static address", false, true)

	reset := wipe(labelState, labelEphemeral)
	reset.Graceful = false
	if err := clientAt(m.Address()).ResetGeneric(testContext(t), reset); err != nil {
		t.Fatal(err)
	}
	awaitStage(t, m, "maintenance")
	expect("only the DHCP address after a reset", true, false)
}
