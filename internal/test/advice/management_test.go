package advice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A management is the API server of the management cluster. The fake client of controller-runtime converts objects to JSON and back
// several times in each call, so reads and status updates use its tracker directly.
type management struct {
	client.WithWatch

	tracker clienttesting.ObjectTracker
}

func newManagement(t *testing.T) *management {
	s := runtime.NewScheme()
	s.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.Secret{}, &corev1.SecretList{}, &corev1.ConfigMap{}, &corev1.ConfigMapList{})
	s.AddKnownTypes(coordinationv1.SchemeGroupVersion, &coordinationv1.Lease{}, &coordinationv1.LeaseList{})
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	m := &management{}
	m.tracker = jsonTracker{clienttesting.NewObjectTracker(s, serializer.NewCodecFactory(s).UniversalDecoder())}
	b := fake.NewClientBuilder().WithScheme(s).WithObjectTracker(m.tracker)
	b.WithStatusSubresource(&v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}, &v1alpha1.ClusterProviderConfig{})
	m.WithWatch = b.WithInterceptorFuncs(interceptor.Funcs{Get: m.get, List: m.list, SubResourceUpdate: m.updateStatus}).Build()
	return m
}

func (m *management) resourceOf(o runtime.Object) (schema.GroupVersionResource, schema.GroupVersionKind) {
	kind, _ := m.GroupVersionKindFor(o) // The tracker finds nothing for an unknown kind.
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	resource, _ := meta.UnsafeGuessKindToResource(kind)
	return resource, kind
}

func (m *management) get(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	resource, _ := m.resourceOf(o)
	stored, err := m.tracker.Get(resource, key.Namespace, key.Name)
	if err != nil || reflect.TypeOf(stored) != reflect.TypeOf(o) {
		return c.Get(ctx, key, o, opts...)
	}
	reflect.ValueOf(o).Elem().Set(reflect.ValueOf(stored).Elem())
	return nil
}

func (m *management) list(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
	options := (&client.ListOptions{}).ApplyOptions(opts)
	resource, kind := m.resourceOf(list)
	stored, err := m.tracker.List(resource, kind, options.Namespace)
	if err != nil || reflect.TypeOf(stored) != reflect.TypeOf(list) || options.FieldSelector != nil {
		return c.List(ctx, list, opts...)
	}
	items, err := meta.ExtractList(stored)
	items = slices.DeleteFunc(items, func(o runtime.Object) bool {
		return options.LabelSelector != nil && !options.LabelSelector.Matches(labels.Set(o.(client.Object).GetLabels()))
	})
	slices.SortFunc(items, func(a, b runtime.Object) int {
		return cmp.Compare(a.(client.Object).GetName(), b.(client.Object).GetName())
	})
	return errors.Join(err, meta.SetList(list, items))
}

func (m *management) updateStatus(
	ctx context.Context, _ client.Client, _ string, o client.Object, _ ...client.SubResourceUpdateOption,
) error {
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
	out := reflect.New(reflect.TypeOf(o).Elem()).Interface().(runtime.Object)
	data, err := json.Marshal(o)
	if err := errors.Join(err, json.Unmarshal(data, out)); err != nil {
		panic(err)
	}
	out.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return out
}
