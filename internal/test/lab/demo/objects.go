package demo

import (
	"context"
	"errors"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// These are the object names that the examples use.
const (
	namespace        = "default"
	clusterName      = "demo"
	connectionSecret = "demo-connection"
	pkiSecret        = "demo-talos-pki"
)

func (d *Demo) object(ctx context.Context, name string, into client.Object) error {
	return d.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
}

func (d *Demo) cluster(ctx context.Context) (*v1alpha1.TalosCluster, error) {
	c := &v1alpha1.TalosCluster{}
	return c, d.object(ctx, clusterName, c)
}

func (d *Demo) machine(ctx context.Context, name string) (*v1alpha1.TalosMachine, error) {
	m := &v1alpha1.TalosMachine{}
	return m, d.object(ctx, name, m)
}

func (d *Demo) listMachines(ctx context.Context) ([]v1alpha1.TalosMachine, error) {
	list := &v1alpha1.TalosMachineList{}
	err := d.kube.List(ctx, list, client.InNamespace(namespace))
	return list.Items, err
}

// controlPlanes returns the names of the approved control planes that are not being deleted.
func (d *Demo) controlPlanes(ctx context.Context) ([]string, error) {
	all, err := d.listMachines(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for i := range all {
		if m := &all[i]; m.IsApprovedControlPlane(clusterName) && m.GetDeletionTimestamp() == nil {
			names = append(names, m.GetName())
		}
	}
	return names, nil
}

// checkCondition checks that a condition of a machine has the given reason.
func (d *Demo) checkCondition(ctx context.Context, machine, kind, reason string) error {
	m, err := d.machine(ctx, machine)
	if err != nil {
		return err
	}
	for _, c := range m.Status.Conditions {
		if string(c.Type) != kind {
			continue
		}
		if string(c.Reason) != reason {
			return fmt.Errorf("condition %s of %s is %s/%s (%s), want reason %s", kind, machine, c.Status, c.Reason, c.Message, reason)
		}
		return nil
	}
	return fmt.Errorf("%s has no condition %s yet, want reason %s", machine, kind, reason)
}

// checkVoters checks that the cluster is Ready and has the given number of approved control planes, all of them healthy voters.
func (d *Demo) checkVoters(ctx context.Context, controlPlanes int) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	return errors.Join(probe.Voters(c, controlPlanes), probe.True(c, xpv2.TypeReady))
}

func (d *Demo) checkTransitioning(ctx context.Context, want corev1.ConditionStatus) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	if t := c.GetCondition(v1alpha1.TypeTransitioning); t.Status != want {
		return fmt.Errorf("condition Transitioning is %s (%s), want %s", t.Status, t.Reason, want)
	}
	return nil
}

// simulatedMachine returns the simulator's state for the machine that a TalosMachine refers to.
func (d *Demo) simulatedMachine(ctx context.Context, name string) (lab.Machine, error) {
	m, err := d.machine(ctx, name)
	if err != nil {
		return lab.Machine{}, err
	}
	return d.lab.Fleet.At(ctx, m.Spec.ForProvider.Address)
}

// findUnusedMachine returns a machine in maintenance mode that no TalosMachine refers to.
func (d *Demo) findUnusedMachine(ctx context.Context) (lab.Machine, error) {
	all, err := d.lab.Fleet.Machines(ctx)
	if err != nil {
		return lab.Machine{}, err
	}
	declared, err := d.listMachines(ctx)
	if err != nil {
		return lab.Machine{}, err
	}
	taken := map[string]bool{}
	for i := range declared {
		taken[declared[i].Spec.ForProvider.Address] = true
	}
	for _, m := range all {
		if m.Stage == probe.StageMaintenance && !taken[m.Address] {
			return m, nil
		}
	}
	return lab.Machine{}, fmt.Errorf("none of the %d machines is unused and in maintenance mode", len(all))
}

// workload returns a client for the workload cluster, using the kubeconfig from the connection Secret.
func (d *Demo) workload(ctx context.Context) (kubernetes.Interface, error) {
	return probe.Workload(ctx, d.kube, client.ObjectKey{Namespace: namespace, Name: connectionSecret})
}
