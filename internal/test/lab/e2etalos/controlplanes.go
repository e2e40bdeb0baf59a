package e2etalos

import (
	"context"
	"errors"
	"slices"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rollingReboot verifies that three control plane nodes reboot one after another.
var rollingReboot = withThreeControlPlanes("rolling-reboot", func(s *suite) []probe.Check {
	patch, hasEffect := newRebootPatch()
	var polls, quorum outageMeter
	rollOut := s.yielding(s.holdsLock, s.eventually(controlPlanes*bootLimit+rolloutLimit, s.settled))
	return []probe.Check{
		{
			Name: "a patch that needs a reboot takes effect on all machines",
			Run: steps(s.pollEndpoint(&polls), s.pollQuorum(&quorum), s.setPatch("file", v1alpha1.PatchScopeAll, patch),
				s.throttled(steps(rollOut, s.eventually(bootLimit, s.onAll(hasEffect)), s.healthyControlPlanes()))),
		},
		{Name: "etcd has kept quorum throughout", Run: quorum.stop(s.out, quorumLimit)},
		{Name: "the virtual IP has moved without waiting for a lease", Run: polls.stop(s.out, quorumLimit)},
	}
})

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
`

// firewall verifies that a firewall that omits the provider's address is never confirmed, although it keeps established connections.
var firewall = withThreeControlPlanes("firewall", func(s *suite) []probe.Check {
	var polls outageMeter
	var locked *guest.Machine
	before := map[*guest.Machine]*revision{}
	var read []condition
	for _, g := range s.guests {
		before[g] = &revision{}
		read = append(read, s.on(g, before[g].read))
	}
	findLocked := func(ctx context.Context) error {
		i := slices.IndexFunc(s.guests, func(g *guest.Machine) bool { return unreachable(g)(ctx) == nil })
		if i < 0 {
			return errors.New("all machines accept connections")
		}
		locked = s.guests[i]
		return nil
	}
	lockOut := func(ctx context.Context) error {
		return s.withConnections(ctx, func(established map[*guest.Machine]*talosclient.Client) error {
			stillResponds := func(ctx context.Context) error {
				return errors.Join(before[locked].isSameBoot(ctx, established[locked]), unreachable(locked)(ctx))
			}
			return steps(s.setPatch("firewall", v1alpha1.PatchScopeAll, lockoutPatch),
				s.eventually(bootLimit, findLocked), s.eventually(queryTimeout, stillResponds))(ctx)
		})
	}
	hasReverted := func(ctx context.Context) error {
		return errors.Join(
			s.on(locked, lacksDocument("NetworkRuleConfig"), before[locked].isSameBoot)(ctx), s.reportsRevert(memberName(locked))(ctx))
	}
	noneChanged := func(ctx context.Context) error {
		return forEach(s.guests, func(g *guest.Machine) error { return s.on(g, before[g].isCurrent)(ctx) })
	}
	return []probe.Check{
		{
			Name: "a firewall that omits the provider's address blocks new connections to one machine, and keeps established ones",
			Run:  steps(s.eventually(queryTimeout, read...), s.pollEndpoint(&polls), lockOut),
		},
		{Name: "that machine reverts the patch without a reboot, and the provider reports the revert", Run: s.eventually(bootLimit, hasReverted)},
		{
			Name: "the provider does not retry the patch, and no other machine has received it",
			Run: steps(
				s.eventually(queryTimeout, func(ctx context.Context) error { return s.on(locked, before[locked].read)(ctx) }),
				func(ctx context.Context) error { return s.pause(ctx, providerPoll+30*time.Second) },
				s.eventually(queryTimeout, noneChanged),
			),
		},
		{Name: "the cluster is healthy after the patch is removed", Run: steps(s.setPatch("firewall", "", ""), s.healthyControlPlanes())},
		{Name: "the Kubernetes API has stayed available", Run: polls.stop(s.out, quorumLimit)},
	}
})

// withConnections calls use with an established connection to each machine.
func (s *suite) withConnections(ctx context.Context, use func(map[*guest.Machine]*talosclient.Client) error) error {
	credentials, err := s.talosContext(ctx)
	if err != nil {
		return err
	}
	clients := map[*guest.Machine]*talosclient.Client{}
	for _, g := range s.guests {
		c, err := talosclient.New(ctx, talosclient.WithConfigContext(credentials), talosclient.WithEndpoints(g.Address.String()))
		if err != nil {
			return err
		}
		defer c.Close() //nolint:errcheck // All calls have returned.
		if err := s.await(ctx, queryTimeout, func(ctx context.Context) error { return isReady(ctx, c) }); err != nil {
			return err
		}
		clients[g] = c
	}
	return use(clients)
}
