package e2etalos

import (
	"context"
	"errors"
	"slices"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// talosUpgrade verifies an upgrade from the previous minor Talos version, a power cut, the conversion of the configuration form
// and a rollback, on one control plane node.
var talosUpgrade = scenario{
	name: "talos-upgrade", profile: previousMinor, guests: []guest.Spec{{PreviousMinor: true}},
	checks: func(s *suite) []probe.Check {
		return slices.Concat(s.installationChecks(), s.talosUpgradeChecks(), s.conversionChecks(), s.rollbackChecks())
	},
}

func (s *suite) talosUpgradeChecks() []probe.Check {
	next := s.artifacts.Talos
	return []probe.Check{
		{
			Name: "the machine runs Talos " + next + " after the upgrade",
			Run: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Talos = next }),
				s.eventually(rolloutLimit, s.on(s.controlPlane(), runsTalos(next))),
				s.healthy(),
			),
		},
		{
			Name: "it boots Talos " + next + " after a power cut, while the provider is stopped",
			Run:  steps(s.afterPowerCut(s.onAll(runsTalos(next))), s.healthy()),
		},
	}
}

func (s *suite) rollbackChecks() []probe.Check {
	current := s.artifacts.PreviousTalos
	return []probe.Check{
		{
			Name: "the machine runs Talos " + current + " after an etcd downgrade and a Rollback operation",
			Run: steps(
				s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Rollout.Paused = "rollback" }),
				s.eventually(bootLimit, s.on(s.controlPlane(), hasEtcdStorage("3.7")), s.on(s.controlPlane(), downgradeEtcd)),
				s.operation(v1alpha1.TalosOperationSpec{
					Kind: v1alpha1.OperationRollback, Targets: v1alpha1.OperationTargets{Machines: s.machineNames()},
				}),
				s.eventually(queryTimeout, s.onAll(runsTalos(current))),
			),
		},
		{
			Name: "the cluster is healthy after the spec returns to the earlier version",
			Run: steps(
				// The webhook rejects the earlier version until the cluster status shows the rollback.
				s.eventually(bootLimit, s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Talos, p.Rollout.Paused = current, "" })),
				s.healthy(),
				s.eventually(queryTimeout, s.onAll(runsTalos(current))),
			),
		},
	}
}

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

func hasEtcdStorage(want string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		reply, err := c.EtcdStatus(ctx)
		if err != nil {
			return err
		}
		if len(reply.GetMessages()) == 0 {
			return errors.New("the machine reports no etcd status")
		}
		return expect("the etcd storage version", reply.GetMessages()[0].GetMemberStatus().GetStorageVersion(), want+".0")
	}
}

// downgradeEtcd makes the etcd storage readable for Talos 1.13. The provider refuses to roll back a control plane node without this.
func downgradeEtcd(ctx context.Context, c *talosclient.Client) error {
	const version = "3.6"
	if hasEtcdStorage(version)(ctx, c) == nil {
		return nil
	}
	_, err := c.EtcdDowngradeEnable(ctx, &machineapi.EtcdDowngradeEnableRequest{Version: version})
	return err
}
