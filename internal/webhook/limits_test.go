package webhook

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/validation"
)

func readerOf(t *testing.T, objects ...client.Object) client.Reader {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build()
}

// TestOperationSize checks that the record of the largest admitted operation fits into its annotation.
func TestOperationSize(t *testing.T) {
	for _, kind := range []v1alpha1.OperationKind{v1alpha1.OperationReboot, v1alpha1.OperationReset} {
		var targets []*v1alpha1.TalosMachine
		for checkRecordSize(kind, targets) == nil && len(targets) < 10_000 {
			targets = append(targets, newMachine("ns", fmt.Sprintf("worker-%04d", len(targets))))
		}
		expectRefusal(t, checkRecordSize(kind, targets), "240 KiB", "Split it into several operations")
		record, op, now := v1alpha1.OperationRecord{}, &v1alpha1.TalosOperation{}, metav1.Now()
		for _, m := range targets[1:] {
			record.Turns = append(record.Turns, v1alpha1.OperationTurn{
				Machine: m.GetName(), BootID: strings.Repeat("0", 36), Talos: "v1.13.10", NodeBefore: "NotReady", Began: now, Ended: &now,
				Acknowledged: kind.Destroys(),
			})
			if kind.Destroys() {
				record.Targets = append(record.Targets, strings.Repeat("0", 36)+"+00:00:5e:00:53:01")
			}
		}
		if err := errors.Join(op.SetOperationRecord(record), apivalidation.ValidateAnnotationsSize(op.GetAnnotations())); err != nil {
			t.Errorf("the record of a %s of %d machines cannot be stored: %v", kind, len(record.Turns), err)
		}
	}
}

func TestTopologySize(t *testing.T) {
	// withWorkers returns a topology whose workers inherit a patch of 8 KiB.
	withWorkers := func(listed, taken int) []byte {
		top := &topology.TalosTopology{Name: "prod"}
		top.Spec.Endpoint, top.Spec.Versions = "https://192.0.2.1:6443", v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"}
		pool := topology.Pool{Name: "a",
			Install:       &v1alpha1.MachineInstall{Disk: "/dev/sda"},
			ConfigPatches: []v1alpha1.ConfigPatch{{Inline: "machine: {}\n#" + strings.Repeat("x", 8<<10)}}}
		for i := range listed {
			pool.Machines = append(pool.Machines, topology.Machine{Name: fmt.Sprint("w-", i), Address: fmt.Sprintf("w-%d.example.org", i)})
		}
		if taken > 0 {
			pool.From, pool.Replicas = &topology.Source{Inventory: "rack"}, &taken
		}
		top.Spec.Pools = []topology.Pool{pool}
		data, err := json.Marshal(top)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for name, tc := range map[string]struct {
		before, after []byte
		admitted      bool
	}{
		"Fits":          {nil, withWorkers(400, 0), true},
		"TooLarge":      {nil, withWorkers(500, 0), false},
		"FromInventory": {nil, withWorkers(0, 500), false},
		"Grows":         {withWorkers(400, 0), withWorkers(500, 0), false},
		"GrowsFurther":  {withWorkers(500, 0), withWorkers(501, 0), false},
		"Shrinks":       {withWorkers(500, 0), withWorkers(499, 0), true},
	} {
		t.Run(name, func(t *testing.T) {
			r := admission.Request{}
			r.Operation, r.Object.Raw, r.OldObject.Raw = admissionv1.Create, tc.after, tc.before
			if tc.before != nil {
				r.Operation = admissionv1.Update
			}
			got := (&topologyValidator{configs: validation.New(nil), reader: readerOf(t)}).Handle(t.Context(), r)
			if got.Allowed != tc.admitted || (!got.Allowed && !strings.Contains(got.Result.Message, "the limit is 3584 KiB")) {
				t.Errorf("admitted: %t, %q", got.Allowed, got.Result.Message)
			}
		})
	}
}

func TestUpdatesOfUnapprovedMachines(t *testing.T) {
	victim := newMachine("victim", "cp-1")
	policy := &v1alpha1.ClusterProviderConfig{Name: "default"}
	policy.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"10.0.0.0/8"}}
	reader := readerOf(t, victim, policy)
	v := newMachineWebhook(indexOf(reader), reader, nil, validation.New(nil)).Validator
	type change = func(*v1alpha1.TalosMachine)
	moveTo := func(address string) change {
		return func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = address }
	}
	duplicate := moveTo(victim.Spec.ForProvider.Address)
	approve := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = true }
	deleting := func(m *v1alpha1.TalosMachine) {
		m.SetDeletionTimestamp(new(metav1.Unix(1, 0)))
		m.SetFinalizers([]string{"example.org/keep"})
	}
	for name, tc := range map[string]struct {
		before []change
		update change
		want   string
	}{
		"DuplicateWhileDeleting":  {[]change{deleting}, duplicate, "is already used by TalosMachine victim/cp-1"},
		"ForbiddenWhileDeleting":  {[]change{deleting}, moveTo("192.0.2.1"), "MachineNotAllowed"},
		"ApprovalOfADuplicate":    {[]change{duplicate}, approve, "is already used by TalosMachine victim/cp-1"},
		"FinalizerOfADuplicate":   {[]change{deleting, duplicate}, func(m *v1alpha1.TalosMachine) { m.SetFinalizers(nil) }, "<nil>"},
		"CorrectionDuringRemoval": {[]change{approve, deleting}, moveTo("10.9.9.9"), "<nil>"},
		"DuplicateDuringRemoval":  {[]change{approve, deleting}, duplicate, "is already used by TalosMachine victim/cp-1"},
		"ForbiddenDuringRemoval":  {[]change{approve, deleting}, moveTo("192.0.2.1"), "MachineNotAllowed"},
	} {
		t.Run(name, func(t *testing.T) {
			unapproved := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false }
			before := newMachine("tenant", "m", append([]change{unapproved}, tc.before...)...)
			after := before.DeepCopy()
			tc.update(after)
			if _, err := v.ValidateUpdate(t.Context(), before, after); !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("ValidateUpdate() = %v, want %q", err, tc.want)
			}
		})
	}
}
