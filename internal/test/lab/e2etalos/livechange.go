package e2etalos

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// tryTimeout is longer than the five minutes after which Talos reverts an unconfirmed change of the provider.
const tryTimeout = 5*time.Minute + 15*time.Second

// liveChange verifies that a change without a reboot is permanent.
var liveChange = scenario{name: "live-change", bios: true, checks: func(s *suite) []probe.Check {
	// The value differs between runs, so the patch also changes a resumed cluster.
	value := strconv.FormatInt(1_000_000+time.Now().Unix()%1_000_000, 10)
	applied := hasFile("/proc/sys/vm/max_map_count", value)
	var controlPlane, worker revision
	record := s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read))
	return []probe.Check{
		{
			Name: "a sysctl patch reaches both machines without a reboot",
			Run: steps(
				record,
				s.setPatch("sysctl", v1alpha1.PatchScopeAll, fmt.Sprintf("machine: {sysctls: {vm.max_map_count: %q}}", value)),
				s.eventually(rolloutLimit, s.settled),
				s.eventually(queryTimeout, s.on(s.controlPlane(), applied, controlPlane.isSameBoot), s.on(s.worker(), applied, worker.isSameBoot)),
			),
		},
		{
			Name: "neither machine reverts the change when the try timeout expires",
			Run: steps(
				record,
				func(ctx context.Context) error { return s.pause(ctx, tryTimeout) },
				s.eventually(queryTimeout, s.on(s.controlPlane(), applied, controlPlane.isCurrent), s.on(s.worker(), applied, worker.isCurrent)),
			),
		},
		{
			Name: "both machines have the change after a power cut, while the provider is stopped",
			Run:  s.afterPowerCut(s.onAll(applied, hasConfigFromDisk)),
		},
		{Name: "the cluster recovers from the power cut", Run: s.healthy()},
	}
}}
