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

// beginRemoval looks at a machine before its delete.
func (d *Demo) beginRemoval(ctx context.Context, name string) (*probe.Removal, error) {
	return probe.NewRemoval(ctx, d.kube, d.lab.Fleet, client.ObjectKey{Namespace: namespace, Name: name})
}

// ends waits until a removal has come to its end, and looks at what it left.
func (d *Demo) ends(ctx context.Context, r *probe.Removal) error {
	err := d.await(ctx, r.Object.Name+" is gone", func(ctx context.Context) error { return r.Gone(ctx, d.kube, d.out) })
	if err != nil {
		return err
	}
	return d.left(ctx, r)
}

// left wants what a removal has to leave at the machine, and no Node.
func (d *Demo) left(ctx context.Context, r *probe.Removal) error {
	if err := r.Left(ctx, d.lab.Fleet); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	_, err = kube.CoreV1().Nodes().Get(ctx, r.Before.Hostname, metav1.GetOptions{})
	if err == nil {
		return fmt.Errorf("the Node %q is still there", r.Before.Hostname)
	}
	return client.IgnoreNotFound(err)
}

// serve waits until so many control planes serve. An even number is a change half done, and is said to be.
func (d *Demo) serve(ctx context.Context, controlPlanes int) error {
	transitioning := corev1.ConditionFalse
	if controlPlanes%2 == 0 {
		transitioning = corev1.ConditionTrue
	}
	what := fmt.Sprintf("%d voters are healthy and Transitioning is %s", controlPlanes, transitioning)
	return d.await(ctx, what, func(ctx context.Context) error {
		if err := d.clusterHas(ctx, controlPlanes); err != nil {
			return err
		}
		return d.transitioning(ctx, transitioning)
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

// declare an approved machine on a blank one.
func (d *Demo) declare(ctx context.Context, name string, role v1alpha1.MachineRole) error {
	free, err := d.blank(ctx)
	if err != nil {
		return err
	}
	return d.apply(ctx, strings.NewReplacer("NAME", name, "ROLE", string(role), "ADDRESS", free.Address).Replace(manifest))
}

// declareControlPlane under the next name that is free.
func (d *Demo) declareControlPlane(ctx context.Context) error {
	d.joined++
	return d.declare(ctx, fmt.Sprintf("cp-%d", firstReplacement+d.joined), v1alpha1.RoleControlPlane)
}

// anotherJoins adds a control plane, and waits until it serves.
func (d *Demo) anotherJoins(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	if err := d.declareControlPlane(ctx); err != nil {
		return err
	}
	return d.serve(ctx, len(names)+1)
}

// lastWorker is one that the examples do not have, and that some chapters add. It is changed after all other machines.
const lastWorker = "worker-4"

// lastJoins declares the last worker, and waits until it serves and its Node is known.
func (d *Demo) lastJoins(ctx context.Context) (known *v1alpha1.TalosMachine, err error) {
	if err := d.declare(ctx, lastWorker, v1alpha1.RoleWorker); err != nil {
		return nil, err
	}
	err = d.await(ctx, lastWorker+" is Ready and its Node is known", func(ctx context.Context) (err error) {
		if err := d.condition(ctx, lastWorker, "Ready", "Available"); err != nil {
			return err
		}
		if known, err = d.machine(ctx, lastWorker); err == nil && known.Status.AtProvider.NodeName == "" {
			return errors.New("its Node is not known yet")
		}
		return err
	})
	return known, err
}

// workerGoes removes a worker.
func (d *Demo) workerGoes(ctx context.Context, name string) error {
	r, err := d.beginRemoval(ctx, name)
	if err != nil {
		return err
	}
	if err := d.remove(ctx, name); err != nil {
		return err
	}
	return d.ends(ctx, r)
}
