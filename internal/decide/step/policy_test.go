package step_test

import (
	"fmt"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

func TestEnforcePolicy(t *testing.T) {
	const cluster = "prod %s\ncp-1 voter leader %s\ncp-2 voter %s\ncp-3 voter %s"
	for name, tc := range map[string]struct {
		cluster, target, peer1, peer2 string
		step                          step.Step
		access                        facts.Access
		want                          fixture.Result
	}{
		"Managed":               {step: step.Reboot, want: "act Reboot id-cp-1"},
		"Outdated":              {cluster: "outdated=7", step: step.Reset, want: "wait RolloutStopped"},
		"RotationNeedsNoAccess": {target: "paused", step: step.Rotate, want: "act Rotate id-cp-1"},
		"Paused":                {target: "paused", step: step.Reboot, want: "refuse MachineReadOnly"},
		"ObserveOnly":           {target: "observed", step: step.Cordon, want: "refuse MachineReadOnly"},
		"OwnCordonIsUndone":     {target: "paused", step: step.Uncordon, want: "act Uncordon id-cp-1"},
		"RebootWithoutDelete":   {target: "undeletable", step: step.Reboot, want: "act Reboot id-cp-1"},
		"RemovalWithoutDelete":  {target: "undeletable", step: step.Reset, access: facts.Delete, want: "refuse MachineReadOnly"},
		"OnePeerIsManaged":      {peer1: "paused", step: step.RemoveMember, want: "act RemoveMember id-cp-1"},
		"AllPeersAreReadOnly":   {peer1: "paused", peer2: "observed", step: step.RemoveMember, want: "refuse MachineReadOnly"},
		"LeavingNeedsNoPeer":    {peer1: "paused", peer2: "observed", step: step.LeaveEtcd, want: "act LeaveEtcd id-cp-1"},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := fixture.Parse(fmt.Sprintf(cluster, tc.cluster, tc.target, tc.peer1, tc.peer2))
			if err != nil {
				t.Fatal(err)
			}
			d := step.EnforcePolicy(f, step.NewTarget(f, f.Machines[0]).Act(tc.step, "step"), tc.access)
			if got := fixture.Decided(d); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
