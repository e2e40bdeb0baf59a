package truth

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

func TestChecker(t *testing.T) {
	running := lab.Machine{PoweredOn: true, Stage: "running"}
	for name, tc := range map[string]struct {
		state   v1alpha1.State
		message string
		machine lab.Machine
		want    string
	}{
		"Healthy":         {v1alpha1.StateHealthy, "", running, "<nil>"},
		"HealthyButOff":   {v1alpha1.StateHealthy, "", lab.Machine{}, "Healthy with unfinished work"},
		"HealthyButOld":   {v1alpha1.StateHealthy, "", lab.Machine{PoweredOn: true, Stage: "running", TalosVersion: "v1"}, "unfinished work"},
		"PowerLoss":       {v1alpha1.StateDegraded, "", lab.Machine{}, "<nil>"},
		"DegradedReboot":  {v1alpha1.StateDegraded, "", lab.Machine{PoweredOn: true, Stage: "booting"}, "Degraded without a fault"},
		"Deadlock":        {v1alpha1.StateChanging, "", running, "Changing without progress"},
		"BlockedWithStep": {v1alpha1.StateBlocked, "It is paused. Remove the annotation", running, "<nil>"},
		"DeadEnd":         {v1alpha1.StateBlocked, "It is paused", running, "Blocked without a next step"},
	} {
		s := sample{at: time.Now(), clusters: make([]v1alpha1.TalosCluster, 1), machines: make([]v1alpha1.TalosMachine, 1)}
		s.clusters[0].Status.Summary = v1alpha1.Summary{State: tc.state, Problems: []v1alpha1.Problem{{State: tc.state, Message: tc.message}}}
		s.machines[0].Spec.ForProvider.Approved, s.fleet = true, []lab.Machine{tc.machine}
		k := checker{}
		for elapsed := time.Duration(0); elapsed < 2*maxStandstill; elapsed, s.at = elapsed+time.Second, s.at.Add(time.Second) {
			if k.see(s); elapsed <= grace && len(k.found) > 0 {
				t.Fatalf("%s: reported within the grace period: %v", name, k.found)
			}
		}
		if got := fmt.Sprint(errors.Join(k.found...)); !strings.Contains(got, tc.want) || len(k.found) > 1 {
			t.Errorf("%s: got %q, want %q once", name, got, tc.want)
		}
	}
}
