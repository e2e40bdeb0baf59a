package e2etalos

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// badRoutePatch routes the traffic for the provider's address to a gateway that does not exist.
var badRoutePatch = `apiVersion: v1alpha1
kind: DHCPv4Config
name: ` + guest.Link + `
---
apiVersion: v1alpha1
kind: LinkConfig
name: ` + guest.Link + `
routes:
  - destination: ` + guest.Host.String() + `/32
    gateway: 10.5.0.99
`

// networkCut verifies that a change that makes a machine unreachable is reverted and stops the rollout.
var networkCut = scenario{name: "network-cut", checks: func(s *suite) []probe.Check {
	var controlPlane, worker revision
	return []probe.Check{
		{
			Name: "a patch with a wrong route makes the control plane node unreachable",
			Run: steps(
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read)),
				s.setPatch("bad-route", v1alpha1.PatchScopeAll, badRoutePatch),
				s.eventually(bootLimit, unreachable(s.controlPlane())),
			),
		},
		{
			Name: "the machine reverts the patch without a reboot, and the provider reports the revert",
			Run: s.eventually(bootLimit, s.on(s.controlPlane(), lacksDocument("LinkConfig"), controlPlane.isSameBoot),
				s.reportsRevert(controlPlaneName)),
		},
		{
			Name: "the provider does not retry the patch, and the worker never receives it",
			Run: steps(
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read)),
				func(ctx context.Context) error { return s.pause(ctx, providerPoll+providerPoll/2) },
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.isCurrent), s.on(s.worker(), worker.isCurrent)),
			),
		},
		{Name: "the cluster is healthy after the patch is removed", Run: steps(s.setPatch("bad-route", "", ""), s.healthy())},
	}
}}

// unreachable is met when the Talos API port of a machine does not accept a connection.
func unreachable(m *guest.Machine) condition {
	return func(ctx context.Context) error {
		address := net.JoinHostPort(m.Address.String(), strconv.Itoa(constants.ApidPort))
		if conn, err := (&net.Dialer{Timeout: 15 * time.Second}).DialContext(ctx, "tcp", address); err == nil {
			return errors.Join(errors.New(m.Name+" is reachable"), conn.Close())
		}
		return ctx.Err()
	}
}

// lacksDocument checks that the active configuration has no document of a kind.
func lacksDocument(kind string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		active, err := safe.StateGetByID[*config.MachineConfig](ctx, c.COSI, config.ActiveID)
		if err != nil {
			return err
		}
		for _, document := range active.Provider().Documents() {
			if document.Kind() == kind {
				return errors.New("the active configuration has a " + kind)
			}
		}
		return nil
	}
}

func (s *suite) reportsRevert(name string) condition {
	return func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := s.kube.Get(ctx, s.objectKey(name), m); err != nil {
			return err
		}
		return expect("the configuration state of "+name, m.Status.AtProvider.Config.State, v1alpha1.ConfigReverted)
	}
}
