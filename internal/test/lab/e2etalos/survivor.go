package e2etalos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// restoreSurvivor verifies a restore from an etcd member that has data but does not serve, because it started without quorum. The lost
// machine then returns, and replaces the survivor. With only two machines, the measured outage includes etcd, and none waits for a CPU.
var restoreSurvivor = scenario{
	name: "restore-survivor", profile: withoutPods, guests: []guest.Spec{{}, {StaticAddress: true}},
	checks: func(s *suite) []probe.Check {
		s.guests = s.guests[:1]
		return slices.Concat(s.creationChecks(), s.survivorChecks(), s.replaceHolderChecks())
	},
}

func (s *suite) survivorChecks() []probe.Check {
	survivor, lost := s.controlPlane(), s.spare()
	joins := steps(s.approveSpare, s.eventually(rolloutLimit, s.on(lost, lacksDHCPAddress(lost), isReady, hasVoters(2))),
		s.healthyControlPlanes())
	var latest marker
	return []probe.Check{
		{Name: "a second machine joins with the static address recipe of the manual, and becomes a voter", Run: steps(s.bootSpare, joins)},
		{
			Name: "that machine is destroyed, and the other one boots without quorum",
			Run: steps(
				s.createMarker(&latest),
				// The restore copies the database file without the write-ahead log, and etcd writes that file in batches.
				func(ctx context.Context) error { return s.pause(ctx, 15*time.Second) },
				func(context.Context) error {
					s.exclude(lost)
					return errors.Join(lost.Destroy(), survivor.PowerOff(), survivor.PowerOn())
				},
				s.eventually(bootLimit, s.on(survivor, bootedFromDisk)),
			),
		},
		{
			Name: "an EtcdRestore operation recovers a ConfigMap that only the survivor's database has",
			Run: steps(
				func(ctx context.Context) error {
					return s.restoreEtcd(ctx, v1alpha1.RestoreParameters{Lost: []string{memberName(lost)}})
				},
				s.eventually(bootLimit, s.on(survivor, hasVoters(1)), s.markerExists(&latest, true)),
			),
		},
		{Name: "the destroyed machine returns with an empty disk and joins again", Run: steps(s.bootSpare, s.remove(s.member(lost)), joins)},
	}
}
