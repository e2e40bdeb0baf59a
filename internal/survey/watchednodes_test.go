package survey

import (
	"context"
	"fmt"
	"net/url"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	kubefake "k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestWatchedNodes: an overview takes the Nodes that a watch knows, unless that has missed some, and a decision never does.
func TestWatchedNodes(t *testing.T) {
	machine := machineObject("cp-1")
	a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(node("k-1", "uuid-cp-1"))}
	s, clk := surveyor(t, a, cluster(), machine)
	index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, NodeIndexers())
	s.Cache().UseNodes(func(types.NamespacedName) cache.Indexer { return index })
	put := func(name, uuid string, ready corev1.ConditionStatus) {
		t.Helper()
		n := node(name, uuid)
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		if err := index.Add(n); err != nil {
			t.Fatal(err)
		}
	}
	isReady := func(f facts.Cluster, err error) bool {
		t.Helper()
		if err != nil || len(f.Machines) != 1 {
			t.Fatalf("%d machines, %v", len(f.Machines), err)
		}
		n, _ := f.Machines[0].Node.Get()
		return n.Ready
	}

	put("k-1", "uuid-cp-1", corev1.ConditionFalse)
	if isReady(s.Cache().Cluster(t.Context(), home, 0)) {
		t.Error("an overview does not know what the watch told")
	}
	if !isReady(s.Cluster(t.Context(), home, "uid-cp-1")) {
		t.Error("a decision goes by a watch")
	}

	clk.SetTime(start.Add(2 * freshFor))
	put("k-2", "", corev1.ConditionTrue)
	f, err := s.Cache().Cluster(t.Context(), home, 0)
	if !isReady(f, err) {
		t.Error("an overview trusts a watch that knows of a Node that is gone")
	}

	// What woke the machine is newer than the overview that its pass gets.
	m := f.Machines[0]
	if s.Cache().RefreshNode(home, &m, machine); isReady(facts.Cluster{Machines: []facts.Machine{m}}, nil) {
		t.Error("a pass does not see the change that woke it")
	}
	m.Node = facts.Unknown[facts.Node]("the API is down")
	if s.Cache().RefreshNode(home, &m, machine); m.Node.IsKnown() {
		t.Error("the Node of a cluster that does not answer is said to be known")
	}

	for _, action := range a.kube.(*kubefake.Clientset).Actions() { //nolint:forcetypeassert // A test may panic.
		if l, ok := action.(kubetesting.ListActionImpl); ok && l.ListOptions.Limit == 1 {
			return
		}
	}
	t.Error("nobody asked whether the API answers")
}

// TestCordonOwnerWithPartialMachineList: the status of a machine is made without the other workers, which does not mean that they are gone.
func TestCordonOwnerWithPartialMachineList(t *testing.T) {
	for signer, want := range map[string]bool{"uid-cp-1": true, "uid-w-1": false, "uid-gone": true} {
		n, machine := node("k-1", "uuid-cp-1"), machineObject("cp-1")
		n.Annotations = map[string]string{v1alpha1.AnnotationCordonedBy: signer}
		a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(n)}
		s, _ := surveyor(t, a, cluster(), machine, machineObject("w-1", worker))
		index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, NodeIndexers())
		if err := index.Add(n); err != nil {
			t.Fatal(err)
		}
		s.Cache().UseNodes(func(types.NamespacedName) cache.Indexer { return index })
		f, err := s.Cache().ForMachine(t.Context(), home, "uid-cp-1", 0)
		if err != nil {
			t.Fatal(err)
		}
		m, _ := f.Machine("uid-cp-1")
		s.Cache().RefreshNode(home, &m, machine)
		if is, _ := m.Node.Get(); is.OwnCordon != want {
			t.Errorf("a cordon of %s is the machine's own: %t, want %t", signer, is.OwnCordon, want)
		}
	}
}

// TestStableErrorText: an API that is down reads the same in an overview and in a survey for a decision.
func TestStableErrorText(t *testing.T) {
	says := func(query string) string {
		return stableErrorText(&url.Error{Op: "Get", URL: "https://192.0.2.1/api/v1/nodes" + query, Err: errNoKube})
	}
	if overview, decision := says("?limit=1"), says(""); overview != decision {
		t.Errorf("an overview says %q, and a decision %q", overview, decision)
	}
	retried := fmt.Errorf("client rate limiter Wait returned an error: %w - error from a previous attempt: EOF", context.DeadlineExceeded)
	if got, want := stableErrorText(retried), "no response within 10s"; got != want {
		t.Errorf("after retries until the deadline: got %q, want %q", got, want)
	}
}
