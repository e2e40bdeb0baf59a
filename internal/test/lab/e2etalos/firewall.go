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

// lockoutPatch blocks all ingress traffic that no rule allows. Only the machines may use the Talos API.
const lockoutPatch = `apiVersion: v1alpha1
kind: NetworkDefaultActionConfig
ingress: block
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: talos-api
portSelector: {ports: [50000], protocol: tcp}
ingress: [{subnet: 10.5.0.8/29}]
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: other-ports
portSelector: {ports: [1-49999, 50001-65535], protocol: tcp}
ingress: [{subnet: 10.5.0.0/24}]
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: vxlan
portSelector: {ports: [4789], protocol: udp}
ingress: [{subnet: 10.5.0.0/24}]
`

// firewallChecks verify that a firewall that omits the provider's address is never confirmed, although it keeps established connections.
// They outlast a try, so the unchanged revision of the worker also shows that Talos does not revert the preceding change.
func (s *suite) firewallChecks(worker *revision) []probe.Check {
	locked := s.controlPlane()
	var controlPlane revision
	record := s.eventually(queryTimeout, s.on(locked, controlPlane.read))
	lockOut := func(ctx context.Context) error {
		return s.on(locked, controlPlane.isSameBoot, func(ctx context.Context, established *talosclient.Client) error {
			stillResponds := func(ctx context.Context) error {
				return errors.Join(controlPlane.isSameBoot(ctx, established), unreachable(locked)(ctx))
			}
			return steps(s.setPatch("firewall", v1alpha1.PatchScopeAll, lockoutPatch),
				s.eventually(bootLimit, unreachable(locked)), s.eventually(queryTimeout, stillResponds))(ctx)
		})(ctx)
	}
	return []probe.Check{
		{
			Name: "a firewall that omits the provider's address blocks new connections to one machine, and keeps established ones",
			Run:  steps(record, lockOut),
		},
		{
			Name: "that machine reverts the patch without a reboot, and the provider reports the revert",
			Run: s.eventually(bootLimit, s.on(locked, hasDocument("NetworkRuleConfig", false), controlPlane.isSameBoot),
				s.reportsRevert(controlPlaneName)),
		},
		{
			Name: "the provider does not retry the patch, and the worker never receives it",
			Run: steps(
				record, func(ctx context.Context) error { return s.pause(ctx, providerPoll+providerPoll/2) },
				s.eventually(queryTimeout, s.on(locked, controlPlane.isCurrent), s.on(s.worker(), worker.isCurrent)),
			),
		},
		{Name: "the cluster is healthy after the patch is removed", Run: steps(s.setPatch("firewall", "", ""), s.healthy())},
	}
}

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

// hasDocument checks whether the active configuration has a document of a kind.
func hasDocument(kind string, want bool) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		active, err := safe.StateGetByID[*config.MachineConfig](ctx, c.COSI, config.ActiveID)
		if err != nil {
			return err
		}
		found := false
		for _, document := range active.Provider().Documents() {
			found = found || document.Kind() == kind
		}
		return expect("the presence of a "+kind, found, want)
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
