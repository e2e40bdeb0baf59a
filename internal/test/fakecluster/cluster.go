// Package fakecluster is a cluster in memory: machines that answer the Talos API, their etcd, and their Kubernetes API. It must
// never import who uses it, or the tests of that could not.
package fakecluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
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

	Machines []*Machine
	// Members of etcd, by the names of their machines.
	Members map[uint64]string
	Leader  uint64
	Kube    *kubefake.Clientset
	// KubeErr is what the Kubernetes API answers to everything, if set.
	KubeErr error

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

// New returns a cluster without machines.
func New(t *testing.T) *Cluster {
	c := &Cluster{t: t, Members: map[uint64]string{}, Kube: kubefake.NewClientset()}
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

// Add a machine that has its configuration, and no data of etcd yet.
func (c *Cluster) Add(name string, controlPlane bool) *Machine {
	n := len(c.Machines) + 1
	m := &Machine{
		cluster:      c,
		Name:         name,
		Nodename:     name,
		Address:      fmt.Sprintf("192.0.2.%d", n),
		UUID:         fmt.Sprintf("00000000-0000-4000-8000-%012d", n),
		ControlPlane: controlPlane,
		Stage:        "booting",
		Talos:        "v1.13.9",
		Active:       []byte("config of " + name),
		Persistent:   []byte("config of " + name),
	}
	c.Machines = append(c.Machines, m)
	return m
}

// Join adds a machine that runs and is a member of its cluster.
func (c *Cluster) Join(name string, controlPlane bool) *Machine {
	m := c.Add(name, controlPlane)
	m.Stage = "running"
	if controlPlane {
		m.BeginEtcd()
	}
	c.AddNode(m)
	return m
}

// AddNode adds the Node of a machine.
func (c *Cluster) AddNode(m *Machine) {
	c.t.Helper()
	node := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: m.Name},
		Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{SystemUUID: m.UUID},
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

// API is the Talos API at an address: that of a blank machine, or that of one with its configuration.
func (c *Cluster) API(address string, blank bool) API {
	a := API{m: &Machine{cluster: c, Address: address, Unreachable: true}, blank: blank}
	for _, m := range c.Machines {
		if m.Address == address {
			a.m = m
		}
	}
	a.Ask = a.state
	return a
}

// Settle lets time pass: what was begun takes its course.
func (c *Cluster) Settle() {
	c.Lock()
	defer c.Unlock()
	for _, m := range c.Machines {
		switch m.Stage {
		case "resetting":
			m.Stage, m.Active, m.Persistent, m.Boots = "maintenance", nil, nil, m.Boots+1
		case "wiping":
			m.Stage, m.Member, m.Snapshot, m.Boots = "booting", 0, "", m.Boots+1
			m.Database = Database{Revision: m.Database.Revision}
		case "rebooting":
			m.boots()
		case "booting":
			m.joins()
		}
	}
	for _, m := range c.Machines {
		m.respondsToClients()
	}
}

// serves reports whether etcd has quorum.
func (c *Cluster) serves() bool {
	healthy := 0
	for id, name := range c.Members {
		if m := c.Machine(name); m.Member == id && m.up() {
			healthy++
		}
	}
	return !c.Leaderless && healthy > len(c.Members)/2
}

// RemoveMember is what etcd does when it is told to.
func (c *Cluster) RemoveMember(id uint64) {
	delete(c.Members, id)
	if c.Leader == id {
		c.Leader = 0
		for other := range c.Members {
			c.Leader = max(c.Leader, other)
		}
	}
	if !c.Teardown && !c.serves() {
		c.Violatedf("I1: etcd lost its quorum by the removal of member %x", id)
	}
}

// Access is how a survey sees the cluster.
func (c *Cluster) Access() Access { return Access{c} }

// An Access opens a cluster to whoever only asks.
type Access struct{ c *Cluster }

// Open gives access, whatever the cluster is called.
func (a Access) Open(context.Context, *v1alpha1.TalosCluster) (survey.Access, error) { return a, nil }

// Machine with its configuration.
func (a Access) Machine(address string) survey.Machine { return a.c.API(address, false) }

// Maintenance opens a blank machine.
func (a Access) Maintenance(address, _ string) survey.Machine { return a.c.API(address, true) }

// Kubernetes of the cluster.
func (a Access) Kubernetes() (kubernetes.Interface, error) { return a.c.Kube, nil }

// Ready is true of every API server.
func (a Access) Ready(context.Context, string) (ready, answered bool) { return true, true }

// Objects of any kind in it: there are none.
func (a Access) Objects() (dynamic.Interface, error) {
	return kit.Objects(runtime.NewScheme()), nil
}

// Drain returns no drain defaults.
func (Access) Drain() v1alpha1.MachineDrain { return v1alpha1.MachineDrain{} }
