package watch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
)

// woken waits until a machine is woken up, and returns its name.
func woken(t *testing.T, w *Nodes) string {
	t.Helper()
	select {
	case e := <-w.events:
		return e.Object.GetName()
	case <-time.After(10 * time.Second):
		t.Fatal("no machine was woken up")
	}
	return ""
}

func TestNodeChangesEnqueueTheirMachine(t *testing.T) {
	ctx := t.Context()
	w := watchNodes(t, pinned("cp-1", "uuid-1"), pinned("cp-2", "uuid-2"))
	api, watched := newWatchedAPI()
	ensure(t, w, cluster, api)
	<-watched

	foreign := &corev1.Node{
		Name:   "cp-1",
		Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{SystemUUID: "00000000-0000-4000-8000-00000000dead"}},
	}
	n := &corev1.Node{
		Name:   "any-name",
		Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{SystemUUID: "uuid-2"}},
	}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse}}
	for _, o := range []*corev1.Node{foreign, n} {
		_, err := api.CoreV1().Nodes().Create(ctx, o, metav1.CreateOptions{})
		must(t, err)
	}
	if got := woken(t, w); got != "cp-2" {
		t.Fatalf("%s was woken up: a Node belongs to the machine with its UUID, whatever its name", got)
	}

	// A heartbeat wakes nobody, what comes after it does.
	n.Status.Conditions[0].LastHeartbeatTime = metav1.Now()
	update(t, api, n)
	n.Spec.Unschedulable = true
	update(t, api, n)
	if got := woken(t, w); got != "cp-2" {
		t.Errorf("%s was woken up", got)
	}
	select {
	case e := <-w.events:
		t.Errorf("%s was woken up by a heartbeat", e.Object.GetName())
	default:
	}

	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.7"}}
	update(t, api, n)
	if got := woken(t, w); got != "cp-2" {
		t.Errorf("%s was woken up", got)
	}

	must(t, api.CoreV1().Nodes().Delete(ctx, n.Name, metav1.DeleteOptions{}))
	if got := woken(t, w); got != "cp-2" {
		t.Errorf("%s was woken up", got)
	}
	w.Forget(cluster)
	if len(w.watches) > 0 {
		t.Error("a watch outlives its cluster")
	}
}

// watchNodes begins watches that live as long as the test, for a cache with these machines.
func watchNodes(t *testing.T, machines ...client.Object) *Nodes {
	t.Helper()
	w := newNodeWatches(findsAmong(t, machines...))
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Start(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
	return w
}

// newWatchedAPI returns a Kubernetes API that tells when its Nodes are watched: the fake one loses what comes before that.
func newWatchedAPI() (*fake.Clientset, <-chan struct{}) {
	api, watched := fake.NewClientset(), make(chan struct{})
	api.PrependWatchReactor("nodes", func(clienttesting.Action) (bool, watch.Interface, error) {
		i, err := api.Tracker().Watch(corev1.SchemeGroupVersion.WithResource("nodes"), "")
		close(watched)
		return true, i, err
	})
	return api, watched
}

func update(t *testing.T, api kubernetes.Interface, n *corev1.Node) {
	t.Helper()
	if _, err := api.CoreV1().Nodes().Update(context.Background(), n, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
}

// ensure begins a watch as soon as watches may begin.
func ensure(t *testing.T, w *Nodes, cluster types.NamespacedName, api kubernetes.Interface) {
	started := lab.Holds(func() bool {
		w.Ensure(cluster, api)
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.watches[cluster] != nil && w.watches[cluster].api == api
	})
	t.Helper()
	if err := lab.Poll(context.Background(), "the watch starts", 10*time.Second, time.Millisecond, started); err != nil {
		t.Fatal(err)
	}
}

const namespace, clusterName = "metal", "prod"

var cluster = types.NamespacedName{Namespace: namespace, Name: clusterName}

func pinned(name, uuid string) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{Namespace: namespace, Name: name, UID: types.UID(name)}
	m.Spec.ForProvider.ClusterRef, m.Spec.ForProvider.UUID = &v1alpha1.ClusterReference{Name: clusterName}, uuid
	m.Spec.ForProvider.Address = name
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestFailedListHidesCachedNodes simulates a list that outgrows the response limit while smaller requests still succeed.
func TestFailedListHidesCachedNodes(t *testing.T) {
	api, stream, isTooLarge := fake.NewClientset(), watch.NewFake(), &atomic.Bool{}
	api.PrependWatchReactor("nodes", func(clienttesting.Action) (bool, watch.Interface, error) { return !stream.IsStopped(), stream, nil })
	api.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		return isTooLarge.Load(), nil, errors.New("the response is too large")
	})
	w := watchNodes(t)
	ensure(t, w, cluster, api)
	for _, fails := range []bool{false, true, false} {
		if isTooLarge.Store(fails); fails {
			stream.Error(&metav1.Status{})
		}
		follows := lab.Holds(func() bool { return (w.Of(cluster) == nil) == fails })
		must(t, lab.Poll(t.Context(), "Nodes are cached only while they can be listed", time.Minute, time.Millisecond, follows))
	}
}
