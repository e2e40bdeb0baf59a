package e2etalos

import (
	"context"
	"errors"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// talosUpgrade verifies a Talos upgrade and a rollback.
var talosUpgrade = scenario{name: "talos-upgrade", checks: func(s *suite) []probe.Check {
	current, next := s.artifacts.Talos, s.artifacts.NextTalos
	return []probe.Check{
		{
			Says: "both machines run Talos " + next + " after the upgrade",
			Hold: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Talos = next }),
				s.eventually(rolloutLimit, s.on(s.controlPlane(), runsTalos(next)), s.on(s.worker(), runsTalos(next))),
				s.healthy(),
			),
		},
		{
			Says: "both machines run Talos " + current + " after a Rollback operation",
			Hold: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "rollback" }),
				s.operation(v1alpha1.TalosOperationSpec{
					Kind: v1alpha1.OperationRollback, Targets: v1alpha1.OperationTargets{Machines: []string{controlPlaneName, workerName}},
				}),
				s.eventually(queryTimeout, s.onAll(runsTalos(current))),
			),
		},
		{
			Says: "the cluster is healthy after the spec returns to the earlier version",
			Hold: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Talos, p.Rollout.Paused = current, "" }),
				s.healthy(),
				s.eventually(queryTimeout, s.onAll(runsTalos(current))),
			),
		},
	}
}}

func runsTalos(want string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		reply, err := c.Version(ctx)
		if err != nil {
			return err
		}
		if len(reply.GetMessages()) == 0 {
			return errors.New("the machine reports no version")
		}
		return expect("the Talos version", reply.GetMessages()[0].GetVersion().GetTag(), want)
	}
}
