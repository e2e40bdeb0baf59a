package topology

import (
	"fmt"
	"testing"
	"time"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/types/known/structpb"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
)

func TestClusterReadyReportsCause(t *testing.T) {
	cases := map[string]struct {
		reason  string
		c       Cluster
		status  fnv1.Status
		message string
	}{
		"NotLookedAt": {
			reason:  "Nobody has looked at it yet.",
			status:  fnv1.Status_STATUS_CONDITION_UNKNOWN,
			message: "The TalosCluster has no status yet",
		},
		"CannotBegin": {
			reason:  "Without a ProviderConfig no pass comes as far as Ready; whoever wrote the claim sees only the claim.",
			c:       Cluster{Synced: Condition{Status: corev1.ConditionFalse, Message: "connect failed: no ProviderConfig"}},
			status:  fnv1.Status_STATUS_CONDITION_FALSE,
			message: "The TalosCluster cannot be reconciled: connect failed: no ProviderConfig",
		},
		"NotReady": {
			reason: "What it says of itself comes before what went wrong in one pass.",
			c: Cluster{
				Ready:  Condition{Status: corev1.ConditionFalse, Reason: "Booting", Message: "cp-1 boots"},
				Synced: Condition{Status: corev1.ConditionFalse, Message: "boom"},
			},
			status:  fnv1.Status_STATUS_CONDITION_FALSE,
			message: "cp-1 boots",
		},
		"Ready": {
			reason: "It is ready.",
			c:      Cluster{Ready: Condition{Status: corev1.ConditionTrue, Reason: "Available"}},
			status: fnv1.Status_STATUS_CONDITION_TRUE,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got := clusterReady(Facts{Complete: true, Cluster: tc.c})
			if got.GetStatus() != tc.status || got.GetMessage() != tc.message {
				t.Errorf("\n%s\nclusterReady(...) = %s %q, want %s %q", tc.reason, got.GetStatus(), got.GetMessage(), tc.status, tc.message)
			}
		})
	}
}

// observedRollout is the part of a request that shows how far a spec has been rolled out. The topology and its TalosCluster are both
// at generation 2.
type observedRollout struct {
	synced                            corev1.ConditionStatus
	topologyObserved, clusterObserved int
	updated                           int // of one machine
}

func (o observedRollout) facts(t *testing.T) Facts {
	t.Helper()
	resource := func(format string, args ...any) *fnv1.Resource {
		s := &structpb.Struct{}
		if err := s.UnmarshalJSON(fmt.Appendf(nil, format, args...)); err != nil {
			t.Fatal(err)
		}
		return &fnv1.Resource{Resource: s}
	}
	f, err := Parse(&fnv1.RunFunctionRequest{Observed: &fnv1.State{
		Composite: resource(`{"metadata": {"name": "prod", "namespace": "metal", "generation": 2},
			"status": {"conditions": [{"type": "Synced", "status": %q, "observedGeneration": %d}]}}`, o.synced, o.topologyObserved),
		Resources: map[string]*fnv1.Resource{nameCluster: resource(`{"apiVersion": "ichor.maesh.dev/v1alpha1", "kind": "TalosCluster",
			"metadata": {"generation": 2}, "status": {"atProvider": {"rollout": {"machines": 1, "updated": %d}},
			"conditions": [{"type": "Ready", "status": "True", "observedGeneration": %d}]}}`, o.updated, o.clusterObserved)},
	}}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	f.SpecErr = nil // The request has no spec.
	return f
}

// TestUpToDateReason checks the reasons that Argo CD and Flux read. A result for the previous spec must not count for the current spec.
func TestUpToDateReason(t *testing.T) {
	const yes, no = corev1.ConditionTrue, corev1.ConditionFalse
	done, rolling := observedRollout{yes, 2, 2, 1}, observedRollout{yes, 2, 2, 0}
	inSync, reverted := Condition{Status: yes, Reason: reasons.InSync}, Condition{Status: no, Reason: reasons.Reverted}
	cases := map[string]struct {
		rollout observedRollout
		machine Condition
		want    string
	}{
		"Done":                  {done, inSync, "AllUpToDate"},
		"SpecNotComposedYet":    {observedRollout{yes, 1, 2, 1}, inSync, "Behind"},
		"SpecCannotBeApplied":   {observedRollout{no, 2, 2, 1}, inSync, "Behind"},
		"ClusterNotObservedYet": {observedRollout{yes, 2, 1, 1}, inSync, "Behind"},
		"MachineNotComparedYet": {rolling, inSync, "Behind"},
		"Waiting":               {rolling, Condition{Status: no, Reason: reasons.WaitingForTurn}, "Behind"},
		"Reverted":              {rolling, reverted, "UpdateFailed"},
		"RolledBack":            {rolling, Condition{Status: no, Reason: reasons.RolledBack}, "UpdateFailed"},
		"RolloutStopped":        {rolling, Condition{Status: no, Reason: "RolloutStopped"}, "UpdateFailed"},
		"ConfigRejected":        {rolling, Condition{Status: no, Reason: reasons.ConfigRejected}, "UpdateFailed"},
		"DiskLost":              {rolling, Condition{Status: no, Reason: reasons.DiskLost}, "UpdateFailed"},
		"FixNotComposedYet":     {observedRollout{yes, 1, 2, 0}, reverted, "Behind"},
		"FixNotObservedYet":     {observedRollout{yes, 2, 1, 0}, reverted, "Behind"},
		"MachineSpecFixed":      {rolling, Condition{Status: no, Reason: reasons.Reverted, Stale: true}, "Behind"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			plan := Plan{Machines: []Planned{{Name: "cp-1", Observed: &Machine{Approved: true, Configured: tc.machine}}}}
			if diff := cmp.Diff(tc.want, upToDate(tc.rollout.facts(t), plan).GetReason()); diff != "" {
				t.Errorf("reason: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestIsStuckIgnoresTheMessage(t *testing.T) {
	booting := Condition{Status: corev1.ConditionFalse, Reason: "Booting", Message: "One sentence. Another sentence"}
	for _, blocked := range []bool{false, true} {
		if got := (Planned{Observed: &Machine{Ready: booting, EtcdBlocked: blocked}}).isStuck(); got != blocked {
			t.Errorf("isStuck() = %t for a booting machine with EtcdBlocked %t", got, blocked)
		}
	}
}
