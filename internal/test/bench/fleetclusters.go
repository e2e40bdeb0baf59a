package bench

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

const (
	// minClusters and maxClusters limit the size of a fleet. Each cluster has eight addresses in Subnet.
	minClusters, maxClusters = 10, 2000
	clustersPerNamespace     = 10
	workersPerCluster        = 2
)

// A smallCluster is one cluster of the fleet.
type smallCluster struct {
	key    client.ObjectKey
	number int
	// machines lists the control planes first.
	machines []worker
}

// address returns one of the cluster's addresses. The first one is its endpoint.
func (c *smallCluster) address(i int) string {
	return fmt.Sprintf("127.20.%d.%d", 1+c.number/31, 1+c.number%31*8+i)
}

// growTo adds clusters until there are n, and waits until all are ready.
func (f *fleet) growTo(ctx context.Context, n int) error {
	first := len(f.clusters)
	for i := first; i < n; i++ {
		key := client.ObjectKey{Namespace: fmt.Sprintf("team-%d", i/clustersPerNamespace), Name: fmt.Sprintf("c%d", i)}
		f.clusters = append(f.clusters, &smallCluster{key: key, number: i})
	}
	// Small batches keep the provider from falling behind, which would inflate its memory.
	const batch = 50
	for ; first < n; first += batch {
		f.progressf("adding clusters %d to %d", first+1, min(first+batch, n))
		if err := each(ctx, f.clusters[first:min(first+batch, n)], f.adoptCluster); err != nil {
			return err
		}
		if err := f.allReady(ctx, len(f.machines())); err != nil {
			return err
		}
	}
	return f.poll(ctx, countEvery, patience, f.checkHealthy)
}

// checkHealthy fails unless all clusters are Healthy. Any other cluster is not idle.
func (f *fleet) checkHealthy(ctx context.Context) error {
	l := &v1alpha1.TalosClusterList{}
	err := f.kube.List(ctx, l)
	for i := range l.Items {
		if c := &l.Items[i]; c.Status.State != v1alpha1.StateHealthy {
			return fmt.Errorf("the cluster %s is %s: %v", c.GetName(), c.Status.State, c.Status.Problems)
		}
	}
	return err
}

// adoptCluster starts configured machines, and creates the objects that adopt them.
func (f *fleet) adoptCluster(ctx context.Context, is *smallCluster) error {
	stored, err := f.pki.Marshal()
	if err != nil {
		return err
	}
	id := sha256.Sum256([]byte(is.key.Name))
	stored = bytes.Replace(stored, []byte(f.pki.ClusterID()), base64.URLEncoding.AppendEncode(nil, id[:]), 1)
	bundle, err := pki.ParseBundle(stored)
	if err != nil {
		return err
	}
	meta := metav1.ObjectMeta{Namespace: is.key.Namespace, Name: is.key.Name}
	c := &v1alpha1.TalosCluster{ObjectMeta: meta}
	p := &c.Spec.ForProvider
	p.Endpoint, p.ControlPlane.Count = "https://"+is.address(0)+":6443", controlPlanes
	p.Versions.Talos, p.Versions.Kubernetes = talosVersion, kubernetesVersion
	p.SecretsRef = &v1alpha1.SecretsBundleReference{Name: meta.Name, TalosVersion: talosVersion}
	c.Spec.WriteConnectionSecretToReference = &xpv2.LocalSecretReference{Name: meta.Name + "-connection"}
	objects := []client.Object{
		&corev1.Namespace{Name: meta.Namespace},
		&corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"secrets.yaml": stored}}, c,
	}
	for i := range controlPlanes + workersPerCluster {
		name, role := fmt.Sprintf("%s-cp-%d", meta.Name, i+1), v1alpha1.RoleControlPlane
		if i >= controlPlanes {
			name, role = fmt.Sprintf("%s-worker-%d", meta.Name, i+1-controlPlanes), v1alpha1.RoleWorker
		}
		m := unapproved(meta.Namespace, meta.Name, name, is.address(i+1), role)
		m.Spec.ForProvider.Approved = true
		if err := f.startConfigured(ctx, c, m, bundle); err != nil {
			return err
		}
		objects, is.machines = append(objects, m), append(is.machines, worker{name: name, simulated: name})
	}
	var errs []error
	for _, o := range objects {
		errs = append(errs, client.IgnoreAlreadyExists(f.kube.Create(ctx, o)))
	}
	return errors.Join(errs...)
}

// startConfigured adds a machine that has the configuration that the provider would render.
func (f *fleet) startConfigured(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, pki *pki.Bundle) error {
	in := spec.Input(c, m, "")
	in.Bundle = pki.WithHistory(talosVersion)
	config, err := machineconfig.Render(in)
	if err != nil {
		return err
	}
	_, err = f.lab.Fleet.Add(ctx, lab.MachineSpec{Name: m.GetName(), Address: m.Spec.ForProvider.Address, Config: config})
	return err
}
