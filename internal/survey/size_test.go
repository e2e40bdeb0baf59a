package survey

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	kruntime "k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A held is what a cache holds: a list of it costs next to nothing.
type held struct {
	client.Reader

	cluster  *v1alpha1.TalosCluster
	machines []v1alpha1.TalosMachine
}

func (h held) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	h.cluster.DeepCopyInto(o.(*v1alpha1.TalosCluster)) //nolint:forcetypeassert // Nothing else is read.
	return nil
}

func (h held) List(_ context.Context, l client.ObjectList, _ ...client.ListOption) error {
	l.(*v1alpha1.TalosMachineList).Items = append([]v1alpha1.TalosMachine(nil), h.machines...) //nolint:forcetypeassert // As above.
	return nil
}

// BenchmarkCacheEntry puts together what is known of a cluster, from what was answered already. It may grow with the machines, and not with
// their square: in the worst case all are new, and each has a Node of its name that is not known to be its own.
func BenchmarkCacheEntry(b *testing.B) {
	for name, change := range map[string]func(*v1alpha1.TalosMachine){
		"Rest": func(m *v1alpha1.TalosMachine) { m.Status.AtProvider.NodeName = m.GetName() },
		"New":  func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "" },
	} {
		for _, n := range []int{100, 1000, 5000} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				h := held{cluster: cluster()}
				nodes := make([]kruntime.Object, 0, n)
				for i := range n {
					m := machineObject(fmt.Sprintf("w-%05d", i), worker, change)
					h.machines = append(h.machines, *m)
					nodes = append(nodes, node(m.GetName(), "UUID-"+m.GetName(), func(n *corev1.Node) { n.SetLabels(map[string]string{"a": "b"}) }))
				}
				s, _ := surveyor(&testing.T{}, &fakeAccess{kube: kubefake.NewClientset(nodes...)})
				s.cache.reader = kit.Unindexed{Reader: h}
				v, err := s.cache.buildEntry(b.Context(), home, nil, time.Hour)
				if err != nil {
					b.Fatal(err)
				}
				for b.Loop() {
					if _, err := s.cache.buildEntry(b.Context(), home, v.responses, time.Hour); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
