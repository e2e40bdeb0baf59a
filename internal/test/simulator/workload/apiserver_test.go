package workload

import (
	"net"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// serversFailAlone has three API servers, of which one cannot start and one goes. Whoever works by way of the endpoint goes on with
// the one that is left.
func serversFailAlone(t *testing.T, w *world) {
	first, second, broken := w.first(), w.first(), w.first()
	second.Name, second.Version, second.Addresses = "cp-2", "v1.35.4", []netip.AddrPort{reservePort(t)}
	broken.Name, broken.Addresses = "cp-3", []netip.AddrPort{reservePort(t)}
	broken.Args = []string{"--event-ttl=soon"}
	session := w.currentSession()
	maps := w.client.CoreV1().ConfigMaps(ns)
	seen, err := maps.Watch(t.Context(), metav1.ListOptions{LabelSelector: "part=alone"})
	if err != nil {
		t.Fatal(err)
	}

	w.SetAPIServers([]APIServer{first, second, broken})
	within(t, "the second server is healthy", func() bool { return w.isHealthy(second.Name) })
	within(t, "the third one is known to crash", func() bool { return w.Crashes(broken.Name) })
	if w.Crashes(first.Name) || w.Crashes(second.Name) || w.isHealthy(broken.Name) {
		t.Error("a server is taken for another one")
	}
	if first, second := w.serves(t, first), w.serves(t, second); first != "1.36" || second != "1.35" {
		t.Errorf("two versions at the same time serve %s and %s", first, second)
	}

	w.SetAPIServers([]APIServer{second, broken})
	for event := range seen.ResultChan() { // ends with the connection
		if event.Type != watch.Error {
			t.Errorf("the watch tells of %v", event)
		}
	}
	if conn, err := net.Dial("tcp", first.Addresses[0].String()); err == nil {
		_ = conn.Close()
		t.Error("somebody listens at the address of a server that is gone")
	}
	if seen, err = maps.Watch(t.Context(), metav1.ListOptions{LabelSelector: "part=alone"}); err != nil {
		t.Fatalf("the endpoint without one of its servers: %v", err)
	}
	defer seen.Stop()
	object := &corev1.ConfigMap{Name: "alone", Labels: map[string]string{"part": "alone"}}
	if _, err := maps.Create(t.Context(), object, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if event, open := <-seen.ResultChan(); !open || event.Type != watch.Added {
		t.Errorf("the new watch says %v", event)
	}
	n := machine("worker-2", 3, false)
	n.BootID, n.Labels = "fourth", map[string]string{"beat": "three"}
	w.SetNode(n)
	within(t, "a kubelet goes on", func() bool { node, ok := w.Node(n.Name); return ok && node.Labels["beat"] == "three" })
	if w.currentSession() != session {
		t.Error("kubelets, controller manager and scheduler were started again")
	}
}

func (w *world) currentSession() *session {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.session
}

func (w *world) isHealthy(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.servers[name]
	return s != nil && s.healthy
}

func TestPortable(t *testing.T) {
	got := portable([]string{
		"--event-ttl=2h", "--etcd-servers=https://127.0.0.1:2379", "--secure-port=6443", "--audit-log-path=/var/log/audit/kube.log",
		"--feature-gates=A=true", "--profiling",
	})
	if diff := cmp.Diff([]string{"--event-ttl=2h", "--feature-gates=A=true", "--profiling"}, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

// serves is the minor version of the API that a server serves.
func (w *world) serves(t *testing.T, s APIServer) string {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig(w.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	config.Host = "https://" + s.Addresses[0].String()
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	version, err := client.Discovery().ServerVersion()
	if err != nil {
		t.Fatal(err)
	}
	return version.EmulationMajor + "." + version.EmulationMinor
}
