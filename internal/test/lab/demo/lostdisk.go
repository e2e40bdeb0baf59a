package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// reinstallMarker is the name of a ConfigMap in the workload cluster that must survive the reinstall.
const reinstallMarker = "keepsake"

// loseDisk boots a control plane with an empty disk, and checks for several poll intervals that no machine receives a mutating call.
func (d *Demo) loseDisk(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if d.lost, err = d.trackRemoval(ctx, names[len(names)-1]); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	if _, err := kube.CoreV1().ConfigMaps(
		namespace,
	).Create(
		ctx,
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: reinstallMarker}},
		metav1.CreateOptions{},
	); err != nil {
		return err
	}
	d.printf("        replacing the disk of %s with an empty disk\n", d.lost.Object.Name)
	if err := d.bootWithEmptyDisk(ctx, d.lost.Before.Name); err != nil {
		return err
	}
	err = d.await(ctx, d.lost.Object.Name+" reports that its disk is lost", func(ctx context.Context) error {
		return d.checkCondition(ctx, d.lost.Object.Name, "Ready", string(reasons.DiskLost))
	})
	if err != nil {
		return err
	}
	if err := d.status(ctx); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(observationPeriod):
	}
	return probe.Untouched(ctx, d.lab.Fleet, "", d.lost.From)
}

// bootWithEmptyDisk cuts the power of a machine and boots it into maintenance mode with an empty disk.
func (d *Demo) bootWithEmptyDisk(ctx context.Context, machine string) error {
	if err := d.lab.Fleet.Lose(ctx, machine); err != nil {
		return err
	}
	if err := d.lab.Fleet.SetPower(ctx, machine, true); err != nil {
		return err
	}
	err := d.await(ctx, "the machine is in maintenance mode", func(ctx context.Context) error {
		now, err := d.lab.Fleet.At(ctx, d.lost.Before.Address)
		if err == nil && now.Stage != probe.StageMaintenance {
			return fmt.Errorf("the machine is in stage %q", now.Stage)
		}
		return err
	})
	if err != nil {
		return err
	}
	return d.lab.Fleet.KeepDisk(ctx, machine)
}

const reinstall = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata: {name: reinstall, namespace: default}
spec:
  kind: Reinstall
  clusterRef: {name: demo}
  targets: {machines: [%s]}
`

// reinstallMachine creates a Reinstall operation for the machine that lost its disk, and checks the result.
func (d *Demo) reinstallMachine(ctx context.Context) error {
	before, err := d.listMachines(ctx)
	if err != nil {
		return err
	}
	if err := d.apply(ctx, fmt.Sprintf(reinstall, d.lost.Object.Name)); err != nil {
		return err
	}
	if err := d.restartProviderDuring(ctx, "reinstall"); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, "reinstall", v1alpha1.OperationSucceeded); err != nil {
		return err
	}
	if err := d.awaitControlPlanes(ctx, 3); err != nil {
		return err
	}
	now, err := d.listMachines(ctx)
	if err != nil {
		return err
	}
	if len(now) != len(before) {
		return fmt.Errorf("the number of TalosMachines changed from %d to %d: another machine was used", len(before), len(now))
	}
	return d.checkReinstalled(ctx)
}

// confirmRejoin makes a machine that lost its disk rejoin, by setting the annotation that its Ready condition suggests.
func (d *Demo) confirmRejoin(ctx context.Context, name string) error {
	m, err := d.machine(ctx, name)
	if err != nil {
		return err
	}
	message, prefix := m.GetCondition("Ready").Message, v1alpha1.AnnotationRejoin+": \""
	at := strings.LastIndex(message, prefix) // The message may name an expired value first.
	if at < 0 {
		return fmt.Errorf("%s does not report how to rejoin: %s", name, message)
	}
	value, _, _ := strings.Cut(message[at+len(prefix):], "\"")
	if _, err := d.kubectl(ctx, "annotate", "talosmachine", name, v1alpha1.AnnotationRejoin+"="+value, "--overwrite"); err != nil {
		return err
	}
	return d.await(ctx, name+" is Ready again", func(ctx context.Context) error { return d.checkCondition(ctx, name, "Ready", "Available") })
}

// checkReinstalled checks that the stale etcd member was removed before the machine was configured, that no other mutating call was sent,
// and that the Kubernetes data survived.
func (d *Demo) checkReinstalled(ctx context.Context) error {
	sent, err := d.lab.Fleet.Changes(ctx, "", d.lost.From)
	if err != nil {
		return err
	}
	var calls []string
	for _, c := range sent {
		who := "a peer"
		if c.Machine == d.lost.Before.Name {
			who = "the machine"
		}
		calls = append(calls, c.Method+" to "+who)
	}
	d.printf("        sent: %s\n", strings.Join(calls, ", "))
	if len(sent) != 2 || sent[0].Method != probe.CallRemoveMember || sent[0].Machine == d.lost.Before.Name ||
		sent[1].Method != probe.CallApply || sent[1].Machine != d.lost.Before.Name {
		return errors.New("want the removal of the old etcd member through another control plane, followed by the configuration of the " +
			"machine")
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	if _, err := kube.CoreV1().ConfigMaps(namespace).Get(ctx, reinstallMarker, metav1.GetOptions{}); err != nil {
		return fmt.Errorf("the cluster lost its data: %w", err)
	}
	return nil
}
