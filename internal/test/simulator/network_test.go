package simulator

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"google.golang.org/protobuf/types/known/durationpb"
)

func TestLinkAddresses(t *testing.T) {
	f := newTestFleet(t, Options{})
	m := addMachine(t, f, MachineSpec{Name: "m", PoweredOff: true})
	s := newSystem(t.Context(), m, m.bootEntry())
	own := m.Address().String() + "/24"
	link := func(text string) string {
		return "machine:\n  network:\n    interfaces:\n    - interface: eth0\n" + text
	}
	alias := func(match string) string {
		return "{apiVersion: v1alpha1, kind: LinkAliasConfig, name: net0, selector: {match: '" + match + "'}}\n---\n" +
			"{apiVersion: v1alpha1, kind: DHCPv4Config, name: net0}\n"
	}
	for _, tc := range []struct {
		reason, config string
		want           []string
	}{
		{"DHCP runs by itself", "machine: {}\n", []string{own}},
		{"another interface", "machine: {network: {interfaces: [{interface: eth1, addresses: [10.0.0.1/24]}]}}\n", []string{own}},
		{"its own address", link("      addresses: [" + own + "]\n"), []string{own}},
		{"an address that leads elsewhere", link("      addresses: [10.0.0.1/24]\n"), []string{"10.0.0.1/24"}},
		{"one address more", link("      dhcp: true\n      addresses: [10.0.0.1]\n"), []string{"10.0.0.1/32", own}},
		{"an entry turns DHCP off", link("      mtu: 9000\n"), nil},
		{"ignored", link("      ignore: true\n"), nil},
		{"only IPv6", link("      dhcp: true\n      dhcpOptions: {ipv4: false}\n"), nil},
		{"selected", "machine: {network: {interfaces: [{deviceSelector: {driver: virtio*}, addresses: [10.0.0.1/24]}]}}\n", []string{"10.0.0.1/24"}},
		{"not selected", "machine: {network: {interfaces: [{deviceSelector: {driver: e1000}, mtu: 9000}]}}\n", []string{own}},
		{"a document about another link turns DHCP off", "apiVersion: v1alpha1\nkind: LinkConfig\nname: eth1\n", nil},
		{"a document with DHCP", "apiVersion: v1alpha1\nkind: DHCPv4Config\nname: eth0\n", []string{own}},
		{"an alias", alias(`link.driver == "virtio_net"`), []string{own}},
		{"an alias of another link", alias(`link.driver == "e1000"`), nil},
		{
			"a document that takes the link down",
			"apiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\nup: false\naddresses: [{address: " + own + "}]\n",
			nil,
		},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			cfg, err := configloader.NewFromBytes([]byte(tc.config))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, p := range s.linkAddresses(cfg) {
				got = append(got, p.String())
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}

// TestConfigurationThatCutsAMachineOff takes a machine's address away: for a while, until a reboot, and for good.
func TestConfigurationThatCutsAMachineOff(t *testing.T) {
	f := newTestFleet(t, Options{})
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	base := m.InstalledConfig()
	gone := edited(base, "    network:\n        interfaces:\n            - interface: eth0\n              addresses: [10.99.0.1/24]\n")
	apply := func(mode machine.ApplyConfigurationRequest_Mode, timeout time.Duration) {
		t.Helper()
		reply, err := c.client(t, m).ApplyConfiguration(testContext(t), &machine.ApplyConfigurationRequest{
			Data: gone, Mode: mode, TryModeTimeout: durationpb.New(timeout),
		})
		if err != nil {
			t.Fatalf("the machine is cut off before it answers: %v", err)
		}
		if got := reply.GetMessages()[0].GetMode(); got != mode {
			t.Fatalf("mode %v", got)
		}
		await(t, m, "silence", (*Machine).Silent)
	}
	answers := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		_, err := c.client(t, m).Version(ctx)
		return err
	}
	back := func(m *Machine) bool { return m.Ready() && m.APIUp() && !m.Silent() }

	apply(modeTry, 5*time.Second)
	if err := answers(time.Second); err == nil {
		t.Error("a machine without its address answers")
	}
	await(t, m, "an etcd that nobody reaches", func(m *Machine) bool {
		_, healthy := m.EtcdState()
		return !healthy
	})
	await(t, m, "the end of the try", back)
	if err := answers(testTimeout); err != nil {
		t.Errorf("after the try: %v", err)
	}

	apply(modeTry, 10*time.Hour)
	m.PowerOff()
	m.PowerOn()
	await(t, m, "a boot with the configuration on disk", back)

	apply(modeNoReboot, 0)
	await(t, m, "the configuration on disk", func(m *Machine) bool { return string(m.InstalledConfig()) == string(gone) })
	m.PowerOff()
	m.PowerOn()
	await(t, m, "a boot that changes nothing", func(m *Machine) bool { return m.APIUp() && m.Silent() })
	if got, want := fmt.Sprint(m.system().unmetConditions()), "[{network waiting on: connectivity}"; got[:len(want)] != want {
		t.Errorf("unmet conditions: %s", got)
	}
}

// TestAddressOfAnotherMachine gives one machine the address of another one, which loses connections as long as that lasts.
func TestAddressOfAnotherMachine(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	owner := configured(t, f, c, "owner", machinetype.TypeControlPlane)
	intruder := configured(t, f, c, "intruder", machinetype.TypeControlPlane)
	connect := func() (*tls.Conn, error) {
		dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} // whether anybody answers is all
		conn, err := dialer.DialContext(testContext(t), "tcp", net.JoinHostPort(owner.Address().String(), "50000"))
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn.(*tls.Conn), nil
	}
	lost := func() (n int) {
		for range 4 {
			if _, err := connect(); err != nil {
				n++
			}
		}
		return n
	}
	open, err := connect()
	if err != nil {
		t.Fatal(err)
	}

	taken := fmt.Sprintf("    network: {interfaces: [{interface: eth0, addresses: [%s/24]}]}\n", owner.Address())
	apply(t, c.client(t, intruder), edited(intruder.InstalledConfig(), taken))
	await(t, intruder, "silence", (*Machine).Silent)
	if err := open.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, open); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection that was open lives on")
	}
	if n := lost(); n != 2 {
		t.Errorf("%d of 4 connections are lost, want every other one", n)
	}
	intruder.PowerOff()
	if n := lost(); n != 0 {
		t.Errorf("%d of 4 connections are lost without the other machine", n)
	}
}
