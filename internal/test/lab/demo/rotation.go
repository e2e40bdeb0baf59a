package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const rotateKubernetes = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosOperation
metadata: {name: rotate-kubernetes, namespace: default}
spec:
  kind: RotateCA
  authority: Kubernetes
  clusterRef: {name: demo}
`

// A caller calls an API of the cluster with the credentials from a connection Secret.
type caller func(ctx context.Context, credentials map[string][]byte) error

// rotateTalosCA rotates the Talos API CA while a client polls every machine with the published talosconfig.
func (d *Demo) rotateTalosCA(ctx context.Context) error {
	all, err := d.listMachines(ctx)
	if err != nil {
		return err
	}
	var addresses []string
	for i := range all {
		addresses = append(addresses, all[i].Spec.ForProvider.Address)
	}
	apply := func(ctx context.Context) error {
		_, err := d.kubectl(ctx, "apply", "-f", example("rotate-ca.yaml"))
		return err
	}
	return d.rotateCA(ctx, "rotate-ca", apply, func(ctx context.Context, credentials map[string][]byte) error {
		return probe.AskTalos(ctx, credentials, addresses...)
	})
}

// rotateKubernetesCA rotates the Kubernetes API CA while a client lists the Nodes with the published kubeconfig.
func (d *Demo) rotateKubernetesCA(ctx context.Context) error {
	apply := func(ctx context.Context) error { return d.apply(ctx, rotateKubernetes) }
	return d.rotateCA(ctx, "rotate-kubernetes", apply, func(ctx context.Context, credentials map[string][]byte) error {
		return probe.AskKubernetes(ctx, credentials, "")
	})
}

// rotateCA runs a CA rotation and restarts the provider during it. The current credentials in the connection Secret must work throughout,
// and the old credentials must fail afterwards.
func (d *Demo) rotateCA(ctx context.Context, name string, apply func(context.Context) error, ask caller) error {
	before, err := d.credentials(ctx)
	if err != nil {
		return err
	}
	if err := apply(ctx); err != nil {
		return err
	}
	killed, answers := false, &probe.Answers{}
	err = d.lab.Await(ctx, "the CA is rotated", 3*awaitTimeout, func(ctx context.Context) error {
		credentials, err := d.credentials(ctx)
		if err == nil {
			err = ask(ctx, credentials)
		}
		answers.Note(err)
		c, err := d.cluster(ctx)
		if err != nil {
			return err
		}
		if phase := c.GetAnnotations()[v1alpha1.AnnotationRotation]; strings.HasSuffix(phase, "/Swap") && !killed {
			killed = true
			d.printf("      $ kill -9 <provider>   # in phase %s\n", phase)
			if err := errors.Join(d.lab.KillProvider(), d.lab.StartProvider(ctx)); err != nil {
				return err
			}
		}
		op, err := d.operation(ctx, name)
		if err == nil && op.Status.Phase != v1alpha1.OperationSucceeded {
			err = fmt.Errorf("the phase is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return err
	})
	if err := errors.Join(err, answers.Err()); err != nil {
		return err
	}
	d.printf("        a client sent %d requests during the rotation\n", answers.Asked)
	if ask(ctx, before) == nil {
		return errors.New("the old credentials still work")
	}
	return nil
}

// credentials returns the data of the connection Secret.
func (d *Demo) credentials(ctx context.Context) (map[string][]byte, error) {
	s := &corev1.Secret{}
	err := d.object(ctx, connectionSecret, s)
	return s.Data, err
}
