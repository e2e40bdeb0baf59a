package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// trackRemoval records the state of a machine before it is deleted.
func (d *Demo) trackRemoval(ctx context.Context, name string) (*probe.Removal, error) {
	return probe.NewRemoval(ctx, d.kube, d.lab.Fleet, client.ObjectKey{Namespace: namespace, Name: name})
}

// awaitRemoval waits until a removal completes and checks the result.
func (d *Demo) awaitRemoval(ctx context.Context, r *probe.Removal) error {
	err := d.await(ctx, r.Object.Name+" is gone", func(ctx context.Context) error { return r.Gone(ctx, d.kube, d.out) })
	if err != nil {
		return err
	}
	return d.checkRemoved(ctx, r)
}

// checkRemoved checks the state of a removed machine, and that its Node is deleted.
func (d *Demo) checkRemoved(ctx context.Context, r *probe.Removal) error {
	if err := r.Left(ctx, d.lab.Fleet); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	_, err = kube.CoreV1().Nodes().Get(ctx, r.Before.Hostname, metav1.GetOptions{})
	if err == nil {
		return fmt.Errorf("the Node %q still exists", r.Before.Hostname)
	}
	return client.IgnoreNotFound(err)
}

// awaitControlPlanes waits until the given number of control planes are healthy. With an even number, the cluster must report
// Transitioning.
func (d *Demo) awaitControlPlanes(ctx context.Context, controlPlanes int) error {
	transitioning := corev1.ConditionFalse
	if controlPlanes%2 == 0 {
		transitioning = corev1.ConditionTrue
	}
	what := fmt.Sprintf("%d voters are healthy and Transitioning is %s", controlPlanes, transitioning)
	return d.await(ctx, what, func(ctx context.Context) error {
		if err := d.checkVoters(ctx, controlPlanes); err != nil {
			return err
		}
		return d.checkTransitioning(ctx, transitioning)
	})
}

const manifest = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: NAME, namespace: default}
spec:
  forProvider:
    clusterRef: {name: demo}
    role: ROLE
    approved: true
    address: ADDRESS
    install: {disk: /dev/sda}
`

// createMachine creates an approved TalosMachine for an unused machine.
func (d *Demo) createMachine(ctx context.Context, name string, role v1alpha1.MachineRole) error {
	free, err := d.findUnusedMachine(ctx)
	if err != nil {
		return err
	}
	return d.apply(ctx, strings.NewReplacer("NAME", name, "ROLE", string(role), "ADDRESS", free.Address).Replace(manifest))
}

// createControlPlane creates a control plane with the next unused name.
func (d *Demo) createControlPlane(ctx context.Context) error {
	d.joined++
	return d.createMachine(ctx, fmt.Sprintf("cp-%d", firstReplacement+d.joined), v1alpha1.RoleControlPlane)
}

// addControlPlane adds a control plane and waits until it is healthy.
func (d *Demo) addControlPlane(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if err := d.createControlPlane(ctx); err != nil {
		return err
	}
	return d.awaitControlPlanes(ctx, len(names)+1)
}

// lastWorker is a worker that some chapters add to those in the examples. It is updated after all other machines.
const lastWorker = "worker-4"

// addLastWorker creates lastWorker and waits until it is Ready and its status has a Node name.
func (d *Demo) addLastWorker(ctx context.Context) (known *v1alpha1.TalosMachine, err error) {
	if err := d.createMachine(ctx, lastWorker, v1alpha1.RoleWorker); err != nil {
		return nil, err
	}
	err = d.await(ctx, lastWorker+" is Ready and has a Node name", func(ctx context.Context) (err error) {
		if err := d.checkCondition(ctx, lastWorker, "Ready", "Available"); err != nil {
			return err
		}
		if known, err = d.machine(ctx, lastWorker); err == nil && known.Status.AtProvider.NodeName == "" {
			return errors.New("its status has no Node name yet")
		}
		return err
	})
	return known, err
}

// removeMachine deletes a TalosMachine and waits until the removal completes.
func (d *Demo) removeMachine(ctx context.Context, name string) error {
	r, err := d.trackRemoval(ctx, name)
	if err != nil {
		return err
	}
	if err := d.remove(ctx, name); err != nil {
		return err
	}
	return d.awaitRemoval(ctx, r)
}
