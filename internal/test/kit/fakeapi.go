package kit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// FakeManagement returns an in-memory API server of a management cluster, with the kinds that the provider writes.
func FakeManagement(t *testing.T, f interceptor.Funcs, objects ...client.Object) client.WithWatch {
	t.Helper()
	m := newFakeAPI(t, objects)
	return interceptor.NewClient(interceptor.NewClient(m, interceptor.Funcs{SubResourceUpdate: m.updateStatus}), f)
}

// FakeIndexed is a slower FakeManagement that fake.AddIndex can index.
func FakeIndexed(t *testing.T) client.WithWatch {
	t.Helper()
	return newFakeAPI(t, nil).WithWatch
}

// A fakeAPI is a fake client of controller-runtime. That client converts objects to JSON and back several times in each call, so reads
// and status updates use its tracker directly.
type fakeAPI struct {
	client.WithWatch

	// tracker does not support server-side apply. The default one builds a REST mapper of the whole scheme on every write.
	tracker clienttesting.ObjectTracker
	// writing makes a status update atomic.
	writing sync.Mutex
}

func newFakeAPI(t *testing.T, objects []client.Object) *fakeAPI {
	t.Helper()
	s := runtime.NewScheme()
	s.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.Secret{}, &corev1.SecretList{}, &corev1.ConfigMap{}, &corev1.ConfigMapList{})
	s.AddKnownTypes(coordinationv1.SchemeGroupVersion, &coordinationv1.Lease{}, &coordinationv1.LeaseList{})
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	// The fake client would add these kinds at their first use, which races with a read from the tracker.
	for _, kind := range []string{topology.KindTopology, topology.KindClaim} {
		s.AddKnownTypeWithName(topology.SchemeGroupVersion.WithKind(kind), &unstructured.Unstructured{})
		s.AddKnownTypeWithName(topology.SchemeGroupVersion.WithKind(kind+"List"), &unstructured.UnstructuredList{})
	}
	m := &fakeAPI{tracker: jsonTracker{clienttesting.NewObjectTracker(s, serializer.NewCodecFactory(s).UniversalDecoder())}}
	m.WithWatch = fake.NewClientBuilder().WithScheme(s).WithObjectTracker(m.tracker).WithObjects(objects...).
		WithStatusSubresource(&v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}, &v1alpha1.ClusterProviderConfig{}).
		Build()
	return m
}

func (m *fakeAPI) resourceOf(o runtime.Object) (schema.GroupVersionResource, schema.GroupVersionKind) {
	kind, _ := m.GroupVersionKindFor(o) // The tracker finds nothing for an unknown kind.
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	resource, _ := meta.UnsafeGuessKindToResource(kind)
	return resource, kind
}

func (m *fakeAPI) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	resource, _ := m.resourceOf(o)
	stored, err := m.tracker.Get(resource, key.Namespace, key.Name)
	if err != nil || reflect.TypeOf(stored) != reflect.TypeOf(o) {
		return m.WithWatch.Get(ctx, key, o, opts...)
	}
	reflect.ValueOf(o).Elem().Set(reflect.ValueOf(stored).Elem())
	return nil
}

func (m *fakeAPI) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	options := (&client.ListOptions{}).ApplyOptions(opts)
	resource, kind := m.resourceOf(list)
	stored, err := m.tracker.List(resource, kind, options.Namespace)
	if err != nil || reflect.TypeOf(stored) != reflect.TypeOf(list) || options.FieldSelector != nil {
		return m.WithWatch.List(ctx, list, opts...)
	}
	items, err := meta.ExtractList(stored)
	items = slices.DeleteFunc(items, func(o runtime.Object) bool {
		return options.LabelSelector != nil && !options.LabelSelector.Matches(labels.Set(o.(client.Object).GetLabels()))
	})
	slices.SortFunc(items, func(a, b runtime.Object) int {
		return cmp.Compare(client.ObjectKeyFromObject(a.(client.Object)).String(), client.ObjectKeyFromObject(b.(client.Object)).String())
	})
	return errors.Join(err, meta.SetList(list, items))
}

func (m *fakeAPI) Update(ctx context.Context, o client.Object, opts ...client.UpdateOption) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	return m.WithWatch.Update(ctx, o, opts...)
}

func (m *fakeAPI) Patch(ctx context.Context, o client.Object, p client.Patch, opts ...client.PatchOption) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	return m.WithWatch.Patch(ctx, o, p, opts...)
}

func (m *fakeAPI) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	return m.WithWatch.Delete(ctx, o, opts...)
}

func (m *fakeAPI) updateStatus(
	ctx context.Context, _ client.Client, _ string, o client.Object, _ ...client.SubResourceUpdateOption,
) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	resource, _ := m.resourceOf(o)
	found, err := m.tracker.Get(resource, o.GetNamespace(), o.GetName())
	if err != nil {
		return err
	}
	stored := found.(client.Object)
	if stored.GetResourceVersion() != o.GetResourceVersion() {
		return kerrors.NewConflict(resource.GroupResource(), o.GetName(), errors.New("object was modified"))
	}
	have, want := reflect.ValueOf(stored).Elem().FieldByName("Status"), reflect.ValueOf(o).Elem().FieldByName("Status")
	if !have.IsValid() {
		return kerrors.NewNotFound(resource.GroupResource(), o.GetName())
	}
	if !reflect.DeepEqual(have.Interface(), want.Interface()) { // As in the API server, an update without a change is not stored.
		version, _ := strconv.Atoi(stored.GetResourceVersion())
		stored.SetResourceVersion(strconv.Itoa(version + 1))
		have.Set(want)
		err = m.tracker.Update(resource, stored, o.GetNamespace())
	}
	return cmp.Or(err, m.Get(ctx, client.ObjectKeyFromObject(o), o))
}

// A jsonTracker stores objects as they are after a JSON round trip: without empty fields, and with times in whole seconds.
type jsonTracker struct{ clienttesting.ObjectTracker }

func (t jsonTracker) Add(o runtime.Object) error { return t.ObjectTracker.Add(roundTrip(o)) }

func (t jsonTracker) Create(r schema.GroupVersionResource, o runtime.Object, ns string, _ ...metav1.CreateOptions) error {
	return t.ObjectTracker.Create(r, roundTrip(o), ns)
}

func (t jsonTracker) Update(r schema.GroupVersionResource, o runtime.Object, ns string, _ ...metav1.UpdateOptions) error {
	return t.ObjectTracker.Update(r, roundTrip(o), ns)
}

func (t jsonTracker) Patch(r schema.GroupVersionResource, o runtime.Object, ns string, _ ...metav1.PatchOptions) error {
	return t.ObjectTracker.Patch(r, roundTrip(o), ns)
}

func roundTrip(o runtime.Object) runtime.Object {
	if _, ok := o.(runtime.Unstructured); ok {
		return o
	}
	out := reflect.New(reflect.TypeOf(o).Elem()).Interface().(runtime.Object)
	data, err := json.Marshal(o)
	if err := errors.Join(err, json.Unmarshal(data, out)); err != nil {
		panic(err)
	}
	out.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return out
}
