package simulator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// TestKubeletKeepsItsClientCertificate rotates the Kubernetes CA. A worker that drops the old CA before the API server stays ready. A
// worker that has not dropped it yet is rejected by the API server until it does.
func TestKubeletKeepsItsClientCertificate(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	machines := startCluster(t, f, c, "cp1", "w1", "w2")
	plane, early, late := machines[0], machines[1], machines[2]
	generated, err := secrets.NewKubernetesCA(time.Now().Add(-time.Minute), config.TalosVersion1_13)
	if err != nil {
		t.Fatal(err)
	}
	oldCA, newCA := c.bundle.Certs.K8s, x509.NewCertificateAndKeyFromCertificateAuthority(generated)

	for _, m := range machines {
		setKubernetesCAs(t, c, m, oldCA, newCA)
	}
	for _, m := range machines {
		setKubernetesCAs(t, c, m, newCA, oldCA)
	}
	awaitCluster(t, machines...)
	setKubernetesCAs(t, c, early, newCA)
	awaitReady(t, early)
	setKubernetesCAs(t, c, plane, newCA)

	await(t, late, "the rejection of its kubelet", unmet("nodeReady", ""))
	awaitCluster(t, plane, early)
	if late.Ready() {
		t.Error("the API server accepts a kubelet certificate of the old CA")
	}
	setKubernetesCAs(t, c, late, newCA)
	awaitCluster(t, machines...)
}

// setKubernetesCAs applies the issuing and accepted CAs to a machine, and waits until its kubelet and its API server use them.
func setKubernetesCAs(t *testing.T, c *testCluster, m *Machine, cas ...*x509.PEMEncodedCertificateAndKey) {
	t.Helper()
	s := m.system()
	cfg, err := configloader.NewFromBytes(m.InstalledConfig())
	if err != nil {
		t.Fatal(err)
	}
	cfg, err = cfg.PatchV1Alpha1(func(v *v1alpha1.Config) error {
		v.ClusterConfig.ClusterCA, v.ClusterConfig.ClusterAcceptedCAs = &x509.PEMEncodedCertificateAndKey{Crt: cas[0].Crt}, nil
		if s.isControlPlane() {
			v.ClusterConfig.ClusterCA = cas[0]
		}
		for _, ca := range cas[1:] {
			v.ClusterConfig.ClusterAcceptedCAs = append(v.ClusterConfig.ClusterAcceptedCAs, &x509.PEMEncodedCertificate{Crt: ca.Crt})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	data, err := cfg.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	apply(t, c.client(t, m), data)

	want := apiServerTrust{issuing: strings.TrimSpace(string(cas[0].Crt)), accepted: acceptedRoots(cfg)}
	cluster := m.fleet.cluster(s.clusterID())
	poll(t, m.Name()+" uses the CAs", func(context.Context) error {
		s.kubelet.mu.Lock()
		isStarted := s.kubelet.roots == want.accepted && s.kubelet.runs
		s.kubelet.mu.Unlock()
		cluster.mu.Lock()
		isServed := slices.Contains(cluster.trust, want)
		cluster.mu.Unlock()
		if !isStarted || (s.isControlPlane() && !isServed) {
			return errors.New("the previous CAs are still in use")
		}
		return nil
	})
}
