package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/crypto/x509"
	"golang.org/x/mod/semver"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// An APIServer says how a kube-apiserver runs: that of one control plane, or one that stands for those of several.
type APIServer struct {
	// Name tells it from the others.
	Name string

	// Started is when: another time is another process.
	Started time.Time

	// Version of its image, such as v1.35.4, or empty for the default. A version that is not in Binaries.Releases is emulated.
	Version string

	// Args are the flags of its static pod. Those that only make sense on the machine itself are left out.
	Args []string

	// Etcd are the members that it goes to; on Talos its own one.
	Etcd []netip.AddrPort

	// Addresses at which it is asked for.
	Addresses []netip.AddrPort

	// Issuing is the authority of its certificate, and Accepted are the certificates, in PEM, of others whose clients it accepts, too.
	// Default: the authority that the cluster began with.
	Issuing  *x509.PEMEncodedCertificateAndKey
	Accepted []byte
}

const (
	// healthPeriod is the time between two health checks of an API server.
	healthPeriod = time.Second

	// mostFailures is how many checks an API server may fail one after another: a busy machine fails one now and then.
	mostFailures = 3

	// A program that ends is started again after restartDelay, the next time after twice as long, and so on.
	restartDelay, longestDelay = 500 * time.Millisecond, 30 * time.Second
)

// An apiServer keeps one kube-apiserver running. The cluster's lock guards what changes.
type apiServer struct {
	c    *Cluster
	stop context.CancelFunc
	port *labkube.Port // where the process listens, behind its addresses
	etcd *balancer     // the machine's own loopback address of etcd, as the process sees it

	spec    APIServer
	up      bool // it was ready since it was started, and runs
	healthy bool // it says so
	crashed bool // it ended by itself, and was not ready since
}

// SetAPIServers says which API servers run now. One that was not named before is started, one that is named no more is killed.
// Kubernetes is there while any of them is.
func (c *Cluster) SetAPIServers(specs []APIServer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life.Err() != nil {
		return
	}
	for name, s := range c.servers {
		if !slices.ContainsFunc(specs, func(spec APIServer) bool { return spec.Name == name && spec.Started.Equal(s.spec.Started) }) {
			s.stop()
			delete(c.servers, name)
		}
	}
	for _, spec := range specs {
		s := c.servers[spec.Name]
		if s == nil {
			var err error
			if s, err = c.startServer(spec); err != nil {
				c.log.Error("cannot start an API server", "name", spec.Name, "error", err)
				continue
			}
			c.servers[spec.Name] = s
		}
		s.spec = spec
		s.etcd.set(spec.Etcd)
	}
	c.followRootCA(specs)
	c.follow()
}

// followRootCA restarts the controller manager when all control planes issue certificates from another CA. Talos gives it only that CA.
func (c *Cluster) followRootCA(specs []APIServer) {
	differs := func(s APIServer) bool { return s.Issuing == nil || !bytes.Equal(s.Issuing.Crt, specs[0].Issuing.Crt) }
	if len(specs) == 0 || slices.ContainsFunc(specs, differs) || bytes.Equal(c.rootCA, specs[0].Issuing.Crt) {
		return
	}
	if c.rootCA = specs[0].Issuing.Crt; c.lost != nil {
		c.lost()
	}
}

// Crashes reports whether the API server of that name ends whenever it is started.
func (c *Cluster) Crashes(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.servers[name]
	return s != nil && s.crashed
}

// follow lets everything follow from the API servers that there are. The caller holds the cluster's lock.
func (c *Cluster) follow() {
	c.route()
	switch {
	case c.served():
		signal(c.wake)
	case c.lost != nil:
		c.lost()
		c.session = nil // What it knew is not known any more; it may take a while to end.
	}
}

// served reports whether any API server is up. The caller holds the cluster's lock.
func (c *Cluster) served() bool {
	for _, s := range c.servers {
		if s.up {
			return true
		}
	}
	return false
}

// startServer takes the ports of an API server and runs it in the background. The caller holds the cluster's lock.
func (c *Cluster) startServer(spec APIServer) (*apiServer, error) {
	port, err := labkube.ReservePort()
	if err != nil {
		return nil, err
	}
	etcdPort, err := labkube.ReservePort()
	if err != nil {
		port.Release()
		return nil, err
	}
	etcd, err := newBalancer(etcdPort.Loopback())
	if err != nil {
		port.Release()
		etcdPort.Release()
		return nil, err
	}
	ctx, cancel := context.WithCancel(c.life)
	s := &apiServer{c: c, stop: cancel, port: port, etcd: etcd, spec: spec}
	c.running.Go(func() {
		defer cancel()
		defer etcdPort.Release()
		defer port.Release()
		defer etcd.close()
		s.run(ctx, spec)
	})
	return s, nil
}

// run starts the process again and again, as a kubelet does, until ctx ends.
func (s *apiServer) run(ctx context.Context, spec APIServer) {
	for delay := restartDelay; ; delay = min(2*delay, longestDelay) {
		err := s.serve(ctx, spec)
		if ctx.Err() != nil {
			return
		}
		s.c.log.Error("an API server ended and is started again", "name", spec.Name, "error", err)
		if s.note(func() { s.up, s.healthy, s.crashed = false, false, true }) {
			delay = restartDelay
		}
		pause(ctx, delay)
	}
}

// note changes what is known of the server, lets everything follow from it, and reports whether the server was up before.
func (s *apiServer) note(change func()) (wasUp bool) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	wasUp = s.up
	change()
	s.c.follow()
	return wasUp
}

// serve runs one process to its end.
func (s *apiServer) serve(ctx context.Context, spec APIServer) (err error) {
	api, err := s.c.startAPIServer(ctx, spec, s.port.Loopback(), s.etcd.at)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, api.Kill()) }()
	s.note(func() { s.up, s.healthy, s.crashed = true, true, false })

	ticker := time.NewTicker(healthPeriod)
	defer ticker.Stop()
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-api.Died():
			return api.Err()
		case <-ticker.C:
		}
		if failures++; api.Ready(ctx) == nil {
			failures = 0
		}
		if healthy := failures < mostFailures; healthy != s.healthy { // nobody else writes it
			s.note(func() { s.healthy = healthy })
		}
	}
}

func (c *Cluster) startAPIServer(ctx context.Context, spec APIServer, at, etcd netip.AddrPort) (*labkube.APIServer, error) {
	client, err := keyPair(c.o.PKI.Etcd).Issue(labkube.Leaf{CommonName: "kube-apiserver"})
	if err != nil {
		return nil, err
	}
	pki := c.pki()
	if spec.Issuing != nil {
		pki.CA = keyPair(spec.Issuing)
	}
	args := []string{
		"--authorization-mode=Node", // besides RBAC
		"--enable-admission-plugins=NodeRestriction",
		fmt.Sprintf("--default-not-ready-toleration-seconds=%d", c.clock.tolerationSeconds()),
		fmt.Sprintf("--default-unreachable-toleration-seconds=%d", c.clock.tolerationSeconds()),
	}
	if c.o.Still { // It taints each new Node until the node controller has looked at it, at twenty a second.
		args = append(args, "--disable-admission-plugins=TaintNodesByCondition")
	}
	binary, emulation := c.program(c.o.Tools.APIServer, spec.Version)
	return labkube.StartAPIServer(ctx, labkube.APIServerOptions{
		Binary:          binary,
		Dir:             filepath.Join(c.o.Dir, spec.Name),
		Bind:            at,
		PKI:             pki,
		Accepts:         slices.Concat(spec.Accepted, c.own.Cert),
		Etcd:            labkube.EtcdClient{Endpoints: []string{"https://" + etcd.String()}, CA: c.o.PKI.Etcd.Crt, Pair: client},
		ServiceCIDRs:    c.o.ServiceSubnets,
		Names:           append([]string{c.o.Endpoint.Addr().String()}, c.o.Names...),
		ServiceAccounts: true,
		Args:            slices.Concat(args, emulation, portable(spec.Args)),
	})
}

// program returns the real release of a Kubernetes program, or else the default program with the arguments that emulate that version.
func (c *Cluster) program(standard, version string) (binary string, args []string) {
	if dir, ok := c.o.Tools.Releases[version]; ok {
		return filepath.Join(dir, filepath.Base(standard)), nil
	}
	return standard, emulated(version)
}

// Minor versions that the program can serve as: its own, and three before.
const oldestKubernetes, newestKubernetes = "v1.33", "v1.36"

// emulated has the program serve the API of another minor version, with the features and the kinds of that one. What is older or newer
// than it can be is served as the nearest.
func emulated(version string) []string {
	minor := semver.MajorMinor(version)
	switch {
	case minor == "", semver.Compare(minor, newestKubernetes) >= 0:
		return nil
	case semver.Compare(minor, oldestKubernetes) < 0:
		minor = oldestKubernetes
	}
	return []string{"--emulated-version=" + strings.TrimPrefix(minor, "v")}
}

// portable are the arguments of a static pod that mean the same here as on its machine: not where the server listens and finds
// etcd, and no files.
func portable(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		name, value, _ := strings.Cut(arg, "=")
		return slices.Contains([]string{"--advertise-address", "--bind-address", "--etcd-servers", "--secure-port"}, name) ||
			strings.HasPrefix(value, "/")
	})
}
