package workload

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// binaries are built before the first test, so that no test's deadline pays for a compiler.
var binaries labkube.Binaries

func TestMain(m *testing.M) {
	var err error
	if binaries, err = labkube.EnsureBinaries(context.Background(), os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// within polls until ok, and fails the test if that takes longer than any busy machine should need.
func within(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if err := lab.Poll(context.Background(), what, 2*time.Minute, 50*time.Millisecond, lab.Holds(ok)); err != nil {
		t.Fatal(err)
	}
}

// testBundle is shared by all tests, because its RSA key takes seconds to generate.
var testBundle = sync.OnceValues(func() (*secrets.Bundle, error) { return secrets.NewBundle(secrets.NewFixedClock(time.Now()), nil) })

// newPKI is what Talos generates for a cluster, key formats included.
func newPKI(t *testing.T) PKI {
	t.Helper()
	bundle, err := testBundle()
	if err != nil {
		t.Fatal(err)
	}
	return PKI{
		Kubernetes:     bundle.Certs.K8s,
		Aggregator:     bundle.Certs.K8sAggregator,
		Etcd:           bundle.Certs.Etcd,
		ServiceAccount: bundle.Certs.K8sServiceAccount,
	}
}

// startEtcd starts one etcd with client certificates of the cluster's etcd authority, as a Talos control plane does. It
// listens at two addresses.
func startEtcd(t *testing.T, pki PKI) (one, two netip.AddrPort) {
	t.Helper()
	dir := t.TempDir()
	pair, err := keyPair(pki.Etcd).Issue(labkube.Leaf{CommonName: "etcd", IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"ca.crt": pki.Etcd.Crt, "etcd.crt": pair.Cert, "etcd.key": pair.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	one, two = reservePort(t), reservePort(t)
	client, peer := "https://"+one.String()+",https://"+two.String(), "http://"+reservePort(t).String()
	p, err := labkube.StartProcess(labkube.Command{
		Name: "etcd", Path: binaries.Etcd, Log: filepath.Join(dir, "etcd.log"),
		Args: []string{
			"--name=one", "--data-dir=" + filepath.Join(dir, "data"), "--unsafe-no-fsync", "--log-level=warn",
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
			"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer, "--initial-cluster=one=" + peer,
			"--client-cert-auth", "--trusted-ca-file=" + filepath.Join(dir, "ca.crt"),
			"--cert-file=" + filepath.Join(dir, "etcd.crt"), "--key-file=" + filepath.Join(dir, "etcd.key"),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Kill(); err != nil {
			t.Error(err)
		}
	})
	return one, two
}

func reservePort(t *testing.T) netip.AddrPort {
	t.Helper()
	port, err := labkube.ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Release)
	return port.Loopback()
}

// A world is a cluster over one etcd, with clients.
type world struct {
	*Cluster

	client          kubernetes.Interface
	server          netip.AddrPort // where the first control plane serves the API
	etcd, etcdAgain netip.AddrPort // one etcd that listens at two addresses, as if there were two members
}

func newWorld(t *testing.T) *world {
	t.Helper()
	pki := newPKI(t)
	w := &world{server: reservePort(t)}
	w.etcd, w.etcdAgain = startEtcd(t, pki)
	var err error
	w.Cluster, err = New(Options{Dir: t.TempDir(), Tools: binaries, Endpoint: reservePort(t), PKI: pki, Scale: 100})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	config, err := clientcmd.RESTConfigFromKubeConfig(w.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	config.QPS, config.Burst = 200, 400
	if w.client, err = kubernetes.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *world) up(t *testing.T) {
	t.Helper()
	w.SetAPIServers([]APIServer{w.first()})
	within(t, "the API is up", w.Up)
}

// first is the API server of the first control plane.
func (w *world) first() APIServer {
	return APIServer{Name: "cp-1", Etcd: []netip.AddrPort{w.etcd}, Addresses: []netip.AddrPort{w.server}}
}

func (w *world) ready(t *testing.T, node string) {
	t.Helper()
	within(t, node+" is Ready", func() bool { ready, known := w.NodeReady(node); return ready && known })
}

// kubeProxy runs on every node.
func kubeProxy() *unstructured.Unstructured {
	labels := map[string]any{"k8s-app": "kube-proxy"}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": map[string]any{"name": "kube-proxy", "namespace": metav1.NamespaceSystem},
		"spec": map[string]any{"selector": map[string]any{"matchLabels": labels}, "template": map[string]any{
			"metadata": map[string]any{"labels": labels},
			"spec": map[string]any{
				"hostNetwork": true, "tolerations": []any{map[string]any{"operator": "Exists"}},
				"containers": []any{map[string]any{"name": "kube-proxy", "image": "none"}},
			},
		}},
	}}
}

// machine is a node with the number i.
func machine(name string, i byte, controlPlane bool) Node {
	n := Node{
		Name: name, Address: netip.AddrFrom4([4]byte{127, 20, 0, i}), ControlPlane: controlPlane,
		KubeletVersion: "v1.35.4", OSImage: "Talos (v1.13.9)", UUID: fmt.Sprintf("00000000-0000-4000-8000-%012d", i), BootID: "first",
	}
	if controlPlane {
		n.Manifests = &Manifests{Objects: []*unstructured.Unstructured{kubeProxy()}}
		for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
			n.StaticPods = append(n.StaticPods, StaticPod{Hash: "one", Manifest: &corev1.Pod{
				Name: name,
				Spec: corev1.PodSpec{HostNetwork: true, Containers: []corev1.Container{{Name: name, Image: "none"}}},
			}})
		}
	}
	return n
}
