package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const snapshotBucket = "etcd-snapshots"

// takeSnapshot configures a store, and creates one ConfigMap before a snapshot and another one after it.
func (s *selfManaged) takeSnapshot(ctx context.Context) error {
	_, err := s.shell(ctx, fmt.Sprintf(`kubectl create secret generic store --from-literal=accesskey=$AWS_ACCESS_KEY_ID \
  --from-literal=secretkey=$AWS_SECRET_ACCESS_KEY
kubectl patch clusterproviderconfigs.ichor.maesh.dev default --type=merge -p 'spec: {snapshots: {
  s3: {endpoint: %q, bucket: %s, prefix: fleet, secretRef: {namespace: default, name: store}}}}'
kubectl wait talostopology/prod --for=condition=BackedUp --timeout=3m
kubectl create configmap before
ichorctl operation run EtcdSnapshot --of=prod --name=snapshot --wait
kubectl create configmap after`, s.store.Endpoint, snapshotBucket))
	return err
}

// restore loses a majority of the machines, and follows the manual. A survivor has the newest data. Without one, the snapshot has an
// older topology, which must not reach a machine.
func (s *selfManaged) restore(ctx context.Context) error {
	steps, err := s.readGuide(selfManagedPage, "Restore the cluster")
	if err != nil {
		return err
	}
	command := strings.Replace(strings.TrimSpace(steps[0].script), "https://s3.example.org", s.store.Endpoint, 1) + unattended
	from, err := s.lab.Fleet.LastCall(ctx)
	if err = errors.Join(err, s.loseQuorum(ctx)); err != nil {
		return err
	}
	output, err := s.killAfterEachStep(ctx, command)
	if err := errors.Join(err, matchOutput(output, steps[0].output)); err != nil {
		return err
	}
	return sequence(ctx,
		s.until("the provider has observed the restored cluster", s.isRestored),
		func(ctx context.Context) error { return lab.Pause(ctx, 2*poll) },
		func(ctx context.Context) error { return s.endsWithOneBootstrap(ctx, from) })
}

// loseQuorum replaces the hardware of a majority of the control planes, and updates the topology file as the manual describes.
func (s *selfManaged) loseQuorum(ctx context.Context) error {
	machines, err := s.lab.Fleet.Machines(ctx)
	if err != nil {
		return err
	}
	lost := slices.DeleteFunc(machines, func(m lab.Machine) bool { return m.Stage == probe.StageMaintenance })[s.size/2:]
	for _, m := range lost {
		err = errors.Join(err, s.lab.Fleet.Destroy(ctx, m.Name))
	}
	for _, m := range lost {
		added, addErr := s.lab.Fleet.Add(ctx, lab.MachineSpec{Name: "new-" + m.Name, Address: m.Address})
		err = errors.Join(err, addErr, s.mergeIntoGuideSpec(fmt.Sprintf(
			"controlPlanes: {machines: [{name: %s, uuid: %q, install: {disk: /dev/sda, diskSelector: null}}]}",
			strings.TrimPrefix(m.Hostname, guideCluster+"-"), added.UUID)))
	}
	return err
}

// isRestored requires the newest data, and a status that the provider has written for the current topology.
func (s *selfManaged) isRestored(ctx context.Context) error {
	if exists := s.object(ctx, "after", &corev1.ConfigMap{}) == nil; exists != (s.size > 1) {
		return fmt.Errorf("the object that only a survivor had exists: %t", exists)
	}
	c := &v1alpha1.TalosCluster{}
	if err := errors.Join(s.object(ctx, "before", &corev1.ConfigMap{}), s.object(ctx, guideCluster, c)); err != nil {
		return err
	}
	machines, err := s.machines(ctx)
	for i := range machines {
		if m := &machines[i]; len(c.Spec.ForProvider.ConfigPatches) == 0 || m.Status.AtProvider.Config.ClusterGeneration != c.Generation {
			return fmt.Errorf("%s has not observed the current topology", m.Name)
		}
		err = errors.Join(err, probe.True(&machines[i], "Ready"), probe.True(&machines[i], v1alpha1.TypeConfigApplied))
	}
	return errors.Join(err, s.hasLiveChange(ctx))
}
