package survey

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestRolloutPolicy(t *testing.T) {
	workers := []facts.Machine{
		{Role: facts.ControlPlane, Approved: true},
		{Role: facts.Worker},
		{Role: facts.Worker, Approved: true, Removed: true},
	}
	for range 25 {
		workers = append(workers, facts.Machine{Role: facts.Worker, Approved: true})
	}
	at := func(text string) *intstr.IntOrString { v := intstr.Parse(text); return &v }
	now := time.Date(2026, 3, 6, 12, 0, 0, 0, time.UTC)
	cases := map[string]struct {
		declared v1alpha1.Rollout
		rotation string
		want     facts.RolloutPolicy
	}{
		"Default":        {want: facts.RolloutPolicy{MaxConcurrent: 1}},
		"Number":         {declared: v1alpha1.Rollout{MaxUnavailable: at("3")}, want: facts.RolloutPolicy{MaxConcurrent: 3}},
		"Percentage":     {declared: v1alpha1.Rollout{MaxUnavailable: at("10%")}, want: facts.RolloutPolicy{MaxConcurrent: 2}},
		"LessThanOne":    {declared: v1alpha1.Rollout{MaxUnavailable: at("1%")}, want: facts.RolloutPolicy{MaxConcurrent: 1}},
		"Unreadable":     {declared: v1alpha1.Rollout{MaxUnavailable: at("many")}, want: facts.RolloutPolicy{MaxConcurrent: 1}},
		"KubernetesDrop": {rotation: "Kubernetes/Drop", want: facts.RolloutPolicy{MaxConcurrent: 1, WorkersFirst: true}},
		"KubernetesSwap": {rotation: "Kubernetes/Swap", want: facts.RolloutPolicy{MaxConcurrent: 1}},
		"TalosDrop":      {rotation: "Talos/Drop", want: facts.RolloutPolicy{MaxConcurrent: 1}},
		"Paused": {
			declared: v1alpha1.Rollout{
				Paused:         "fair",
				AcceptDowntime: true,
			},
			want: facts.RolloutPolicy{Paused: "fair", AcceptDowntime: true, MaxConcurrent: 1},
		},
		"Closed": {
			declared: v1alpha1.Rollout{Windows: []v1alpha1.RolloutWindow{{Start: "0 22 * * 5", Duration: "1h"}}},
			want:     facts.RolloutPolicy{MaxConcurrent: 1, WindowClosed: "The next window opens at 2026-03-06T22:00:00Z"},
		},
		"NoWindow": {
			declared: v1alpha1.Rollout{Windows: []v1alpha1.RolloutWindow{{Start: "0 0 30 2 *", Duration: "1h"}}},
			want: facts.RolloutPolicy{
				MaxConcurrent: 1,
				WindowClosed:  `The rollout windows are invalid: cannot use rollout.windows[0] "0 0 30 2 *": the schedule never matches any time`,
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			c := &v1alpha1.TalosCluster{}
			c.Spec.ForProvider.Rollout = tc.declared
			c.SetAnnotations(map[string]string{v1alpha1.AnnotationRotation: tc.rotation})
			if diff := cmp.Diff(tc.want, rolloutPolicyOf(c, workers, now)); diff != "" {
				t.Errorf("paceOf(...): -want, +got:\n%s", diff)
			}
		})
	}
}

// TestFailedChange: what a machine did not work with counts until a person wants it to be tried again.
func TestFailedChange(t *testing.T) {
	m := &v1alpha1.TalosMachine{}
	if err := m.SetChangeRecord(v1alpha1.ChangeRecord{Change: "c1", Talos: "Talos v1.14.1", Outcome: v1alpha1.ChangeReverted}); err != nil {
		t.Fatal(err)
	}
	if c, err := configOf(
		m,
	); err != nil || c.Failed != "c1" || c.Description != "Talos v1.14.1" || c.Unverified || c.Kept != "" ||
		!c.Upgraded {
		t.Errorf("configOf(...) = %+v, %v", c, err)
	}
	m.Annotations[v1alpha1.AnnotationRetry] = "today"
	if c, err := configOf(m); err != nil || c.Failed != "" {
		t.Errorf("tried again: configOf(...) = %+v, %v", c, err)
	}
}

// TestUnknownConfigIsPendingInRotation checks that a machine whose configuration cannot be compared does not count as updated.
func TestUnknownConfigIsPendingInRotation(t *testing.T) {
	m := &v1alpha1.TalosMachine{}
	m.Status.AtProvider.Config = v1alpha1.MachineConfigObservation{State: v1alpha1.ConfigUnknown, Rotation: "Kubernetes/Drop"}
	if c, err := configOf(m); err != nil || !c.Pending {
		t.Errorf("configOf(...) = %+v, %v, want Pending", c, err)
	}
}
