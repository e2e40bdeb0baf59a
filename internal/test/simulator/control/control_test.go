package control

import (
	"context"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/test/simulator"
)

func TestControl(t *testing.T) {
	f, err := simulator.NewFleet(simulator.Options{Dir: t.TempDir(), Subnet: netip.MustParsePrefix("127.19.7.0/24"), Scale: 60})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := f.AddMachine(simulator.MachineSpec{Name: "m1", PoweredOff: true}); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(Handler(f))
	t.Cleanup(server.Close)
	c := &Client{Address: strings.TrimPrefix(server.URL, "http://"), HTTP: server.Client()}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	if err := c.Healthy(ctx); err != nil {
		t.Fatal(err)
	}
	if err := c.SetFault(ctx, "m1", simulator.FaultAPIDown, true); err != nil {
		t.Fatal(err)
	}
	machines, err := c.Machines(ctx)
	if err != nil || len(machines) != 1 {
		t.Fatalf("machines %v, error %v", machines, err)
	}
	if m := machines[0]; m.Name != "m1" || m.PoweredOn || m.UUID == "" || !slices.Equal(m.Faults, []string{simulator.FaultAPIDown}) {
		t.Errorf("machine %+v", m)
	}
	if err := c.SetPower(ctx, "m1", true); err != nil {
		t.Fatal(err)
	}
	if !f.Machine("m1").PoweredOn() {
		t.Error("the power is off")
	}
	if rpcs, err := c.RPCs(ctx, 0); err != nil || len(rpcs) != 0 {
		t.Errorf("calls %v, error %v", rpcs, err)
	}
	if err := c.SetImage(ctx, "registry.example.org/installer:v1.13.9", simulator.Image{Held: true, Takes: time.Second}); err != nil {
		t.Fatal(err)
	}
	add := func(name, address, dhcp string) error {
		return c.call(ctx, "POST", "/machines", map[string][]string{
			"name": {name}, "address": {address}, "dhcpAddress": {dhcp}, "uuid": {machines[0].UUID}, "talosVersion": {"v1.14.1"},
		}, nil)
	}
	for range 2 { // The second machine reuses the name and both addresses.
		if err := add("m2", "127.19.7.50", "127.19.7.150"); err != nil {
			t.Fatal(err)
		}
		all, err := c.Machines(ctx)
		if err != nil || len(all) != 2 {
			t.Fatalf("machines %v, error %v", all, err)
		}
		if m := all[1]; m.Address != "127.19.7.50" || m.DHCPAddress != "127.19.7.150" || m.TalosVersion != "v1.14.1" ||
			m.UUID != all[0].UUID || m.HardwareAddress == all[0].HardwareAddress {
			t.Errorf("machine %+v, next to %+v", m, all[0])
		}
		destroyed := f.Machine("m2")
		if err := c.call(ctx, "DELETE", "/machines/m2", nil, nil); err != nil {
			t.Fatal(err)
		}
		if destroyed.PowerOn(); destroyed.PoweredOn() {
			t.Error("a destroyed machine has power")
		}
	}
	for text, err := range map[string]error{
		`cannot read how to serve "x"`:                    c.call(ctx, "POST", "/images", map[string][]string{"ref": {"x"}}, nil),
		`address="x" is not an IP address`:                add("m3", "x", ""),
		`"192.0.2.1" is not within 127.0.0.0/8`:           add("m3", "", "192.0.2.1"),
		`is there already`:                                add("m3", "", machines[0].Address),
		`there is no machine "m2"`:                        c.call(ctx, "DELETE", "/machines/m2", nil, nil),
		`there is no machine "nope"`:                      c.SetFault(ctx, "nope", simulator.FaultAPIDown, true),
		`cannot set fault "nope": there is no such fault`: c.SetFault(ctx, "m1", "nope", true),
		`on="" is neither true nor false`:                 c.call(ctx, "POST", "/machines/m1/power", nil, nil),
		`since="x" is not a sequence number`:              c.call(ctx, "GET", "/rpcs", map[string][]string{"since": {"x"}}, nil),
		`cannot call the simulator: `:                     (&Client{Address: "%"}).Healthy(ctx),
	} {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("error %v, want %q", err, text)
		}
	}
}
