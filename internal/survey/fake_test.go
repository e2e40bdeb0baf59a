package survey

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A fakeMachine holds the answers of one machine. Unlike in a fakecluster, they may contradict each other and those of other machines.
type fakeMachine struct {
	kit.State

	// fail makes one question fail.
	fail map[string]error

	mu    sync.Mutex
	calls []string
}

func failed(c talos.Class) error {
	return &talos.Error{Op: "ask", Address: "a", Class: c, Err: errors.New("because of " + c.String())}
}

func (m *fakeMachine) api() Machine {
	return kit.Answers{Ask: func(question string) (kit.State, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.calls = append(m.calls, question); m.fail[question] != nil {
			return kit.State{}, m.fail[question]
		}
		if question == "Nodename" && m.Nodename == "" {
			return kit.State{}, failed(talos.NotFound)
		}
		return m.State, nil
	}}
}

func inStage(stage string) talos.Status { return talos.Status{Stage: stage, Ready: stage == "running"} }

func (m *fakeMachine) questions() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := slices.Clone(m.calls)
	slices.Sort(out)
	return out
}

// A fakeAccess has machines behind addresses: with their configuration, or blank.
type fakeAccess struct {
	configured, blank map[string]*fakeMachine
	kube              kubernetes.Interface
	kubeErr           error
	objects           dynamic.Interface
	ready             map[string]connect.Readiness // by the addresses of API servers

	mu   sync.Mutex
	pins []string
}

func (a *fakeAccess) Machine(address string) Machine {
	if m, ok := a.configured[address]; ok {
		return m.api()
	}
	if _, ok := a.blank[address]; ok {
		return refusing(talos.WrongCluster).api()
	}
	return refusing(talos.Unreachable).api()
}

func (a *fakeAccess) Maintenance(address, fingerprint string) Machine {
	a.mu.Lock()
	a.pins = append(a.pins, fingerprint)
	a.mu.Unlock()
	if m, ok := a.blank[address]; ok && m != nil {
		return m.api()
	}
	return refusing(talos.CertificateRequired).api()
}

func (a *fakeAccess) Kubernetes() (kubernetes.Interface, error) { return a.kube, a.kubeErr }

func (a *fakeAccess) Ready(_ context.Context, at string) connect.Readiness { return a.ready[at] }

func (a *fakeAccess) Drain() v1alpha1.MachineDrain { return v1alpha1.MachineDrain{} }

func (a *fakeAccess) Objects() (dynamic.Interface, error) { return a.objects, a.kubeErr }

// Open gives access to any cluster.
func (a *fakeAccess) Open(context.Context, *v1alpha1.TalosCluster) (Access, error) { return a, nil }

func refusing(c talos.Class) *fakeMachine {
	return &fakeMachine{fail: map[string]error{"System": failed(c), "Status": failed(c)}}
}

var (
	start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	home  = types.NamespacedName{Namespace: "site", Name: "home"}
)

func scheme(t *testing.T) *kruntime.Scheme {
	t.Helper()
	s := kruntime.NewScheme()
	for _, add := range []func(*kruntime.Scheme) error{v1alpha1.AddToScheme, corev1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func surveyor(t *testing.T, a Opener, objects ...client.Object) (*Surveyor, *clocktesting.FakePassiveClock) {
	t.Helper()
	clk := clocktesting.NewFakePassiveClock(start)
	c := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(objects...).Build()
	return NewWith(c, kit.Unindexed{Reader: c}, a, clk), clk
}

func cluster() *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{Namespace: home.Namespace, Name: home.Name, UID: "cluster-uid"}
	c.Spec.ForProvider.ControlPlane.Count = 3
	return c
}

// machineObject is an approved control plane of cluster home whose UUID and address are made from its name.
func machineObject(name string, change ...func(*v1alpha1.TalosMachine)) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{Namespace: home.Namespace, Name: name, UID: types.UID("uid-" + name)}
	m.Spec.ManagementPolicies = xpv2.ManagementPolicies{xpv2.ManagementActionAll} // The API server's default.
	p := &m.Spec.ForProvider
	p.ClusterRef = &v1alpha1.ClusterReference{Name: home.Name}
	p.Role, p.Approved, p.Address, p.UUID = v1alpha1.RoleControlPlane, true, "addr-"+name, "UUID-"+name
	for _, f := range change {
		f(m)
	}
	return m
}

func worker(m *v1alpha1.TalosMachine)     { m.Spec.ForProvider.Role = v1alpha1.RoleWorker }
func unapproved(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = false }

// recorded is a machine whose removal has begun.
func recorded(m *v1alpha1.TalosMachine) {
	_ = m.SetRemovalRecord(v1alpha1.RemovalRecord{UUID: "uuid-" + m.GetName(), MemberID: "a1"})
}

func removed(m *v1alpha1.TalosMachine) {
	_ = m.SetRemovalRecord(v1alpha1.RemovalRecord{UUID: "uuid-" + m.GetName(), Completed: true})
}

// threeMembers are cp-1 to cp-3 as members 1 to 3; cp-1 leads.
func threeMembers() map[string]*fakeMachine {
	list := []talos.Member{
		{ID: 3, Name: "cp-3", PeerHosts: []string{"addr-cp-3"}},
		{ID: 1, Name: "cp-1", PeerHosts: []string{"addr-cp-1"}},
		{ID: 2, Name: "cp-2", PeerHosts: []string{"addr-cp-2"}},
	}
	out := map[string]*fakeMachine{}
	for i, name := range []string{"cp-1", "cp-2", "cp-3"} {
		out["addr-"+name] = &fakeMachine{
			UUID: "uuid-" + name, BootID: "boot-" + name, Version: "v1.13.9", Status: inStage("running"),
			Service: talos.Service{State: "Running", Says: "Started task etcd"},
			Etcd:    talos.EtcdStatus{Member: uint64(i + 1), Leader: 1, Term: 4}, Members: slices.Clone(list)}
	}
	return out
}

func notReady(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse }

func node(name, uuid string, change ...func(*corev1.Node)) *corev1.Node {
	n := &corev1.Node{Name: name}
	n.Status.NodeInfo.SystemUUID = uuid
	n.Status.NodeInfo.KubeletVersion = "v1.35.4"
	n.Status.Addresses = []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: "192.0.2.1"},
		{Type: corev1.NodeHostName, Address: name},
		{Type: corev1.NodeExternalIP, Address: "192.0.2.1"},
	}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	for _, f := range change {
		f(n)
	}
	return n
}
