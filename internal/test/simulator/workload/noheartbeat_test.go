package workload

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
)

// Thousands of kubelets without a heartbeat write nothing but what has changed.
func TestKubeletsWithoutHeartbeatWriteOnlyChanges(t *testing.T) {
	client := fake.NewClientset()
	factory := informers.NewSharedInformerFactory(client, 0)
	c := &Cluster{o: Options{Still: true}, client: client, nodes: map[string]kubelet{}}
	nodes := factory.Core().V1().Nodes()
	s := &session{c: c, nodes: nodes.Lister(), pods: factory.Core().V1().Pods().Lister()}
	written := func() []string {
		t.Helper()
		client.ClearActions()
		if err := s.attendAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		out := []string{}
		for _, a := range client.Actions() {
			out = append(out, a.GetVerb()+" "+a.GetResource().Resource)
		}
		return out
	}
	worker := Node{Name: "w1", UUID: "1", BootID: "a", Address: netip.MustParseAddr("127.0.0.1"), KubeletVersion: "v1.35.4"}
	c.SetNode(worker)
	c.SetNode(Node{Name: "w2", UUID: "2", BootID: "a", Address: netip.MustParseAddr("127.0.0.2")})
	if diff := cmp.Diff([]string{"create nodes", "create nodes"}, written()); diff != "" {
		t.Errorf("at first, -want +got:\n%s", diff)
	}
	if got := written(); len(got) != 0 {
		t.Errorf("nothing has changed, and yet: %v", got)
	}
	is, err := client.CoreV1().Nodes().Get(t.Context(), "w1", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := nodes.Informer().GetStore().Add(is); err != nil {
		t.Fatal(err)
	}
	worker.KubeletVersion = "v1.35.5"
	c.SetNode(worker)
	if diff := cmp.Diff([]string{"update nodes"}, written()); diff != "" {
		t.Errorf("after a new kubelet, -want +got:\n%s", diff)
	}
}
