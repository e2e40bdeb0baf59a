package wiring

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// fetchImages stands for Actor.FetchImages, which is not a step.
const fetchImages step.Step = "FetchImages"

// TestCallsNeverFollowAnAddress gives the address of a machine to another machine after the identity check, directly before each mutating
// call. The other machine must not receive the call.
func TestCallsNeverFollowAnAddress(t *testing.T) {
	kit.SkipIfShort(t)
	e := newEnvironment(t)
	configured := [2]*simulator.Machine{e.addConfigured("cp-1"), e.addConfigured("cp-2")}
	unconfigured := [2]*simulator.Machine{e.add(simulator.MachineSpec{Name: "cp-3"}), e.add(simulator.MachineSpec{Name: "cp-4"})}
	for _, tc := range []struct {
		step   step.Step
		method string
	}{
		{step.Install, "MachineService/ApplyConfiguration"},
		{step.Stage, "MachineService/ApplyConfiguration"},
		{step.Try, "MachineService/ApplyConfiguration"},
		{step.Confirm, "MachineService/ApplyConfiguration"},
		{step.Revert, "MachineService/ApplyConfiguration"},
		{step.Bootstrap, "MachineService/Bootstrap"},
		{step.Recover, "MachineService/EtcdRecover"},
		{step.Recover, "MachineService/Bootstrap"},
		{step.Defragment, "MachineService/EtcdDefragment"},
		{step.MoveVirtualIP, "MachineService/ServiceRestart"},
		{step.MoveLeadership, "MachineService/EtcdForfeitLeadership"},
		{step.LeaveEtcd, "MachineService/EtcdLeaveCluster"},
		{step.RemoveMember, "MachineService/EtcdRemoveMemberByID"},
		{fetchImages, "ImageService/Pull"},
		{step.InstallTalos, "ImageService/Pull"},
		{step.InstallTalos, "LifecycleService/Upgrade"},
		{step.UpgradeTalos, "MachineService/Upgrade"},
		{step.Rollback, "MachineService/Rollback"},
		{step.Reboot, "MachineService/Reboot"},
		{step.WipeData, "MachineService/Reset"},
		{step.Reset, "MachineService/Reset"},
		{step.Shutdown, "MachineService/Shutdown"},
	} {
		t.Run(string(tc.step)+"/"+tc.method, func(t *testing.T) {
			machines := configured
			if tc.step == step.Install {
				machines = unconfigured
			}
			address := newMovingAddress(t, machines[0])
			r := e.newRun(t, machines[0], address.String(), func(method string) {
				if strings.HasSuffix(method, "."+tc.method) {
					address.moveTo(machines[1])
				}
			})
			before := len(e.fleet.Log().Snapshot())
			// Some steps make one call in each reconcile.
			for reconciles := 0; !address.hasMoved(); reconciles++ {
				if err := r.do(tc.step); reconciles == 3 {
					t.Fatalf("the step did not reach the call: %v", err)
				}
			}
			for _, call := range e.fleet.Log().Snapshot()[before:] {
				if call.Machine == machines[1].Name() && strings.HasSuffix(call.Method, "."+tc.method) {
					t.Errorf("%s received %s, which was meant for %s", call.Machine, call.Method, machines[0].Name())
				}
			}
		})
	}
}

func TestStepsCloseTheirConnection(t *testing.T) {
	kit.SkipIfShort(t)
	e := newEnvironment(t)
	m := e.addConfigured("cp-1")
	address := newMovingAddress(t, m)
	r := e.newRun(t, m, address.String(), nil)
	for _, s := range []step.Step{step.Stage, fetchImages, step.InstallTalos} {
		if err := r.do(s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
	kit.Eventually(t, "all connections are closed", func() error {
		if address.hasConnections() {
			return errors.New("a connection is open")
		}
		return nil
	})
}

// TestFirewallChangeIsConfirmedOverNewConnection tries a firewall that allows the Talos API from one subnet. Talos keeps established
// connections, so only a new connection shows whether the provider is in that subnet.
func TestFirewallChangeIsConfirmedOverNewConnection(t *testing.T) {
	kit.SkipIfShort(t)
	for subnet, wantSaved := range map[netip.Prefix]bool{
		netip.MustParsePrefix("127.0.0.0/8"): true, netip.MustParsePrefix("192.0.2.0/24"): false,
	} {
		t.Run(subnet.String(), func(t *testing.T) {
			e := newEnvironment(t)
			m := e.addConfigured("cp-1")
			r := e.newRun(t, m, m.Address().String(), nil)
			established := r.clients.Access.Machine(m.Address().String())
			read := func() talos.Config {
				config, err := established.Config(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return config
			}
			r.job.Change.Config = slices.Concat(read().Active, []byte(`---
{apiVersion: v1alpha1, kind: NetworkDefaultActionConfig, ingress: block}
---
{apiVersion: v1alpha1, kind: NetworkRuleConfig, name: apid, portSelector: {ports: [50000], protocol: tcp}, ingress: [{subnet: `+
				subnet.String()+"}]}\n"))
			if err := r.do(step.Try); err != nil {
				t.Fatal(err)
			}
			r.job.Change.Runs = read().Active
			err := r.do(step.Confirm)
			disk, _ := read().OnDisk()
			if isSaved := bytes.Contains(disk, []byte("NetworkRuleConfig")); isSaved != wantSaved || (err == nil) != wantSaved {
				t.Errorf("the firewall is saved: %t, want %t; the confirmation returned: %v", isSaved, wantSaved, err)
			}
		})
	}
}
