package wiring

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

const (
	talosVersion = "v1.13.9"
	endpoint     = "https://127.0.0.1:1"
	// sharedHost is in the certificate of every machine, as the address of a machine is after it has received that address.
	sharedHost = "127.0.0.1"
)

var nextInstaller = installer.Spec{Version: "v1.13.10"}.Default()

// An environment holds simulated machines and the PKI of their cluster.
type environment struct {
	t      *testing.T
	fleet  *simulator.Fleet
	bundle *pki.Bundle
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newEnvironment(t *testing.T) *environment {
	t.Helper()
	subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{127, byte(20 + rand.IntN(200)), byte(rand.IntN(250)), 0}), 24)
	fleet, err := simulator.NewFleet(simulator.Options{Dir: t.TempDir(), Subnet: subnet, Scale: 600, Light: true})
	must(t, err)
	t.Cleanup(func() { must(t, fleet.Close()) })
	bundle, err := pki.NewBundle("v1.6.0") // This version has no RSA key, which is slow to generate.
	must(t, err)
	return &environment{t: t, fleet: fleet, bundle: bundle}
}

func (e *environment) render(name string) []byte {
	e.t.Helper()
	config, err := machineconfig.Render(machineconfig.Input{
		Bundle: e.bundle, ClusterName: "prod", Endpoint: endpoint, KubernetesVersion: "v1.35.4", TalosVersion: talosVersion,
		Role: machineconfig.RoleControlPlane, Hostname: name, InstallDisk: "/dev/sda", CertSANs: []string{sharedHost},
		InstallImage: installer.Spec{Version: talosVersion}.Default(),
	})
	must(e.t, err)
	return config
}

func (e *environment) add(spec simulator.MachineSpec) *simulator.Machine {
	e.t.Helper()
	spec.TalosVersion = talosVersion
	m, err := e.fleet.AddMachine(spec)
	must(e.t, err)
	return m
}

func (e *environment) addConfigured(name string) *simulator.Machine {
	e.t.Helper()
	return e.add(simulator.MachineSpec{Name: name, Installed: true, PlatformConfig: e.render(name)})
}

// newRun returns a run for a machine at an address, after the machine has started. onCall runs before each later call, and may be nil.
func (e *environment) newRun(t *testing.T, m *simulator.Machine, address string, onCall func(method string)) *run {
	t.Helper()
	pki, err := e.bundle.Marshal()
	must(t, err)
	cluster := &v1alpha1.TalosCluster{Namespace: "metal", Name: "prod"}
	cluster.Spec.ForProvider.Endpoint = endpoint
	object := &v1alpha1.TalosMachine{Namespace: "metal", Name: m.Name()}
	object.Spec.ForProvider.Address = address
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	config.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	for _, o := range []client.Object{cluster, object, config, &corev1.Secret{
		Namespace: "metal", Name: connect.PKISecretName("prod"),
		Data: map[string][]byte{connect.PKISecretKey: pki},
	}} {
		must(t, kube.Create(t.Context(), o))
	}
	open := func(onCall func(method string)) *connect.Access {
		pool := talos.NewPool(talos.Options{OnCall: func(_, method string) {
			if onCall != nil {
				onCall(method)
			}
		}})
		t.Cleanup(pool.Close)
		access, err := connect.New(kube, pool, clock.RealClock{}).Cluster(t.Context(), cluster)
		must(t, err)
		return access
	}

	running, bootID := e.prepare(t, open(nil), m)
	r := &run{t: t, clients: clients{Access: open(onCall)}, background: act.NewBackground()}
	t.Cleanup(r.background.Stop)
	target := facts.Machine{
		ID: "uid", Name: m.Name(), Live: facts.Of(facts.Live{BootID: facts.Of(bootID)}),
		Address: address, UUID: m.UUID(),
	}
	r.actor, r.job = act.New(kube, clock.RealClock{}, r.background), act.Job{
		By: facts.Disruption{Kind: v1alpha1.TalosMachineKind, UID: "uid", Purpose: "test"}, Lock: heldLock{}, Target: target,
		Facts: facts.Cluster{
			Source: facts.Survey, Bootstrapped: m.UUID(), Machines: []facts.Machine{target},
			Etcd: facts.Etcd{Views: []facts.View{{Machine: target.ID, Healthy: facts.Of(true)}}},
		},
		Clients: r.clients, Object: object, TalosCluster: cluster, Recorder: noRecorder{},
		Install: act.Install{UUID: m.UUID(), Config: e.render(m.Name())},
		Snapshot: act.Snapshot{Send: func(_ context.Context, upload func(func(io.Writer) error) error) error {
			return upload(func(to io.Writer) error { _, err := to.Write([]byte("data")); return err })
		}},
		Change: act.Change{
			Config: running, Before: running, Runs: running, TryFor: 24 * time.Hour, Talos: act.Upgrade{Image: nextInstaller},
			Record: v1alpha1.ChangeRecord{Change: "change"},
		},
	}
	return r
}

// prepare waits until a machine responds, and returns its configuration and boot ID if it is configured. It stages that configuration, so
// that a try needs only one call.
func (e *environment) prepare(t *testing.T, a *connect.Access, m *simulator.Machine) (running []byte, bootID string) {
	t.Helper()
	kit.Eventually(t, m.Name()+" responds", func() error {
		if _, err := a.Maintenance(m.Address().String(), "").System(t.Context()); talos.ClassOf(err) != talos.CertificateRequired {
			return err
		}
		api := a.Machine(m.Address().String())
		config, err := api.Config(t.Context())
		if err != nil {
			return err
		}
		running = config.Active
		if bootID, err = api.BootID(t.Context()); err != nil {
			return err
		}
		err = api.ApplyConfig(t.Context(), running, talos.Staged)
		return err
	})
	return running, bootID
}

// A run executes steps on one machine with the clients of the product.
type run struct {
	t          *testing.T
	clients    clients
	background *act.Background
	actor      *act.Actor
	job        act.Job
}

// do executes a step and waits for its background call.
func (r *run) do(s step.Step) (err error) {
	r.t.Helper()
	j := r.job
	if s == fetchImages {
		target := act.Target{ID: j.Target.ID, Name: j.Target.Name, UUID: j.Target.UUID}
		_, err = r.actor.FetchImages(r.t.Context(), target, r.clients, j.Target.Address, act.Images{For: "test", System: []string{nextInstaller}})
	} else {
		if s == step.RemoveMember {
			j.Target.ID = "dead" // The machine is then a peer.
		}
		j.Facts.TakenAt = time.Now()
		d := step.NewTarget(j.Facts, j.Target).Act(s, "")
		d.Member = 0xa1
		err = r.actor.Do(r.t.Context(), j, d)
	}
	kit.Eventually(r.t, "the background call has ended", func() error {
		if r.background.Running(j.By.String()) || r.background.Running("images of "+string(j.Target.ID)) {
			return errors.New("it is running")
		}
		return nil
	})
	return err
}

// heldLock is a cluster lock that is never lost.
type heldLock struct{}

func (heldLock) Check(context.Context) error            { return nil }
func (heldLock) Begin(context.Context) error            { return nil }
func (heldLock) MarkIrreversible(context.Context) error { return nil }
func (heldLock) RenewWhile(ctx context.Context, fn func(context.Context) error) error {
	return fn(ctx)
}

type noRecorder struct{}

func (noRecorder) Record(context.Context, step.Act, facts.Cluster) error { return nil }

// A movingAddress forwards connections to the machine that currently has the address.
type movingAddress struct {
	net.Addr

	mu      sync.Mutex
	machine *simulator.Machine
	moved   bool
	// open maps each client connection to a channel that is closed when the client has closed the connection.
	open map[*net.TCPConn]chan struct{}
}

func newMovingAddress(t *testing.T, m *simulator.Machine) *movingAddress {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(sharedHost)})
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	a := &movingAddress{Addr: l.Addr(), machine: m, open: map[*net.TCPConn]chan struct{}{}}
	go func() {
		for c, err := l.AcceptTCP(); err == nil; c, err = l.AcceptTCP() {
			go a.forward(c)
		}
	}()
	return a
}

func (a *movingAddress) forward(c *net.TCPConn) {
	closed := make(chan struct{})
	a.mu.Lock()
	to := net.JoinHostPort(a.machine.Address().String(), "50000")
	a.open[c] = closed
	a.mu.Unlock()
	if server, err := net.Dial("tcp", to); err == nil {
		go func() { _, _ = io.Copy(c, server) }()
		_, _ = io.Copy(server, c)
		_ = server.Close()
	}
	_ = c.Close()
	close(closed)
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, c)
}

// moveTo gives the address to another machine. It ends the established connections, and waits until the client has noticed that.
func (a *movingAddress) moveTo(m *simulator.Machine) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.machine, a.moved = m, true
	for c, closed := range a.open {
		_ = c.CloseWrite()
		<-closed
	}
}

func (a *movingAddress) hasMoved() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.moved
}

func (a *movingAddress) hasConnections() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.open) > 0
}
