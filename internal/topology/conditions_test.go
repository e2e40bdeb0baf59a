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
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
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
			c:       Cluster{Synced: planner.Condition{Status: "False", Message: "connect failed: no ProviderConfig"}},
			status:  fnv1.Status_STATUS_CONDITION_FALSE,
			message: "The TalosCluster cannot be reconciled: connect failed: no ProviderConfig",
		},
		"NotReady": {
			reason: "What it says of itself comes before what went wrong in one pass.",
			c: Cluster{
				Cluster: planner.Cluster{Ready: planner.Condition{Status: "False", Reason: "Booting", Message: "cp-1 boots"}},
				Synced:  planner.Condition{Status: "False", Message: "boom"},
			},
			status:  fnv1.Status_STATUS_CONDITION_FALSE,
			message: "cp-1 boots",
		},
		"Ready": {
			reason: "It is ready.",
			c:      Cluster{Cluster: planner.Cluster{Ready: planner.Condition{Status: "True", Reason: "Available"}}},
			status: fnv1.Status_STATUS_CONDITION_TRUE,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got := clusterReady(&Input{Cluster: tc.c}, Plan{})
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

func (o observedRollout) input(t *testing.T) *Input {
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
	return f
}

// TestUpToDateReason checks the reasons that Argo CD and Flux read. A result for the previous spec must not count for the current spec.
func TestUpToDateReason(t *testing.T) {
	const yes, no = corev1.ConditionTrue, corev1.ConditionFalse
	done, rolling := observedRollout{yes, 2, 2, 1}, observedRollout{yes, 2, 2, 0}
	inSync, reverted := planner.Condition{Status: "True", Reason: reasons.InSync}, planner.Condition{Status: "False", Reason: reasons.Reverted}
	cases := map[string]struct {
		rollout observedRollout
		machine planner.Condition
		want    string
	}{
		"Done":                  {done, inSync, "AllUpToDate"},
		"SpecNotComposedYet":    {observedRollout{yes, 1, 2, 1}, inSync, "Behind"},
		"SpecCannotBeApplied":   {observedRollout{no, 2, 2, 1}, inSync, "Behind"},
		"ClusterNotObservedYet": {observedRollout{yes, 2, 1, 1}, inSync, "Behind"},
		"MachineNotComparedYet": {rolling, inSync, "Behind"},
		"Waiting":               {rolling, planner.Condition{Status: "False", Reason: reasons.WaitingForTurn}, "Behind"},
		"Reverted":              {rolling, reverted, "UpdateFailed"},
		"RolledBack":            {rolling, planner.Condition{Status: "False", Reason: reasons.RolledBack}, "UpdateFailed"},
		"RolloutStopped":        {rolling, planner.Condition{Status: "False", Reason: "RolloutStopped"}, "UpdateFailed"},
		"ConfigRejected":        {rolling, planner.Condition{Status: "False", Reason: reasons.ConfigRejected}, "UpdateFailed"},
		"KeyNotEnrolled":        {rolling, planner.Condition{Status: "False", Reason: reasons.KeyNotEnrolled}, "UpdateFailed"},
		"LastKeyFailed":         {rolling, planner.Condition{Status: "False", Reason: reasons.LastKeyFailed}, "UpdateFailed"},
		"DiskLost":              {rolling, planner.Condition{Status: "False", Reason: reasons.DiskLost}, "UpdateFailed"},
		"FixNotComposedYet":     {observedRollout{yes, 1, 2, 0}, reverted, "Behind"},
		"FixNotObservedYet":     {observedRollout{yes, 2, 1, 0}, reverted, "Behind"},
		"MachineSpecFixed":      {rolling, planner.Condition{Status: "False", Reason: reasons.Reverted, Stale: true}, "Behind"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			existing := &Machine{Object: &v1alpha1.TalosMachine{}, Configured: tc.machine}
			plan := Plan{
				Planned: []Planned{{Approved: true, Existing: existing}},
			}
			if diff := cmp.Diff(tc.want, upToDate(tc.rollout.input(t), plan).GetReason()); diff != "" {
				t.Errorf("reason: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestPlannerReasonsAreThoseOfTheAPI(t *testing.T) {
	for own, api := range map[string]string{
		planner.ReasonAllowing:          topology.ReasonAllowing,
		planner.ReasonAwaitingAdditions: topology.ReasonAwaitingAdditions,
		planner.ReasonAwaitingCluster:   topology.ReasonAwaitingCluster,
		planner.ReasonAwaitingRemoval:   topology.ReasonAwaitingRemoval,
		planner.ReasonAwaitingVerdict:   topology.ReasonAwaitingVerdict,
		planner.ReasonBelowCount:        topology.ReasonBelowCount,
		planner.ReasonInvalid:           topology.ReasonInvalid,
		planner.ReasonLimitReached:      topology.ReasonLimitReached,
		planner.ReasonNothingToRemove:   topology.ReasonNothingToRemove,
		planner.ReasonRefused:           topology.ReasonRefused,
		planner.ReasonRemoving:          topology.ReasonRemoving,
		planner.ReasonRepairStopped:     topology.ReasonRepairStopped,
		planner.ReasonTemplateInvalid:   topology.ReasonTemplateInvalid,
	} {
		if own != api {
			t.Errorf("the planner reports %q instead of %q", own, api)
		}
	}
}

func TestIsStuckIgnoresTheMessage(t *testing.T) {
	booting := planner.Condition{Status: "False", Reason: "Booting", Message: "One sentence. Another sentence"}
	for _, blocked := range []bool{false, true} {
		if got := (Planned{Existing: &Machine{Ready: booting, EtcdBlocked: blocked}}).isStuck(); got != blocked {
			t.Errorf("isStuck() = %t for a booting machine with EtcdBlocked %t", got, blocked)
		}
	}
}
