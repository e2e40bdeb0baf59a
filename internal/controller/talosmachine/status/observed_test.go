package status

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestPreviousTalosVersion: what a machine goes back to is what it ran itself, and installed.
func TestPreviousTalosVersion(t *testing.T) {
	for name, tc := range map[string]struct {
		uuid, stage string
		mode        facts.Mode
		install     *v1alpha1.MachineInstallObservation
		want        string
	}{
		"Upgraded":       {uuid: "a", stage: "running", mode: facts.Configured, want: "v1.13.9"},
		"AnotherMachine": {uuid: "b", stage: "running", mode: facts.Configured, want: "v1.12.11"},
		"JustInstalled":  {uuid: "a", stage: "installing", mode: facts.Configured, want: "v1.12.11"},
		"WasUnreachableDuringInstall": {
			uuid: "a", stage: v1alpha1.StageUnknown, mode: facts.Configured, want: "v1.12.11",
			install: &v1alpha1.MachineInstallObservation{Phase: string(facts.Rebooting)},
		},
		"Blank": {uuid: "a", stage: "running", mode: facts.Maintenance},
	} {
		t.Run(name, func(t *testing.T) {
			mg := &v1alpha1.TalosMachine{}
			at := &mg.Status.AtProvider
			at.UUID, at.Stage, at.TalosVersion, at.EarlierTalosVersion, at.Install = "a", tc.stage, "v1.13.9", "v1.12.11", tc.install
			setEarlierVersion(mg, facts.Live{Mode: tc.mode, UUID: tc.uuid, TalosVersion: facts.Of("v1.14.1")})
			if at.EarlierTalosVersion != tc.want {
				t.Errorf("got %q, want %q", at.EarlierTalosVersion, tc.want)
			}
		})
	}
}

func TestUnreachableTimeSurvivesAnotherError(t *testing.T) {
	mg, start := &v1alpha1.TalosMachine{}, time.Unix(1000, 0)
	for i, cause := range []string{"connection refused", "no route to host"} {
		before := slices.Clone(mg.Status.Conditions)
		SetCondition(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.Unreachable, cause)
		SetTransitionTimes(mg, before, start.Add(time.Duration(i)*time.Minute))
	}
	if got := mg.GetCondition(v1alpha1.TypeReachable).LastTransitionTime; !got.Time.Equal(start) {
		t.Errorf("the machine is unreachable since %s, want %s", got, start)
	}
}
