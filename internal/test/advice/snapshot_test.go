package advice

import (
	"sync"

	"google.golang.org/protobuf/types/known/structpb"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// snapshots holds a *snapshot for each cluster layout.
var snapshots sync.Map

// A snapshot is the state of an idle world, without the memory of the provider.
type snapshot struct {
	once     sync.Once
	objects  []client.Object
	cluster  *fakecluster.Cluster
	composed []string
	usages   map[string]*structpb.Struct
}

// from runs bringUp in the first world that requests a key, and copies the result into all later worlds.
func (w *world) from(key string, bringUp func()) {
	w.t.Helper()
	stored, _ := snapshots.LoadOrStore(key, &snapshot{})
	s, isFirst := stored.(*snapshot), false
	s.once.Do(func() {
		isFirst = true
		bringUp()
		s.take(w)
	})
	if s.cluster == nil {
		w.t.Fatalf("the bring-up of %s failed in another test", key)
	}
	if !isFirst {
		s.restore(w)
	}
}

func (s *snapshot) take(w *world) {
	w.t.Helper()
	for _, list := range []client.ObjectList{&v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}, &corev1.SecretList{}} {
		w.must(w.List(w.t.Context(), list))
		w.must(metaEach(list, func(o client.Object) { s.objects = append(s.objects, o) }))
	}
	s.cluster, s.composed, s.usages = fakecluster.New(w.t), w.composed, w.usages
	s.cluster.CopyFrom(w.Cluster)
}

func (s *snapshot) restore(w *world) {
	w.t.Helper()
	for _, kept := range s.objects {
		o := kept.DeepCopyObject().(client.Object)
		o.SetResourceVersion("")
		w.must(w.Create(w.t.Context(), o))
		status := kept.DeepCopyObject().(client.Object)
		status.SetResourceVersion(o.GetResourceVersion())
		if _, secret := o.(*corev1.Secret); !secret {
			w.must(w.Status().Update(w.t.Context(), status))
		}
	}
	w.CopyFrom(s.cluster)
	w.composed, w.usages = s.composed, s.usages // They are made anew with each pass, and never changed.
}

// metaEach calls fn with each object of a list.
func metaEach(list client.ObjectList, fn func(client.Object)) error {
	return meta.EachListItem(list, func(o runtime.Object) error {
		fn(o.(client.Object))
		return nil
	})
}
