package e2etalos

import (
	"context"
	"errors"
	"time"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// restoreSurvivor verifies a restore from an etcd member that has data but does not serve, because it started without quorum.
var restoreSurvivor = pair.booted(scenario{name: "restore-survivor", checks: func(s *suite) []probe.Check {
	survivor, lost := s.controlPlane(), s.worker()
	var latest marker
	return []probe.Check{
		{Name: "the worker is replaced with a second control plane node", Run: steps(s.removeWorker(), s.addControlPlane())},
		{
			Name: "one control plane node is destroyed, and the other one boots without quorum",
			Run: steps(
				s.createMarker(&latest),
				// The restore copies the database file without the write-ahead log, and etcd writes that file in batches.
				func(ctx context.Context) error { return s.pause(ctx, 10*time.Second) },
				func(context.Context) error {
					return errors.Join(lost.Destroy(), survivor.PowerOff(), survivor.PowerOn())
				},
				s.eventually(bootLimit, s.on(survivor, bootedFromDisk)),
			),
		},
		{
			Name: "an EtcdRestore operation recovers a ConfigMap that only the survivor's database has",
			Run: steps(
				func(ctx context.Context) error {
					return s.restoreEtcd(ctx, v1alpha1.RestoreParameters{Lost: []string{secondControlPlaneName}})
				},
				s.eventually(bootLimit, s.on(survivor, hasVoters(1)), s.markerExists(&latest, true)),
			),
		},
		{
			Name: "the destroyed machine returns with an empty disk and joins as a worker",
			Run: steps(
				func(context.Context) error { return lost.PowerOn() },
				s.eventually(bootLimit, inMaintenance(lost)),
				s.remove(&v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(secondControlPlaneName)}),
				func(ctx context.Context) error {
					return s.kube.Create(ctx, s.newMachine(workerName, v1alpha1.RoleWorker, lost))
				},
				s.eventually(rolloutLimit, s.on(lost, bootedFromDisk)),
				s.healthy(),
			),
		},
	}
}})
