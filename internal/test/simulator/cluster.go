package simulator

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

const etcdClientPort = 2379

// A kubernetes is one cluster's Kubernetes.
type kubernetes interface {
	SetAPIServers(servers []workload.APIServer)
	Crashes(apiServer string) bool
	IsSchedulerUnready(node string) bool
	SetNode(n workload.Node)
	RemoveNode(machine string)
	Node(name string) (*corev1.Node, bool)
	NodeReady(name string) (ready, known bool)
	NodeAddresses() []string
	Kubeconfig() []byte
	Close()
}

// A workloadCluster is what the machines with one cluster ID form.
type workloadCluster struct {
	id      string
	mu      sync.Mutex
	kube    kubernetes           // nil without Kubernetes, or before the first control plane
	members []netip.AddrPort     // healthy ones of etcd, as long as any control plane runs an API server
	servers []workload.APIServer // those that run
	upgrade sync.Mutex           // stands for the mutex in etcd that serialises the checks of upgrades
	flannel atomic.Bool          // a control plane has deployed Flannel

	election election

	// trust has the distinct CA settings of the API servers that ran most recently.
	trust []apiServerTrust
}

func (f *Fleet) cluster(id string) *workloadCluster {
	f.mu.Lock()
	defer f.mu.Unlock()

	c := f.clusters[id]
	if c == nil {
		c = &workloadCluster{id: id}
		f.clusters[id] = c
	}
	return c
}

func (f *Fleet) closeClusters() {
	f.mu.Lock()
	clusters := make([]*workloadCluster, 0, len(f.clusters))
	for _, c := range f.clusters {
		clusters = append(clusters, c)
	}
	f.mu.Unlock()
	for _, c := range clusters {
		c.mu.Lock()
		kube := c.kube
		c.kube = nil
		c.mu.Unlock()
		if kube != nil {
			kube.Close()
		}
	}
}

// systems are the running boots of a cluster's machines.
func (f *Fleet) systems(clusterID string) []*system {
	out := []*system{}
	if f.opts.FakeClusters { // Searching all machines would be quadratic in the number of clusters.
		for _, a := range f.discovery.list(clusterID) {
			if a.owner.ctx.Err() == nil {
				out = append(out, a.owner)
			}
		}
		return out
	}
	for _, m := range f.Machines() {
		if s := m.system(); s != nil && clusterID != "" && s.clusterID() == clusterID {
			out = append(out, s)
		}
	}
	return out
}

// etcdChanged works out which members and which API servers the cluster has, and tells its machines.
func (f *Fleet) etcdChanged(s *system) {
	id := s.clusterID()
	if id == "" || f.opts.Light && !s.isControlPlane() {
		return
	}
	systems := f.systems(id)
	members, servers := f.serving(systems)
	c := f.cluster(id)
	c.updateTrust(systems)
	c.mu.Lock()
	same := slices.Equal(c.members, members)
	if !reflect.DeepEqual(c.servers, servers) && c.kube != nil {
		c.kube.SetAPIServers(servers)
	}
	c.members, c.servers = members, servers
	c.mu.Unlock()
	if same {
		return
	}
	for _, other := range systems {
		if other != s && (!f.opts.Light || !f.opts.Kubernetes || other.isControlPlane()) {
			other.kick()
		}
	}
}

// serving are the healthy members of etcd, if any control plane runs an API server, and the API servers. One needs the member of its
// own machine: it is killed when that stops, and started when Talos offers its static pod again.
func (f *Fleet) serving(systems []*system) (members []netip.AddrPort, servers []workload.APIServer) {
	for _, s := range systems {
		if s.m.faults.has(FaultKubernetesDown) {
			return nil, nil
		}
		st, ok := s.etcdState()
		if !ok || st.State != svcRunning || s.ctx.Err() != nil || s.isCutOff() {
			continue
		}
		if st.Healthy && !st.Learner {
			members = append(members, netip.AddrPortFrom(s.m.spec.Address, etcdClientPort))
		}
		if server, runs := s.apiServer(); runs {
			servers = append(servers, server)
		}
	}
	if len(servers) == 0 {
		return nil, nil
	}
	slices.SortFunc(members, netip.AddrPort.Compare)
	if f.opts.SharedAPIServer {
		servers = share(servers, members)
	}
	return members, servers
}

// apiServer is the machine's API server, if it runs.
func (s *system) apiServer() (workload.APIServer, bool) {
	c, runs := s.pods.apiServer()
	if !runs {
		return workload.APIServer{}, false
	}
	server := workload.APIServer{
		Name: s.m.spec.Name, Started: c.since,
		Version: imageVersion(c.manifest.Spec.Containers[0].Image), Args: c.manifest.Spec.Containers[0].Command[1:],
		Etcd: []netip.AddrPort{netip.AddrPortFrom(s.m.spec.Address, etcdClientPort)},
	}
	server.Issuing, server.Accepted = s.activeConfig().K8sAPIServerCAConfig().IssuingCA(), []byte(acceptedRoots(s.activeConfig()))
	if time.Since(c.since) >= s.scaled(containerStart+apiServerStart) {
		port := s.activeConfig().K8sAPIServerConfig().APIPort()
		server.Addresses = []netip.AddrPort{netip.AddrPortFrom(s.m.spec.Address, uint16(port))} // Talos checked the configuration
	}
	return server, true
}

// share is one API server on all healthy members, which answers for each of them. It stays as it is when they get another version, since
// nobody else would answer meanwhile.
func share(servers []workload.APIServer, members []netip.AddrPort) []workload.APIServer {
	if len(members) == 0 {
		return nil
	}
	shared := workload.APIServer{Name: "shared", Etcd: members}
	for _, s := range servers {
		if slices.Contains(members, s.Etcd[0]) {
			shared.Addresses = append(shared.Addresses, s.Addresses...)
		}
	}
	return []workload.APIServer{shared}
}

// memberHealthy reports whether the machine with that hostname runs a healthy etcd.
func (f *Fleet) memberHealthy(clusterID, hostname string) bool {
	for _, s := range f.systems(clusterID) {
		if s.hostname() == hostname {
			st, ok := s.etcdState()
			return ok && st.Healthy
		}
	}
	return false
}

// lockUpgrade takes the cluster's upgrade mutex, or reports that somebody holds it.
func (f *Fleet) lockUpgrade(clusterID string) (release func(), ok bool) {
	c := f.cluster(clusterID)
	if !c.upgrade.TryLock() {
		return nil, false
	}
	return c.upgrade.Unlock, true
}

// trustd returns the CA of a running control plane that would issue a certificate to a worker with this configuration: it must
// have the same token, and a CA that the worker trusts. It returns nil if no such machine is reachable.
func (f *Fleet) trustd(cfg config.Config) *x509.PEMEncodedCertificateAndKey {
	want := cfg.Machine().Security()
	if want.IssuingCA() == nil {
		return nil
	}
	trusted := slices.Clone(want.IssuingCA().Crt)
	for _, ca := range want.AcceptedCAs() {
		trusted = append(trusted, ca.Crt...)
	}
	for _, s := range f.controlPlanes(clusterIDOf(cfg)) {
		svc, ok := s.services.get("trustd")
		if !ok || svc.state != svcRunning || s.isCutOff() {
			continue
		}
		have := s.activeConfig().Machine().Security()
		ca := have.IssuingCA()
		if have.Token() == want.Token() && ca != nil && len(ca.Key) > 0 && bytes.Contains(trusted, bytes.TrimSpace(ca.Crt)) {
			return ca
		}
	}
	return nil
}

func (s *system) nodeLabels() map[string]string {
	cfg := s.activeConfig()
	if cfg == nil || cfg.K8sNodeConfig() == nil {
		return nil
	}
	return cfg.K8sNodeConfig().Labels()
}

// nodeTaints reads Talos's form of a taint: key, and value and effect as "value:effect" or "effect" alone.
func nodeTaints(log *slog.Logger, cfg config.Config) []corev1.Taint {
	taints := []corev1.Taint{}
	for key, text := range cfg.K8sNodeConfig().Taints() {
		value, effect, ok := strings.Cut(text, ":")
		if !ok {
			value, effect = "", text
		}
		if key == constants.LabelNodeRoleControlPlane && value == "" && effect == constants.TaintEffectNoSchedule {
			continue // That is what a Node is told by not being schedulable.
		}
		if effect == "" {
			log.Warn("ignoring a taint without effect", "key", key)
			continue
		}
		taints = append(taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
	}
	slices.SortFunc(taints, func(a, b corev1.Taint) int { return strings.Compare(a.Key, b.Key) })
	return taints
}

// schedulable reports whether a control plane takes ordinary pods.
func schedulable(cfg config.Config) bool {
	return cfg.K8sNodeConfig().Taints()[constants.LabelNodeRoleControlPlane] != constants.TaintEffectNoSchedule
}

// startKubernetes makes the cluster's Kubernetes from a control plane's configuration, once.
func (f *Fleet) startKubernetes(id string, cfg config.Config) error {
	endpoint, err := loopbackEndpoint(cfg)
	if err != nil {
		return err
	}
	c := f.cluster(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kube != nil {
		return nil
	}
	kube, err := f.newKubernetes(filepath.Join(f.opts.Dir, "kubernetes", dirName(id)), endpoint, cfg)
	if err != nil {
		return fmt.Errorf("cannot start Kubernetes of cluster %q: %w", cfg.K8sClusterConfig().ClusterName(), err)
	}
	c.kube = kube
	kube.SetAPIServers(c.servers)
	return nil
}

// dirName makes a path element of a cluster ID, which is base64.
func dirName(id string) string {
	return strings.NewReplacer("/", "_", "+", "-", "=", "").Replace(id)
}

// loopbackEndpoint is where the declared endpoint leads; it must be an address that this simulation can bind.
func loopbackEndpoint(cfg config.Config) (netip.AddrPort, error) {
	c := cfg.K8sClusterConfig()
	if c == nil {
		return netip.AddrPort{}, errors.New("the cluster has no endpoint")
	}
	u := c.ClusterEndpoint()
	addr, err := netip.ParseAddr(u.Hostname())
	if err != nil || !addr.IsLoopback() {
		return netip.AddrPort{}, fmt.Errorf("endpoint %q is not a loopback address", u)
	}
	port := uint64(443)
	if u.Port() != "" {
		if port, err = strconv.ParseUint(u.Port(), 10, 16); err != nil {
			return netip.AddrPort{}, fmt.Errorf("endpoint %q has no valid port: %w", u, err)
		}
	}
	return netip.AddrPortFrom(addr, uint16(port)), nil
}
