package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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

// restore loses a majority of the machines, and follows the manual. The snapshot has an older topology, which must not reach a machine.
func (s *selfManaged) restore(ctx context.Context) error {
	steps, err := s.readGuide(selfManagedPage, "Restore the cluster")
	if err != nil {
		return err
	}
	steps[0].script = strings.Replace(steps[0].script, "https://s3.example.org", s.store.Endpoint, 1)
	lost, err := s.loseQuorum(ctx)
	if err != nil {
		return err
	}
	applies := func(command string) bool {
		isLost := slices.ContainsFunc(lost, func(m lab.Machine) bool { return strings.Contains(command, " "+m.Address) })
		if strings.Contains(command, "bootstrap") || strings.Contains(command, "kubeconfig") {
			return true
		}
		return isLost == strings.Contains(command, "apply-config")
	}
	var from uint64
	return sequence(ctx,
		func(context.Context) error { return os.RemoveAll(filepath.Dir(s.lab.Kubeconfig)) },
		func(ctx context.Context) error { return s.follow(ctx, steps[:1]) },
		func(ctx context.Context) error { return s.runPrinted(ctx, steps[1], applies) },
		func(ctx context.Context) (err error) { from, err = s.lab.Fleet.LastCall(ctx); return err },
		func(ctx context.Context) error {
			s.lab.Kubeconfig = filepath.Join(s.workDir(), "recovery", "kubeconfig") // The next step exports it.
			return s.awaitOutdatedLeader(ctx)
		},
		func(ctx context.Context) error { return s.follow(ctx, steps[2:]) },
		s.until("the provider has observed the restored cluster", s.isRestored),
		func(ctx context.Context) error { return lab.Pause(ctx, 2*poll) },
		func(ctx context.Context) error { return probe.Untouched(ctx, s.lab.Fleet, "", from) })
}

// awaitOutdatedLeader waits until the provider has run with the resources of the snapshot, so that only its hold protects the machines.
func (s *selfManaged) awaitOutdatedLeader(ctx context.Context) error {
	restored := time.Now()
	err := s.await(ctx, "a provider replica leads", func(ctx context.Context) error {
		if lease, err := s.leader(ctx); err != nil || lease.RenewTime.Time.Before(restored) {
			return errors.Join(err, errors.New("the Lease is that of the snapshot"))
		}
		return nil
	})
	return errors.Join(err, lab.Pause(ctx, 2*poll))
}

// loseQuorum replaces the hardware of a majority of the control planes, and updates the topology file as the manual describes.
func (s *selfManaged) loseQuorum(ctx context.Context) ([]lab.Machine, error) {
	machines, err := s.lab.Fleet.Machines(ctx)
	if err != nil {
		return nil, err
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
	return lost, err
}

// isRestored requires the data of the snapshot, and a status that the provider has written for the current topology.
func (s *selfManaged) isRestored(ctx context.Context) error {
	if s.object(ctx, "after", &corev1.ConfigMap{}) == nil {
		return errors.New("an object that is newer than the snapshot exists")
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
