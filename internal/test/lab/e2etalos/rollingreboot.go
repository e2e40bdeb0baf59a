package e2etalos

import (
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rollingReboot verifies that three control plane nodes reboot one after another.
var rollingReboot = trio.booted(scenario{name: "rolling-reboot", checks: func(s *suite) []probe.Check {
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
}})
