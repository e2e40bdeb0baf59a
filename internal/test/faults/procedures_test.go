//go:build slow

package faults

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestProcedures follows the steps in the manual that give a worker another static address and another hostname.
func TestProcedures(t *testing.T) {
	w := newWorld(t)
	w.declareCluster(1)
	w.declare("cp-1", v1alpha1.RoleControlPlane)
	old := netip.MustParseAddr(w.nobody)
	next := old.Prev()
	_, err := w.fleet.AddMachine(simulator.MachineSpec{Name: "w-1", Address: next, DHCPAddress: old})
	must(t, err)
	w.declare("w-1", v1alpha1.RoleWorker, withAddresses(old, old))
	w.ready("cp-1", "w-1")

	for _, step := range []func(*v1alpha1.TalosMachine){withAddresses(old, old, next), withAddresses(next, old, next), withAddresses(next, next)} {
		before := string(w.box("w-1").InstalledConfig())
		w.change("w-1", step)
		w.await("the step is on the disk", func() bool { return string(w.box("w-1").InstalledConfig()) != before })
		w.reconfigured("w-1")
	}
	if strings.Contains(string(w.box("w-1").InstalledConfig()), old.String()) {
		t.Error("the configuration still has the old address")
	}

	w.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.MaintenanceAddress = old.String() })
	w.remove("w-1")
	w.removed("w-1")
	w.declare("w-1", v1alpha1.RoleWorker, withAddresses(old, old), func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Hostname = "renamed" })
	w.ready("w-1")
	w.eventually("only the new Node exists", func(ctx context.Context) error {
		nodes, err := w.kubernetes().CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err == nil && (len(nodes.Items) != 2 || nodes.Items[1].Name != "renamed") {
			return fmt.Errorf("there are %d Nodes", len(nodes.Items))
		}
		return err
	})
}

// withAddresses sets the address of a machine, and a patch with its static addresses.
func withAddresses(address netip.Addr, static ...netip.Addr) func(*v1alpha1.TalosMachine) {
	patch := "apiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses:\n"
	for _, ip := range static {
		patch += fmt.Sprintf("  - address: %s/24\n", ip)
	}
	return func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Address, m.Spec.ForProvider.ConfigPatches = address.String(), []v1alpha1.ConfigPatch{{Inline: patch}}
	}
}
