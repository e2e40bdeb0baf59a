package simulator

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/simulator/etcdmember"
	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

// mostNames keeps the certificate of an API server small.
const mostNames = 600

// Binaries are the programs that a simulated cluster's Kubernetes is made of.
type Binaries = labkube.Binaries

// newKubernetes makes a cluster's Kubernetes with the PKI of a control plane's configuration.
func (f *Fleet) newKubernetes(dir string, endpoint netip.AddrPort, cfg config.Config) (kubernetes, error) {
	if f.opts.FakeClusters {
		pki := workload.PKI{Kubernetes: cfg.K8sAPIServerCAConfig().IssuingCA()}
		return workload.NewFake(workload.Options{Endpoint: endpoint, PKI: pki, OnNode: f.nodeChanged})
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot make directory: %w", err)
	}
	if f.opts.Behind.IsValid() {
		endpoint = netip.AddrPortFrom(f.opts.Behind, endpoint.Port())
	}
	network, account := cfg.K8sNetworkConfig(), cfg.K8sServiceAccountConfig()
	return workload.New(workload.Options{
		Dir:      dir,
		Tools:    f.opts.Binaries,
		Endpoint: endpoint,
		Names:    slices.Concat(cfg.K8sAPIServerConfig().CertSANs(), f.addresses()),
		PKI: workload.PKI{
			Kubernetes: cfg.K8sAPIServerCAConfig().IssuingCA(), Aggregator: cfg.K8sAggregatorCAConfig().IssuingCA(),
			Etcd: cfg.Cluster().Etcd().CA(), ServiceAccount: account.IssuingKey(),
		},
		PodSubnets:     texts(network.PodCIDRs()),
		ServiceSubnets: texts(network.ServiceCIDRs()),
		Scale:          f.opts.Scale,
		Still:          f.opts.Light,
		OnNode:         f.nodeChanged,
		Log:            f.log,
	})
}

// texts writes ranges as they are written in configurations.
func texts(ranges []netip.Prefix) []string {
	out := make([]string, 0, len(ranges))
	for _, r := range ranges {
		out = append(out, r.String())
	}
	return out
}

// addresses are those at which the API server may be asked for: of the machines there are, and of those to come.
func (f *Fleet) addresses() []string {
	out := []string{}
	for _, m := range f.Machines() {
		out = append(out, m.spec.Address.String())
	}
	for at := f.opts.Subnet.Masked().Addr().Next(); f.opts.Subnet.Contains(at) && len(out) < mostNames; at = at.Next() {
		out = append(out, at.String())
	}
	return out
}

// newEtcdMember makes the etcd of one boot, with the etcd PKI of the machine's own configuration.
func (f *Fleet) newEtcdMember(s *system) (etcdService, error) {
	if f.opts.FakeClusters {
		return &memoryEtcd{s: s}, nil
	}
	cfg := s.activeConfig()
	if cfg == nil || cfg.Cluster() == nil {
		return nil, errors.New("the machine has no etcd PKI")
	}
	svc, err := etcdmember.New(etcdmember.Options{
		DataDir:      s.m.disks.etcdDir(),
		KeepsDataDir: atLeast(s.version, "v1.14"),
		PKIDir:       filepath.Join(s.m.fleet.opts.Dir, s.m.spec.Name, "pki"),
		SnapshotPath: s.m.disks.etcdSnapshot(),
		Binary:       s.etcdBinary(),
		Output:       filepath.Join(s.m.fleet.opts.Dir, s.m.spec.Name, "etcd.log"),
		Hostname:     s.hostname(),
		Address:      s.m.spec.Address,
		CA:           cfg.Cluster().Etcd().CA(),
		Endpoints:    func() []netip.Addr { return f.discovery.controlPlanes(clusterIDOf(cfg)) },
		Scale:        f.opts.Scale,
		OnChange:     func(etcdmember.Status) { s.kick() },
		Exits:        etcdExits(s.version, cfg.Cluster().Etcd().ExtraArgs()),
		Refusal:      etcdRefusal(s.version, cfg.Cluster().Etcd().ExtraArgs()),
		// Peers see no difference between a member that is cut off and one that is stopped.
		Faults: func(name string) bool { return s.m.faults.has(name) || (name == FaultEtcdStopped && s.isCutOff()) },
		Log:    f.log,
	})
	if err != nil {
		return nil, fmt.Errorf("cannot make etcd of machine %q: %w", s.m.spec.Name, err)
	}
	return member{svc}, nil
}

// etcdBinary is the etcd that this boot runs as a child process; empty if it is the 3.6 inside this program.
func (s *system) etcdBinary() string {
	binaries := s.m.fleet.opts.Binaries
	if s.hasEtcd37() {
		s.m.ranEtcd37.Store(true)
		return binaries.Etcd37
	}
	// An older etcd may panic over the data of a newer one, which must end nothing else.
	if s.m.ranEtcd37.Load() || s.m.fleet.opts.EtcdProcesses {
		return binaries.Etcd
	}
	return ""
}

// hasEtcd37 reports whether the machine runs the etcd of Talos 1.14, and not one that only says so.
func (s *system) hasEtcd37() bool {
	return atLeast(s.version, "v1.14") && s.m.fleet.opts.Binaries.Etcd37 != ""
}

// etcdExits is what becomes of an etcd with these arguments. Talos reads them only when a boot starts it.
func etcdExits(talos string, extra map[string][]string) error {
	etcd := "v3.6"
	if atLeast(talos, "v1.14") {
		etcd = "v3.7"
	}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if !known("etcd", name, etcd) {
			return errors.New(`task "etcd" failed: exit code 2`)
		}
	}
	return nil
}

// etcdRefusal returns the error of Talos for an extra argument that it sets itself.
func etcdRefusal(talos string, extra map[string][]string) error {
	denied := "name data-dir listen-peer-urls listen-client-urls auto-tls client-cert-auth cert-file key-file trusted-ca-file " +
		"peer-auto-tls peer-client-cert-auth peer-cert-file peer-key-file peer-trusted-ca-file "
	if atLeast(talos, "v1.14") {
		denied += "feature-gates listen-client-http-urls tls-min-version watch-progress-notify-interval"
	} else {
		denied += "experimental-initial-corrupt-check experimental-compact-hash-check-enabled experimental-watch-progress-notify-interval"
	}
	_, err := mergeArgs(nil, extra, mergePolicy{denied: strings.Fields(denied)})
	return err
}

// A member is a real etcd as the rest of a machine sees it.
type member struct{ *etcdmember.Service }

func (m member) state() etcdState { return etcdState(m.Status()) }
