package kit

import (
	"context"
	"errors"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clienttesting "k8s.io/client-go/testing"
	toolscache "k8s.io/client-go/tools/cache"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// FakeBuilder returns a builder of fake clients that do not support server-side apply. The default tracker maintains managed
// fields, for which it builds a REST mapper of the whole scheme on every write.
func FakeBuilder(s *runtime.Scheme) *fake.ClientBuilder {
	tracker := clienttesting.NewObjectTracker(s, serializer.NewCodecFactory(s).UniversalDecoder())
	return fake.NewClientBuilder().WithScheme(s).WithObjectTracker(tracker)
}

// FakeManagement returns an in-memory API server of a management cluster, with the kinds that the provider writes.
func FakeManagement(t *testing.T, f interceptor.Funcs) client.WithWatch {
	t.Helper()
	return interceptor.NewClient(FakeIndexed(t), f)
}

// FakeIndexed is a FakeManagement that fake.AddIndex can index.
func FakeIndexed(t *testing.T) client.WithWatch {
	t.Helper()
	s := runtime.NewScheme()
	s.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.Secret{}, &corev1.SecretList{}, &corev1.ConfigMap{}, &corev1.ConfigMapList{})
	s.AddKnownTypes(coordinationv1.SchemeGroupVersion, &coordinationv1.Lease{}, &coordinationv1.LeaseList{})
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	return FakeBuilder(s).
		WithStatusSubresource(&v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}, &v1alpha1.ClusterProviderConfig{}).
		Build()
}

// FakeClock is after any time that the fake API server takes from the real clock, such as that of a deletion.
func FakeClock() *testclock.FakeClock {
	return testclock.NewFakeClock(time.Date(2126, 1, 2, 3, 4, 5, 0, time.UTC))
}

// Unindexed is a survey.CachedReader that returns all TalosMachines for any key.
type Unindexed struct{ client.Reader }

// Find lists all TalosMachines.
func (u Unindexed) Find(ctx context.Context, _ ...string) (all []*v1alpha1.TalosMachine, err error) {
	l := &v1alpha1.TalosMachineList{}
	err = u.List(ctx, l)
	for i := range l.Items {
		all = append(all, &l.Items[i])
	}
	return all, err
}

// Informers is a cache whose informer of TalosMachines has the current machines of a reader. Its other methods panic.
type Informers struct {
	cache.Cache

	From client.Reader
}

// GetInformer returns a new informer that has synced.
func (i Informers) GetInformer(ctx context.Context, _ client.Object, _ ...cache.InformerGetOption) (cache.Informer, error) {
	all, err := Unindexed{i.From}.Find(ctx)
	if err != nil {
		return nil, err
	}
	store := toolscache.NewIndexer(toolscache.MetaNamespaceKeyFunc, toolscache.Indexers{})
	for _, m := range all {
		err = errors.Join(err, store.Add(m))
	}
	return filledInformer{store: store}, err
}

type filledInformer struct {
	toolscache.SharedIndexInformer

	store toolscache.Indexer
}

func (filledInformer) HasSynced() bool                           { return true }
func (i filledInformer) GetIndexer() toolscache.Indexer          { return i.store }
func (i filledInformer) AddIndexers(x toolscache.Indexers) error { return i.store.AddIndexers(x) }
