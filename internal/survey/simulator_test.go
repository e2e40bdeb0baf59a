package survey

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// A lab is a surveyor with real clients of simulated machines.
type lab struct {
	fleet   *simulator.Fleet
	connect *connect.Connector
	survey  *Surveyor
	cluster *v1alpha1.TalosCluster
	kube    client.Client

	mu    sync.Mutex
	calls map[string]int // by address
}

const simulatorTimeout = 30 * time.Second

// subnet finds loopback addresses on which nobody serves a Talos API.
func subnet(t *testing.T) netip.Prefix {
	t.Helper()
	for range 100 {
		a := netip.AddrFrom4([4]byte{127, byte(20 + rand.IntN(200)), byte(rand.IntN(250)), 0})
		if l, err := net.Listen("tcp", net.JoinHostPort(a.Next().String(), "50000")); err == nil {
			_ = l.Close()
			return netip.PrefixFrom(a, 24)
		}
	}
	t.Fatal("no free subnet")
	return netip.Prefix{}
}

// newLab has a control plane that waits for its bootstrap, a worker, a blank machine, a machine of another cluster, and an
// address where nothing is. Their TalosMachines have the same names. All run this version of Talos.
func newLab(t *testing.T, version string) *lab {
	t.Helper()
	fleet, err := simulator.NewFleet(simulator.Options{Dir: t.TempDir(), Subnet: subnet(t), Scale: 60, Light: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := fleet.Close(); err != nil {
			t.Error(err)
		}
	})
	ours, theirs := bundles(t, version)
	data, err := ours.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	c := cluster()
	c.Spec.ForProvider.Endpoint = "https://127.0.0.1:1"
	site := &v1alpha1.ClusterProviderConfig{Name: "default"}
	site.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	site.Spec.Timeouts.Request = &metav1.Duration{Duration: 2 * time.Second}
	objects := []client.Object{c, site, &corev1.Secret{
		Namespace: home.Namespace, Name: connect.PKISecretName(home.Name),
		Data: map[string][]byte{connect.PKISecretKey: data},
	}}

	l := &lab{fleet: fleet, cluster: c, calls: map[string]int{}}
	for name, m := range map[string]struct {
		bundle *pki.Bundle
		role   string
	}{"cp": {ours, machineconfig.RoleControlPlane}, "worker": {ours, machineconfig.RoleWorker}, "blank": {}, "foreign": {theirs, machineconfig.RoleControlPlane}} {
		spec := simulator.MachineSpec{Name: name, TalosVersion: version}
		if m.bundle != nil {
			spec.Installed, spec.PlatformConfig = true, render(t, m.bundle, name, m.role)
		}
		sim, err := fleet.AddMachine(spec)
		if err != nil {
			t.Fatal(err)
		}
		objects = append(objects, machineObject(name, func(o *v1alpha1.TalosMachine) {
			o.Spec.ForProvider.Address, o.Spec.ForProvider.UUID = sim.Address().String(), sim.UUID()
			if name == "worker" {
				worker(o)
			}
		}))
	}
	objects = append(objects, machineObject("nowhere", func(o *v1alpha1.TalosMachine) {
		o.Spec.ForProvider.Address = "127.0.0.1:1"
	}))

	pool := talos.NewPool(talos.Options{OnCall: func(address, _ string) {
		l.mu.Lock()
		l.calls[address]++
		l.mu.Unlock()
	}})
	t.Cleanup(pool.Close)
	r := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(objects...).Build()
	l.kube, l.connect = r, connect.New(r, pool, clock.RealClock{})
	l.survey = New(r, kit.Unindexed{Reader: r}, l.connect, clock.RealClock{})
	return l
}

// bundles are the PKIs of two clusters that began with this version of Talos.
func bundles(t *testing.T, version string) (ours, theirs *pki.Bundle) {
	t.Helper()
	ours, err := pki.NewBundle(version)
	if err != nil {
		t.Fatal(err)
	}
	if theirs, err = pki.NewBundle(version); err != nil {
		t.Fatal(err)
	}
	return ours, theirs
}

func render(t *testing.T, b *pki.Bundle, name, role string) []byte {
	t.Helper()
	data, err := machineconfig.Render(machineconfig.Input{
		Bundle: b, ClusterName: home.Name, Endpoint: "https://127.0.0.1:1", KubernetesVersion: "v1.35.4", TalosVersion: b.Contract(),
		Role: role, Hostname: name, InstallDisk: "/dev/sda", InstallImage: installer.Spec{Version: b.Contract()}.Default(),
	})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// settled surveys until every simulated machine answers as what it is.
func (l *lab) settled(t *testing.T) (f facts.Cluster) {
	t.Helper()
	kit.Eventually(t, "etcd waits for the bootstrap, and the configurations are saved", func() error {
		controlPlane, workerNode := l.fleet.Machine("cp"), l.fleet.Machine("worker")
		if state, _ := controlPlane.EtcdState(); state != "Preparing" {
			return fmt.Errorf("etcd is %q", state)
		}
		if controlPlane.InstalledConfig() == nil || workerNode.InstalledConfig() == nil {
			return errors.New("a disk has no configuration")
		}
		return nil
	})
	kit.Eventually(t, "three machines respond", func() (err error) {
		if f, err = l.survey.Cluster(t.Context(), home, ""); err != nil {
			t.Fatal(err)
		}
		if known := slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool { return !m.Live.IsKnown() }); len(known) != 3 {
			return fmt.Errorf("the survey has %+v", f.Machines)
		}
		return nil
	})
	return f
}

// TestSimulatedMachines has machines come up with what is rendered for them, in both forms that a configuration can have.
func TestSimulatedMachines(t *testing.T) {
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		t.Run(version, func(t *testing.T) { testSimulatedMachines(t, version) })
	}
}

func testSimulatedMachines(t *testing.T, runs string) {
	l := newLab(t, runs)
	f := l.settled(t)

	var got []string
	for _, m := range f.Machines {
		live, ok := m.Live.Get()
		if !ok {
			got = append(got, m.Name+": unknown")
			continue
		}
		sim := l.fleet.Machine(m.Name)
		if live.UUID != sim.UUID() {
			t.Errorf("UUID of %s: got %q, want %q", m.Name, live.UUID, sim.UUID())
		}
		if boot, ok := live.BootID.Get(); ok && boot != sim.BootID() {
			t.Errorf("boot ID of %s: got %q, want %q", m.Name, boot, sim.BootID())
		}
		version, _ := live.TalosVersion.Get()
		service, _ := live.EtcdService.Get()
		if m.Name == "cp" && !facts.Is(live.EtcdData, false) {
			t.Errorf("%s waits for etcd to be begun, and its data is %v", m.Name, live.EtcdData)
		}
		got = append(
			got,
			fmt.Sprintf(
				"%s: %v %s etcd=%q bootID=%v member=%v",
				m.Name,
				live.Mode == facts.Configured,
				version,
				service,
				live.BootID.IsKnown(),
				live.Member.IsKnown(),
			),
		)
		unknown(t, "node of "+m.Name, m.Node)
	}
	want := []string{
		`blank: false ` + runs + ` etcd="" bootID=false member=false`,
		`cp: true ` + runs + ` etcd="Preparing" bootID=true member=false`,
		`foreign: unknown`,
		`nowhere: unknown`,
		`worker: true ` + runs + ` etcd="" bootID=true member=false`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if got := len(f.Etcd.Views); got != 0 {
		t.Errorf("views of an etcd that does not run: got %d", got)
	}

	for _, r := range l.fleet.Log().Snapshot() {
		if r.Mutating {
			t.Errorf("a survey changed something: %s on %s", r.Method, r.Machine)
		}
		if len(r.Forwarded) > 0 {
			t.Errorf("a call was proxied: %s on %s", r.Method, r.Machine)
		}
	}
}

// An Observe of an unchanged machine takes at most six calls on one connection, as they are counted at the other end.
func TestSimulatedBudget(t *testing.T) {
	l := newLab(t, "v1.13.9")
	f := l.settled(t)
	a, err := l.connect.Cluster(t.Context(), l.cluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range f.Machines {
		if m.Name != "cp" && m.Name != "worker" {
			continue
		}
		o := machineObject(m.Name, func(o *v1alpha1.TalosMachine) {
			o.Spec.ForProvider.Address = m.Address
			if m.Role == facts.Worker {
				worker(o)
			}
		})
		if _, err := l.survey.Machine(t.Context(), o, a); err != nil { // This one asks for the schematic as well.
			t.Fatal(err)
		}
		l.mu.Lock()
		before := l.calls[m.Address]
		l.mu.Unlock()
		log := l.fleet.Log().Snapshot()
		seen, err := l.survey.Machine(t.Context(), o, a)
		if err != nil {
			t.Fatal(err)
		}
		l.mu.Lock()
		counted := l.calls[m.Address] - before
		l.mu.Unlock()
		arrived := l.fleet.Log().Since(log[len(log)-1].Seq)
		peers := map[string]bool{}
		for _, r := range arrived {
			peers[r.Peer] = true
			if r.Mutating {
				t.Errorf("%s: an Observe sent %s, which may change the machine", m.Name, r.Method)
			}
		}
		budget := 6
		if seen.Live.Stage == "booting" {
			budget += 2 // The status of the installer and of the volumes is read too.
		}
		if len(arrived) > budget || counted != len(arrived) || len(peers) != 1 {
			t.Errorf(
				"%s: %d calls arrived (%d counted) over %d connections, want at most %d over one",
				m.Name,
				len(arrived),
				counted,
				len(peers),
				budget,
			)
		}
		config, ok := seen.Config.Get()
		disk, _ := config.OnDisk()
		if want := string(l.fleet.Machine(m.Name).InstalledConfig()); !ok || string(config.Active) != want || string(disk) != want {
			t.Errorf("%s: the configuration read back is not the one that it has (%s)", m.Name, seen.Config.Why())
		}
	}
}

// TestWatchOfASimulatedMachine: what a watch tells is what the next look sees, whatever Talos it is, and a machine that goes down ends it.
func TestWatchOfASimulatedMachine(t *testing.T) {
	for _, version := range []string{"v1.12.8", "v1.13.9", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			l := newLab(t, version)
			l.settled(t)
			a, err := l.connect.Cluster(t.Context(), l.cluster)
			if err != nil {
				t.Fatal(err)
			}
			sim, told, ended := l.fleet.Machine("worker"), make(chan talos.StateDigest, 100), make(chan error, 1)
			go a.Watch(t.Context(), sim.Address().String(), func(g talos.StateDigest) { told <- g }, func(err error) { ended <- err })
			declares := machineObject("worker", worker, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = sim.Address().String() })
			timeout := time.After(simulatorTimeout)
			for same := false; !same; {
				select {
				case g := <-told: // It may still be on its way up.
					o, err := l.survey.Machine(t.Context(), declares, a)
					if err != nil {
						t.Fatal(err)
					}
					config, _ := o.Config.Get()
					same = g == talos.StateDigestOf(config, talos.Status{Stage: o.Live.Stage, Ready: o.Live.Ready, Unmet: o.Unmet})
				case err := <-ended:
					t.Fatalf("the watch ended: %v", err)
				case <-timeout:
					t.Fatal("the watch never told what a look sees")
				}
			}
			sim.PowerOff()
			select {
			case <-ended:
			case <-timeout:
				t.Error("the watch goes on without the machine")
			}
		})
	}
}
