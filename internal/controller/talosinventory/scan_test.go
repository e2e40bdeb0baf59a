package talosinventory

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/talos"
)

func (blank) Close() {}

// Links gives the address 192.0.2.1 to the last interface.
func (b blank) Links(context.Context) ([]talos.Link, error) {
	l := talos.Link{Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")}}
	for _, text := range b.hardware {
		parsed, _ := net.ParseMAC(text)
		l.Spec.PermanentAddr = []byte(parsed)
	}
	return []talos.Link{l}, nil
}

func TestDiscoverListsTheConnectedInterfaceFirst(t *testing.T) {
	const spare, connected = "00:00:5e:00:53:01", "00:00:5e:00:53:02"
	got, err := discover(t.Context(), blank{uuid: one, hardware: []string{spare, connected}}, "192.0.2.1")
	if diff := cmp.Diff([]string{connected, spare}, got.HardwareAddresses); err != nil || diff != "" {
		t.Errorf("error %v; -want, +got:\n%s", err, diff)
	}
}

func TestScan(t *testing.T) {
	first, second, third := []string{"00:00:5e:00:53:01"}, []string{"00:00:5e:00:53:02"}, []string{"00:00:5e:00:53:03"}
	machines := map[string]blank{
		"192.0.2.1": {uuid: one, hardware: first}, "192.0.2.2": {uuid: one, hardware: second},
		"192.0.2.3": {uuid: one, hardware: first}, // It is the second interface of the first machine.
		"192.0.2.4": {fails: talos.CertificateRequired}, "192.0.2.5": {uuid: strings.Repeat("a", maxDiscoveredSize)},
		"192.0.2.6": {uuid: two, hardware: third}, "192.0.2.7": {fails: talos.Timeout},
	}
	policy := &v1alpha1.ClusterProviderConfig{Name: "default"}
	policy.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"192.0.2.0/29"}}
	inventory := &v1alpha1.TalosInventory{Namespace: "default", Name: "rack", Spec: v1alpha1.TalosInventorySpec{
		Ranges: []string{"192.0.2.0/28"},
		Machines: []v1alpha1.InventoryMachine{
			{Name: "pinned", UUID: one, HardwareAddress: second[0], Approved: true},
			{Name: "ambiguous", UUID: one, Approved: true},
			{Name: "absent", HardwareAddress: "00:00:5e:00:53:09", Approved: true},
		},
	}}
	r, _ := newReconciler(t, machines, inventory, policy)
	s := &scanner{kube: r.kube, reader: r.kube, clock: clock.RealClock{}, open: func(via route.Route, at string) session {
		m, _ := r.open(via, at, "").(session)
		return m
	}}
	check := func(problem string, want ...string) {
		t.Helper()
		request := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(inventory)}
		for _, each := range []reconcile.Reconciler{s, r} {
			if _, err := each.Reconcile(t.Context(), request); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.kube.Get(t.Context(), request.NamespacedName, inventory); err != nil {
			t.Fatal(err)
		}
		got := []string{fmt.Sprint(len(inventory.Status.Scan.Machines), " found, ", len(inventory.Status.New), " new")}
		for _, m := range inventory.Status.Machines {
			got = append(got, strings.TrimSpace(string(m.State)+" "+m.Address))
		}
		if diff := cmp.Diff(want, got); diff != "" || !strings.Contains(inventory.Status.Scan.Problem, problem) {
			t.Errorf("problem %q; -want, +got:\n%s", inventory.Status.Scan.Problem, diff)
		}
	}
	check("192.0.2.8", "3 found, 1 new", "Free 192.0.2.2", "Unreachable", "Unreachable")
	written := inventory.GetResourceVersion()
	if check("192.0.2.8", "3 found, 1 new", "Free 192.0.2.2", "Unreachable", "Unreachable"); written != inventory.GetResourceVersion() {
		t.Error("an equal scan has caused a write")
	}
	machines["192.0.2.2"], machines["192.0.2.6"] = machines["192.0.2.6"], machines["192.0.2.2"]
	check("192.0.2.8", "3 found, 1 new", "Free 192.0.2.6", "Unreachable", "Unreachable")
	machines["192.0.2.7"] = blank{fails: talos.Unreachable, cause: route.DenialPrefix}
	check("does not allow 192.0.2.7", "3 found, 1 new", "Free 192.0.2.6", "Unreachable", "Unreachable")
	machines["192.0.2.1"] = blank{fails: talos.ProxyFailed}
	check("The scan has failed", "3 found, 1 new", "Free 192.0.2.6", "Unreachable", "Unreachable")
}
