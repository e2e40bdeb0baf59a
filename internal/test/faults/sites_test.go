//go:build slow && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// Both sites have this subnet. The near one is in the namespace of the test, where the invariants can be checked.
var siteSubnet = netip.MustParsePrefix("127.20.0.0/24")

const near, far = "near", "far"

// TestSites runs two clusters with equal addresses behind OpenSSH and Tinyproxy, and cuts the tunnel during a try and a removal.
func TestSites(t *testing.T) {
	if os.Getenv(roleVariable) == far {
		serveFarSite(t)
		return
	}
	isolate(t, testSites)
}

func testSites(t *testing.T) {
	tunnel := newTunnel(t)
	w := newWorld(t, func(o *simulator.Options) { o.Subnet, o.Answering = siteSubnet, tunnel.cutAtCall })
	w.declareSites()
	names := []string{"cp-1", "cp-2", "cp-3"}
	for _, name := range names {
		w.declare(name, v1alpha1.RoleControlPlane, atNearSite)
	}
	w.ready(append(names, far)...)
	w.watchEtcd()

	tunnel.cutAt.Store(new("ApplyConfiguration"))
	w.setSysctl(clusterName, "1")
	w.duringOutage(tunnel, "2", func() {
		w.await("Talos has reverted the try", func() bool {
			return !slices.ContainsFunc(names, func(name string) bool { return w.box(name).Sysctl("vm.swappiness") != "" })
		})
	})
	w.eventually("the change is complete", func(ctx context.Context) error { return w.isRolledOut(ctx, clusterName) })

	w.declare("cp-4", v1alpha1.RoleControlPlane, atNearSite)
	w.ready("cp-4")
	tunnel.cutAt.Store(new("EtcdLeaveCluster"))
	w.remove("cp-3")
	w.duringOutage(tunnel, "3", func() {
		if m, err := w.machine(t.Context(), "cp-3"); m == nil || w.box("cp-3").Stage() == "maintenance" {
			t.Errorf("the removal has continued during the outage: %v", err)
		}
	})
	w.removed("cp-3")
	w.checkInvariants()
}

// atNearSite also allows a removal without the machine, which a failed proxy must not cause.
func atNearSite(m *v1alpha1.TalosMachine) {
	m.Spec.ForProvider.Site, m.Spec.ForProvider.Unreachable.Policy = near, v1alpha1.UnreachableRemoveMember
}

// duringOutage waits for the cut, completes a change of the far cluster, runs a check, and opens the tunnel again.
func (w *world) duringOutage(tunnel *tunnel, value string, check func()) {
	w.t.Helper()
	w.eventually("a machine is unknown", func(ctx context.Context) error {
		m, err := w.machine(ctx, "cp-2")
		if c := m.GetCondition(v1alpha1.TypeReachable); c.Reason != reasons.ProxyFailed || c.Status != corev1.ConditionUnknown {
			return errors.Join(err, fmt.Errorf("%+v", c))
		}
		return nil
	})
	w.setSysctl(far, value)
	w.eventually("the other site has its change", func(ctx context.Context) error { return w.isRolledOut(ctx, far) })
	check()
	tunnel.open()
}

func (w *world) setSysctl(cluster, value string) {
	w.t.Helper()
	patch := fmt.Sprintf(`{"spec":{"forProvider":{"configPatches":[{"inline":"machine: {sysctls: {vm.swappiness: '%s'}}"}]}}}`, value)
	must(w.t, w.Patch(w.t.Context(), &v1alpha1.TalosCluster{Namespace: namespace, Name: cluster},
		client.RawPatch("application/merge-patch+json", []byte(patch))))
}

func (w *world) isRolledOut(ctx context.Context, cluster string) error {
	c := &v1alpha1.TalosCluster{}
	err := w.Get(ctx, client.ObjectKey{Namespace: namespace, Name: cluster}, c)
	if is := c.GetCondition(v1alpha1.TypeRolledOut); is.Status != corev1.ConditionTrue || is.ObservedGeneration != c.GetGeneration() {
		return errors.Join(err, fmt.Errorf("%s: %s", is.Reason, is.Message))
	}
	return nil
}

// declareSites starts the far site, and declares a cluster in each.
func (w *world) declareSites() {
	t := w.t
	site := inNamespace(t, far)
	site.Stdout = os.Stderr
	stdin, err := site.StdinPipe()
	must(t, errors.Join(err, site.Start()))
	site.Cancel = stdin.Close
	t.Cleanup(func() { _ = site.Wait() })
	ip(t, fmt.Sprint("link add uplink type veth peer name uplink netns ", site.Process.Pid), "address add 192.0.2.1/30 dev uplink",
		"link set uplink up")
	_, err = io.WriteString(stdin, "\n")
	must(t, err)

	w.eventually("ichorctl finds the far machine", func(context.Context) error {
		return w.ichorctl("init", far, "--machines=127.20.0.11", "--proxy=http://ichor:test@192.0.2.2:8888", "--control-planes=1")
	})

	w.endpoint = "https://127.20.0.2:6443"
	w.declareCluster(declared)
	w.create(&corev1.Secret{Namespace: namespace, Name: far, StringData: map[string]string{"username": "ichor", "password": "test\n"}})
	sites := &v1alpha1.ClusterProviderConfig{Name: "sites"}
	sites.Spec.Credentials.Source, sites.Spec.Sites = xpv2.CredentialsSourceNone, []v1alpha1.Site{
		{Name: near, Proxy: "socks5://127.0.0.1:1080", Namespaces: []string{"*"}},
		{
			Name:       far,
			Proxy:      "http://192.0.2.2:8888",
			Namespaces: []string{namespace},
			SecretRef:  &xpv2.SecretReference{Namespace: namespace, Name: far},
		},
	}
	w.create(sites)
	must(t, w.Patch(t.Context(), &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName},
		client.RawPatch("application/merge-patch+json", []byte(`{"spec":{"forProvider":{"site":"near"}}}`))))
	c, err := w.cluster(t.Context())
	must(t, err)
	other := &v1alpha1.TalosCluster{Namespace: namespace, Name: far, Spec: v1alpha1.TalosClusterSpec{ForProvider: c.Spec.ForProvider}}
	other.Spec.ForProvider.Site, other.Spec.ForProvider.ControlPlane.Count = far, 1
	w.create(other)
	w.create(
		&v1alpha1.TalosMachine{Namespace: namespace, Name: far, Spec: v1alpha1.TalosMachineSpec{ForProvider: v1alpha1.TalosMachineParameters{
			ClusterRef: &v1alpha1.ClusterReference{Name: far}, Role: v1alpha1.RoleControlPlane, Approved: true, Site: far,
			Address: w.box("cp-1").Address().String(), Install: v1alpha1.MachineInstall{Disk: "/dev/sda"},
		}}},
	)
}

// serveFarSite runs one machine and Tinyproxy. The first byte of its input announces the link, and the end of the input stops it.
func serveFarSite(t *testing.T) {
	_, err := os.Stdin.Read(make([]byte, 1))
	must(t, err)
	ip(t, "link set lo up", "address add 192.0.2.2/30 dev uplink", "link set uplink up")
	binaries, err := labkube.EnsureBinaries(t.Context(), os.Stderr)
	must(t, err)
	fleet, err := simulator.NewFleet(simulator.Options{
		Dir: t.TempDir(), Subnet: siteSubnet, Scale: scale, Kubernetes: true, Binaries: binaries, EtcdProcesses: true, SharedAPIServer: true,
	})
	must(t, err)
	defer func() { must(t, fleet.Close()) }()
	config := filepath.Join(t.TempDir(), "tinyproxy.conf")
	_, err = fleet.AddMachine(simulator.MachineSpec{Name: far})
	must(t, errors.Join(err, os.WriteFile(config, []byte("Listen 192.0.2.2\nPort 8888\nBasicAuth ichor test\n"), 0o600)))
	defer start(t, "tinyproxy", "-d", "-c", config)()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// A tunnel is the reverse dynamic forwarding of OpenSSH, as the manual describes it.
type tunnel struct {
	t   *testing.T
	dir string
	// cutAt is the method whose next call ends the tunnel before the machine responds, or nil.
	cutAt atomic.Pointer[string]
	stop  atomic.Pointer[func()]
}

func newTunnel(t *testing.T) *tunnel {
	t.Helper()
	n := &tunnel{t: t, dir: t.TempDir()}
	key := filepath.Join(n.dir, "key")
	run(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	config := fmt.Sprintf("HostKey %s\nAuthorizedKeysFile %[1]s.pub\nStrictModes no\nAllowTcpForwarding remote\n", key)
	must(t, errors.Join(os.MkdirAll("/run/sshd", 0o755), os.WriteFile(filepath.Join(n.dir, "sshd_config"), []byte(config), 0o600)))
	n.open()
	return n
}

func (n *tunnel) open() {
	n.stop.Store(new(start(n.t, "ssh", "-F", "none", "-N", "-R", "1080", "-i", filepath.Join(n.dir, "key"), "-o", "ExitOnForwardFailure=yes",
		"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-o", "ProxyCommand=/usr/sbin/sshd -i -f "+filepath.Join(n.dir, "sshd_config"), "root@127.0.0.1")))
}

func (n *tunnel) cutAtCall(call simulator.RPC) {
	if method := n.cutAt.Load(); method != nil && strings.HasSuffix(call.Method, "/"+*method) && n.cutAt.CompareAndSwap(method, nil) {
		(*n.stop.Load())()
	}
}
