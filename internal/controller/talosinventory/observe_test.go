package talosinventory

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	one = "4c4c4544-0044-4a10-8030-b9c04f303701"
	two = "4c4c4544-0044-4a10-8030-b9c04f303702"
)

// A blank machine waits in maintenance mode, unless it says something else.
type blank struct {
	uuid, stage string
	hardware    []string
	fails       talos.Class
	cause       string
}

func (b blank) Status(context.Context) (talos.Status, error) {
	if b.fails != 0 {
		return talos.Status{}, &talos.Error{Op: "ask", Address: "a", Class: b.fails, Err: errors.New(b.cause)}
	}
	if b.stage == "" {
		b.stage = stageMaintenance
	}
	return talos.Status{Stage: b.stage}, nil
}

func (b blank) System(context.Context) (talos.System, error)        { return talos.System{UUID: b.uuid}, nil }
func (blank) Version(context.Context) (string, error)               { return "v1.13.9", nil }
func (b blank) HardwareAddresses(context.Context) ([]string, error) { return b.hardware, nil }

func (blank) Disks(context.Context) ([]talos.Disk, error) {
	return make([]talos.Disk, maxDisks+1), nil
}

// newReconciler has machines by their addresses, and objects that say who has taken which.
func newReconciler(t *testing.T, machines map[string]blank, objects ...client.Object) (r *reconciler, written *int) {
	t.Helper()
	s := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	written = new(int)
	kube := fake.NewClientBuilder().WithScheme(
		s,
	).WithObjects(
		objects...).WithStatusSubresource(
		&v1alpha1.TalosInventory{},
	).WithInterceptorFuncs(
		interceptor.Funcs{
			SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
				*written++
				return c.SubResource(sub).Update(ctx, o, opts...)
			},
		},
	).Build()
	return &reconciler{kube: kube, reader: kube, poll: time.Minute, open: func(_ route.Route, address, _ string) talosAPI {
		m, there := machines[address]
		if !there {
			t.Errorf("%s was asked", address)
		}
		return m
	}}, written
}

func declared(name, address, uuid string) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{Namespace: "other", Name: name}
	m.Spec.ForProvider.Address, m.Spec.ForProvider.UUID, m.Spec.ForProvider.Approved = address, uuid, true
	return m
}

func unapproved(namespace, address string) *v1alpha1.TalosMachine {
	m := declared("w", address, "")
	m.Namespace, m.Spec.ForProvider.Approved = namespace, false
	return m
}

func TestObserveMachines(t *testing.T) {
	site := &v1alpha1.ClusterProviderConfig{Name: "default"}
	site.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"192.0.2.0/24"}}
	at := func(address string) v1alpha1.InventoryMachine {
		return v1alpha1.InventoryMachine{Address: address, Approved: true}
	}
	first, second := []string{"00:00:5e:00:53:01"}, []string{"00:00:5e:00:53:02"}
	pinned := declared("w", "192.0.2.9", one)
	pinned.Spec.ForProvider.HardwareAddress = first[0]
	moved := declared("w", "192.0.2.1", two)
	moved.Namespace, moved.Status.AtProvider.Moved = "own", &v1alpha1.MachineMove{From: "192.0.2.1", To: "192.0.2.9"}
	shared := map[string]blank{"192.0.2.1": {uuid: one, hardware: first}, "192.0.2.2": {uuid: one, hardware: second}}
	type says struct {
		State v1alpha1.InventoryState
		By    string
	}
	cases := map[string]struct {
		reason  string
		listed  []v1alpha1.InventoryMachine
		answers map[string]blank
		objects []client.Object
		want    []says
	}{
		"Free": {
			reason: "It is blank, and somebody has approved it.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {uuid: one}},
			want: []says{{State: v1alpha1.InventoryFree}},
		},
		"NotApproved": {
			reason: "It is shown with its disks, and is not for taking.",
			listed: []v1alpha1.InventoryMachine{{Address: "192.0.2.1"}}, answers: map[string]blank{"192.0.2.1": {uuid: one}},
			want: []says{{State: v1alpha1.InventoryNotApproved}},
		},
		"TakenByAddress": {
			reason: "A machine of a cluster is none of ours to ask, however its address is written.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1:50000")}, objects: []client.Object{declared("w", "192.0.2.1", "")},
			want: []says{{v1alpha1.InventoryTaken, "other/w"}},
		},
		"LeftByItsMachine": {
			reason: "The approval of an address does not pass to its next holder.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: shared, objects: []client.Object{moved},
			want: []says{{v1alpha1.InventoryTaken, "own/w"}},
		},
		"LeftToAPinnedMachine": {
			reason: "The next holder of an address can have its own approval.",
			listed: []v1alpha1.InventoryMachine{{Address: "192.0.2.1", UUID: one, Approved: true}}, answers: shared,
			objects: []client.Object{moved}, want: []says{{State: v1alpha1.InventoryFree}},
		},
		"TakenByUUID": {
			reason: "It has another address there.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {uuid: one}},
			objects: []client.Object{declared("w", "192.0.2.9", one)},
			want:    []says{{v1alpha1.InventoryTaken, "other/w"}},
		},
		"UnapprovedElsewhere": {
			reason: "Another tenant cannot reserve a machine without an approver.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {uuid: one}},
			objects: []client.Object{unapproved("other", "192.0.2.1")},
			want:    []says{{State: v1alpha1.InventoryFree}},
		},
		"UnapprovedInTheNamespace": {
			reason: "A machine that waits for its approval is reserved.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, objects: []client.Object{unapproved("own", "192.0.2.1")},
			want: []says{{v1alpha1.InventoryTaken, "own/w"}},
		},
		"Silent": {
			reason: "Unknown is not free.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {fails: talos.Timeout}},
			want: []says{{State: v1alpha1.InventoryUnreachable}},
		},
		"Configured": {
			reason: "It belongs to a cluster that nobody has declared here.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {fails: talos.CertificateRequired}},
			want: []says{{State: v1alpha1.InventoryNotBlank}},
		},
		"Installing": {
			reason: "It has no configuration any more, or not yet.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {uuid: one, stage: "installing"}},
			want: []says{{State: v1alpha1.InventoryNotBlank}},
		},
		"OtherMachine": {
			reason: "Another machine than the approved one has the address now.",
			listed: []v1alpha1.InventoryMachine{
				{Address: "192.0.2.1", UUID: two, Approved: true},
			},
			answers: map[string]blank{"192.0.2.1": {uuid: one}},
			want:    []says{{State: v1alpha1.InventoryRefused}},
		},
		"OtherCertificate": {
			reason: "The same, by the other pin.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1")}, answers: map[string]blank{"192.0.2.1": {fails: talos.FingerprintMismatch}},
			want: []says{{State: v1alpha1.InventoryRefused}},
		},
		"OutsideOfTheSite": {
			reason: "Admission would refuse each topology that takes it, and nothing is asked where the machine policy allows no machines.",
			listed: []v1alpha1.InventoryMachine{at("198.51.100.1")}, objects: []client.Object{site},
			want: []says{{State: v1alpha1.InventoryRefused}},
		},
		"SharedUUID": {
			reason: "Machines with one UUID and different hardware addresses are different machines.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1"), at("192.0.2.2")}, answers: shared,
			want: []says{{State: v1alpha1.InventoryFree}, {State: v1alpha1.InventoryFree}},
		},
		"SharedUUIDTaken": {
			reason: "A TalosMachine claims only the machine with its hardware address.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1"), at("192.0.2.2")}, answers: shared, objects: []client.Object{pinned},
			want: []says{{v1alpha1.InventoryTaken, "other/w"}, {State: v1alpha1.InventoryFree}},
		},
		"SharedUUIDInTheEntries": {
			reason: "An entry that pins only a shared UUID is queried, because the UUID does not identify its machine.",
			listed: []v1alpha1.InventoryMachine{
				{Address: "192.0.2.1", UUID: one, Approved: true}, {Address: "192.0.2.2", UUID: one, Approved: true},
			},
			answers: shared, objects: []client.Object{pinned},
			want: []says{{v1alpha1.InventoryTaken, "other/w"}, {State: v1alpha1.InventoryFree}},
		},
		"OtherHardware": {
			reason: "The machine lacks the pinned hardware address.",
			listed: []v1alpha1.InventoryMachine{{Address: "192.0.2.2", HardwareAddress: first[0], Approved: true}}, answers: shared,
			want: []says{{State: v1alpha1.InventoryRefused}},
		},
		"MaintenanceAddress": {
			reason: "Only the maintenance address is queried, and the machine policy applies to it.",
			listed: []v1alpha1.InventoryMachine{
				{Address: "192.0.2.7", MaintenanceAddress: "192.0.2.1", Approved: true},
				{Address: "192.0.2.8", MaintenanceAddress: "198.51.100.1", Approved: true},
			},
			answers: shared, objects: []client.Object{site},
			want: []says{{State: v1alpha1.InventoryFree}, {State: v1alpha1.InventoryRefused}},
		},
		"Twice": {
			reason: "Two pools would take one machine, and neither would have it.",
			listed: []v1alpha1.InventoryMachine{at("192.0.2.1"), at("192.0.2.2"), at("192.0.2.1:50000")},
			answers: map[string]blank{
				"192.0.2.1": {uuid: one}, "192.0.2.2": {uuid: one}, "192.0.2.1:50000": {uuid: two},
			},
			want: []says{{State: v1alpha1.InventoryFree}, {State: v1alpha1.InventoryRefused}, {State: v1alpha1.InventoryRefused}},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			r, _ := newReconciler(t, tc.answers, tc.objects...)
			for i := range tc.listed {
				tc.listed[i].Name = string(rune('a' + i))
			}
			inventory := &v1alpha1.TalosInventory{Namespace: "own", Spec: v1alpha1.TalosInventorySpec{Machines: tc.listed}}
			if err := r.observe(t.Context(), inventory); err != nil {
				t.Fatal(err)
			}
			var got []says
			for _, m := range inventory.Status.Machines {
				got = append(got, says{m.State, m.TakenBy})
				if why := m.Message != ""; why != (m.State != v1alpha1.InventoryFree && m.State != v1alpha1.InventoryTaken) {
					t.Errorf("%s says %q", m.State, m.Message)
				}
				if len(m.Disks) > maxDisks {
					t.Errorf("it shows %d disks", len(m.Disks))
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("\n%s\nlook(...): -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestIdleInventoryCausesNoWrites: each write wakes whoever watches.
func TestIdleInventoryCausesNoWrites(t *testing.T) {
	inventory := &v1alpha1.TalosInventory{Namespace: "default", Name: "rack"}
	inventory.Spec.Machines = []v1alpha1.InventoryMachine{
		{Name: "m-1", Address: "192.0.2.1", Approved: true},
		{Name: "m-2", Address: "192.0.2.2"},
	}
	r, written := newReconciler(t, map[string]blank{"192.0.2.1": {uuid: one}, "192.0.2.2": {fails: talos.Unreachable}}, inventory)
	key := client.ObjectKeyFromObject(inventory)
	for range 3 {
		if _, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: key}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.kube.Get(t.Context(), key, inventory); err != nil {
		t.Fatal(err)
	}
	if s := inventory.Status; *written != 1 || s.Summary != "1/2" || s.Free != 1 || s.Taken != 0 {
		t.Errorf("%d writes of %+v", *written, s)
	}
}
