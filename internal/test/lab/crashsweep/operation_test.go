package crashsweep

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// TestEveryOperation: there is a job for each kind of operation that the API takes, and each name is that of a job.
func TestEveryOperation(t *testing.T) {
	jobs := map[v1alpha1.OperationKind][]string{
		v1alpha1.OperationReboot:           {"operation"},
		v1alpha1.OperationShutdown:         {"shutdown"},
		v1alpha1.OperationRollback:         {"rollback"},
		v1alpha1.OperationReset:            {"reset"},
		v1alpha1.OperationReinstall:        {"reinstall"},
		v1alpha1.OperationDefragment:       {"defragment"},
		v1alpha1.OperationSnapshot:         {"snapshot"},
		v1alpha1.OperationRestore:          {"restore"},
		v1alpha1.OperationRenewCredentials: {"credentials"},
		v1alpha1.OperationRotateCA:         {talosCA, kubernetesCA},
	}
	for _, kind := range kit.OperationKinds(t) {
		if len(jobs[kind]) == 0 {
			t.Errorf("nobody is killed in an operation of kind %s", kind)
		}
		for _, job := range jobs[kind] {
			if !slices.Contains(Jobs(), job) {
				t.Errorf("there is no job %q", job)
			}
		}
	}
	want := slices.Sorted(slices.Values(Jobs()))
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys((&sweep{}).jobs()))); diff != "" {
		t.Errorf("jobs: -want, +got:\n%s", diff)
	}
}

// sent are calls, each to a machine: "m1 Reset".
func sent(calls ...string) (out []lab.RPC) {
	for _, c := range calls {
		machine, method, _ := strings.Cut(c, " ")
		out = append(out, lab.RPC{Machine: machine, Method: "/machine.MachineService/" + method})
	}
	return out
}

func TestMachineIsShutDownOnce(t *testing.T) {
	cases := map[string]struct {
		sent []lab.RPC
		want string
	}{
		"Once":     {sent: sent("m1 EtcdForfeitLeadership", "m1 Shutdown")},
		"Never":    {sent: sent("m1 EtcdForfeitLeadership"), want: "0 times"},
		"Twice":    {sent: sent("m1 Shutdown", "m1 Shutdown"), want: "2 times"},
		"Another":  {sent: sent("m1 Shutdown", "m2 Shutdown"), want: "unexpected call"},
		"Rebooted": {sent: sent("m1 Shutdown", "m1 Reboot"), want: "Reboot was sent to m1"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) { says(t, onceDown(tc.sent, "m1", probe.CallShutdown), tc.want) })
	}
}

func TestRestoreCalls(t *testing.T) {
	cases := map[string]struct {
		sent []lab.RPC
		want string
	}{
		"Once":       {sent: sent("m1 Reset", "m1 EtcdRecover", "m1 Bootstrap")},
		"SentAgain":  {sent: sent("m1 Reset", "m1 EtcdRecover", "m1 EtcdRecover", "m1 Bootstrap")},
		"WipedAgain": {sent: sent("m1 Reset", "m1 EtcdRecover", "m1 Bootstrap", "m1 Reset"), want: "wiped 2 times"},
		"BeganAgain": {sent: sent("m1 Reset", "m1 EtcdRecover", "m1 Bootstrap", "m1 Bootstrap"), want: "bootstrapped 2 times"},
		"Empty":      {sent: sent("m1 Reset", "m1 Bootstrap"), want: "sent a snapshot 0 times"},
		"Elsewhere":  {sent: sent("m1 Reset", "m1 EtcdRecover", "m2 Bootstrap"), want: "unexpected call"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) { says(t, restorations(tc.sent, "m1"), tc.want) })
	}
}

func TestSnapshotIsComplete(t *testing.T) {
	sum := sha256.Sum256([]byte("data"))
	whole := append([]byte("data"), sum[:]...)
	cases := map[string]struct {
		objects map[string][]byte
		want    string
	}{
		"One":     {objects: map[string][]byte{"1-operation-7.db": whole, "1-operation-7.json": nil, "1-operation-6.db": nil}},
		"None":    {objects: map[string][]byte{"1-operation-17.db": whole}, want: "has 0 snapshots"},
		"Two":     {objects: map[string][]byte{"1-operation-7.db": whole, "2-operation-7.db": whole}, want: "has 2 snapshots"},
		"CutOff":  {objects: map[string][]byte{"1-operation-7.db": whole[:len(whole)-1]}, want: "is incomplete"},
		"NoBytes": {objects: map[string][]byte{"1-operation-7.db": nil}, want: "has 0 bytes"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) { says(t, wholeSnapshot(tc.objects, "operation-7"), tc.want) })
	}
}

// says fails the test unless an error says this, or there is none if it is empty.
func says(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("it says %v, want %q", err, want)
	}
}
