// Package fakecluster is an in-memory cluster: machines that serve the Talos API, their etcd and their Kubernetes API. It must never
// import the packages whose tests use it, because that would create an import cycle.
package fakecluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// ErrKilled is what every call answers once the process was killed.
var ErrKilled = errors.New("the process was killed")

// A Cluster is machines with their etcd, and the Kubernetes cluster that they form. Every write is counted; after the write with the
// number DieAt, every call fails, as it does for a process that was killed right after that write. Whoever changes it while something
// runs in the background locks it.
type Cluster struct {
	sync.Mutex
	t *testing.T

	// id and clock are set in a detailed cluster.
	id    string
	clock clock.PassiveClock

	Machines []*Machine
	// Members maps the IDs of the etcd members to their names.
	Members map[uint64]string
	Leader  uint64
	Alarms  []talos.Alarm
	peers   map[uint64]peer
	lastID  uint64

	// Manifests are the bootstrap manifests of all control planes.
	Manifests []talos.Manifest
	// KubeletVersion is the version that new Nodes report.
	KubeletVersion string
	Kube           *kubefake.Clientset
	// KubeErr is what the Kubernetes API answers to everything, if set.
	KubeErr error
	// OpenError, if set, is returned when a survey opens the cluster.
	OpenError error

	Writes []string
	DieAt  int
	// dead is read by whatever runs in the background, too.
	dead atomic.Bool
	// Teardown is true once etcd may lose its quorum.
	Teardown bool
	// Leaderless is true while the members of etcd have not found each other.
	Leaderless bool
	// OnWrite, if set, is what happens besides at each write.
	OnWrite func(what string)
	// OnConfig, if set, is what a configuration does to a machine that takes it on without a reboot.
	OnConfig func(*Machine)
}

// New returns a cluster without machines. Its machines treat configurations as opaque bytes, and boot and join etcd in one Settle.
func New(t *testing.T) *Cluster {
	// NewClientset tracks managed fields, which rebuilds a REST mapper for every write.
	c := &Cluster{t: t, Members: map[uint64]string{}, peers: map[uint64]peer{}, Kube: kubefake.NewSimpleClientset()}
	c.Kube.PrependReactor("list", "pods", c.podsOf)
	c.Kube.PrependReactor("list", "namespaces", c.listRevision)
	c.Kube.PrependReactor("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		c.Lock()
		defer c.Unlock()
		if c.Dead() {
			return true, nil, ErrKilled
		}
		if c.KubeErr != nil {
			return true, nil, c.KubeErr
		}
		if verb := a.GetVerb(); verb != "get" && verb != "list" && verb != "watch" {
			c.Wrote(strings.TrimSuffix(fmt.Sprintf("kubernetes: %s %s %s", verb, a.GetResource().Resource, a.GetSubresource()), " "))
		}
		return false, nil, nil
	})
	return c
}

// NewDetailed returns a cluster for tests of the whole provider. Its machines take their cluster ID, role and hostname from their
// configuration, pass through the booting stage, join etcd as learners, register their Nodes, and revert tried configurations by
// the clock. Its etcd rejects the removal of a member that the quorum needs.
func NewDetailed(t *testing.T, clusterID string, clk clock.PassiveClock) *Cluster {
	c := New(t)
	c.id, c.clock = clusterID, clk
	return c
}

func (c *Cluster) isDetailed() bool { return c.clock != nil }

// CopyFrom replaces the machines and the etcd members with copies of those in another cluster, and adds its Nodes.
func (c *Cluster) CopyFrom(from *Cluster) {
	c.Members, c.peers, c.Leader, c.lastID, c.Machines = maps.Clone(from.Members), maps.Clone(from.peers), from.Leader, from.lastID, nil
	for _, original := range from.Machines {
		m := *original
		m.cluster, c.Machines = c, append(c.Machines, &m)
		if node := from.Node(m.Hostname()); node != nil {
			if err := c.Kube.Tracker().Add(node); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// podsOf lists the pods of one Node where that is asked for: the tracker knows no field selectors.
func (c *Cluster) podsOf(a clienttesting.Action) (bool, runtime.Object, error) {
	list, ok := a.(clienttesting.ListAction)
	if !ok {
		return false, nil, nil
	}
	node, ok := list.GetListRestrictions().Fields.RequiresExactMatch("spec.nodeName")
	if !ok {
		return false, nil, nil
	}
	all, err := c.Kube.Tracker().List(a.GetResource(), corev1.SchemeGroupVersion.WithKind("Pod"), a.GetNamespace())
	if err != nil {
		return true, nil, err
	}
	pods, ok := all.(*corev1.PodList)
	if !ok {
		return true, nil, fmt.Errorf("the tracker has a %T, and no pods", all)
	}
	pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return p.Spec.NodeName != node })
	if a.GetNamespace() == metav1.NamespaceSystem {
		pods.Items = append(pods.Items, kit.MirrorOf(node))
	}
	return true, pods, nil
}

// Wrote counts one write. The process dies after it, not before: its effect is there.
func (c *Cluster) Wrote(what string) {
	c.Writes = append(c.Writes, what)
	if c.OnWrite != nil {
		c.OnWrite(what)
	}
	if len(c.Writes) == c.DieAt {
		c.Kill()
	}
}

// Dead reports whether the process was killed.
func (c *Cluster) Dead() bool { return c.dead.Load() }

// Kill ends the process: every later call fails.
func (c *Cluster) Kill() { c.dead.Store(true) }

// Revive begins a new process.
func (c *Cluster) Revive() {
	c.Lock()
	defer c.Unlock()
	c.DieAt = 0
	c.dead.Store(false)
}

// Violatedf fails the test: something happened that must never happen.
func (c *Cluster) Violatedf(format string, a ...any) {
	c.t.Helper()
	c.t.Errorf("INVARIANT VIOLATED: %s; writes: %q", fmt.Sprintf(format, a...), c.Writes)
}

// AddUnconfigured adds a machine in maintenance mode.
func (c *Cluster) AddUnconfigured(name string) *Machine {
	n := len(c.Machines) + 1
	m := &Machine{
		cluster: c, Name: name, Stage: Maintenance, Talos: "v1.13.9",
		Address: fmt.Sprintf("192.0.2.%d", n), UUID: fmt.Sprintf("00000000-0000-4000-8000-%012d", n),
		Disks: []talos.Disk{{Device: "/dev/sda", Spec: block.DiskSpec{DevPath: "/dev/sda", Rotational: true}}},
	}
	c.Machines = append(c.Machines, m)
	return m
}

// Add adds a machine that is configured and has no etcd data yet.
func (c *Cluster) Add(name string, controlPlane bool) *Machine {
	m := c.AddUnconfigured(name)
	m.Nodename, m.ControlPlane, m.Stage = name, controlPlane, Booting
	m.Active, m.Persistent = []byte("config of "+name), []byte("config of "+name)
	return m
}

// Join adds a machine that runs and is a member of its cluster.
func (c *Cluster) Join(name string, controlPlane bool) *Machine {
	m := c.Add(name, controlPlane)
	m.Stage = Running
	if controlPlane {
		m.BeginEtcd()
	}
	c.AddNode(m)
	return m
}

// AddNode adds the Node of a machine.
func (c *Cluster) AddNode(m *Machine) { c.RegisterNode(m.Name, m.UUID) }

// RegisterNode adds a ready Node.
func (c *Cluster) RegisterNode(name, uuid string, taints ...corev1.Taint) {
	c.t.Helper()
	node := &corev1.Node{
		Name: name,
		Spec: corev1.NodeSpec{Taints: taints},
		Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{SystemUUID: uuid, KubeletVersion: c.KubeletVersion},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		},
	}
	if err := c.Kube.Tracker().Add(node); err != nil {
		c.t.Fatal(err)
	}
}

// Machine returns the one with a name.
func (c *Cluster) Machine(name string) *Machine {
	for _, m := range c.Machines {
		if m.Name == name {
			return m
		}
	}
	c.t.Fatalf("there is no machine %q", name)
	return nil
}

// API returns a client of the machine at an address, for maintenance mode or with the cluster's credentials.
func (c *Cluster) API(host string, maintenance bool) API { return c.open(host, maintenance, "") }

// Session returns a client that needs a new connection to the configured machine at an address.
func (c *Cluster) Session(host string) API {
	a := c.API(host, false)
	c.Lock()
	defer c.Unlock()
	if a.m.Firewalled != nil && bytes.Contains(a.m.Active, a.m.Firewalled) {
		a.m = &Machine{cluster: c, Address: host, Unreachable: true}
		a.Ask = a.read
	}
	return a
}

// MaintenanceAPI returns a maintenance mode client that verifies the certificate fingerprint, if one is given.
func (c *Cluster) MaintenanceAPI(host, fingerprint string) API {
	return c.open(host, true, fingerprint)
}

func (c *Cluster) open(host string, maintenance bool, pin string) API {
	c.Lock()
	defer c.Unlock()
	a := API{maintenance: maintenance, pin: pin}
	for _, m := range c.Machines {
		if at := m.currentAddress(); at == host || address.Normalize(at) == address.Normalize(host) {
			a.m = m
		}
	}
	if a.m == nil {
		a.m = &Machine{cluster: c, Address: host, Unreachable: true}
	}
	a.Ask = a.read
	return a
}

// Settle advances every machine by one stage.
func (c *Cluster) Settle() {
	c.Lock()
	defer c.Unlock()
	for _, m := range c.Machines {
		m.advance()
		m.PodStatusDelay = max(m.PodStatusDelay-1, 0)
	}
	for _, m := range c.Machines {
		m.respondsToClients()
		m.reportNode()
	}
	if c.isDetailed() {
		c.elect()
	}
}

// Access is how a survey sees the cluster.
func (c *Cluster) Access() Access { return Access{c} }

// An Access opens a cluster to whoever only asks.
type Access struct{ c *Cluster }

// Open returns the clients of the cluster, regardless of its name.
func (a Access) Open(context.Context, *v1alpha1.TalosCluster) (survey.Access, error) {
	return a, a.c.OpenError
}

// Machine with its configuration.
func (a Access) Machine(host string) survey.Machine { return a.c.API(host, false) }

// Maintenance opens a blank machine.
func (a Access) Maintenance(host, _ string) survey.Machine { return a.c.API(host, true) }

// Kubernetes of the cluster.
func (a Access) Kubernetes() (kubernetes.Interface, error) { return a.c.Kube, nil }

// Ready is true of every API server.
func (a Access) Ready(context.Context, string) connect.Readiness { return connect.Ready }

// Objects of any kind in it: there are none.
func (a Access) Objects() (dynamic.Interface, error) {
	return kit.Objects(runtime.NewScheme()), nil
}

// Drain returns no drain defaults.
func (Access) Drain() v1alpha1.MachineDrain { return v1alpha1.MachineDrain{} }
