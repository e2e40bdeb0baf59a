package workstation

import (
	"context"
	"fmt"
	"reflect"
	"sync"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// A memory stands for the API server of a management cluster. It stores copies, and is safe for concurrent use.
type memory struct{ objects sync.Map }

type memoryKey struct {
	client.ObjectKey

	kind string
}

func kindOf(o any) string { return reflect.TypeOf(o).Elem().Name() }

func (m *memory) put(o client.Object) {
	m.objects.Store(memoryKey{client.ObjectKeyFromObject(o), kindOf(o)}, o.DeepCopyObject())
}

// Get implements client.Reader.
func (m *memory) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	stored, _ := m.objects.Load(memoryKey{key, kindOf(into)})
	o, exists := stored.(runtime.Object)
	if !exists {
		return kerrors.NewNotFound(schema.GroupResource{Resource: kindOf(into)}, key.Name)
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(o.DeepCopyObject()).Elem())
	return nil
}

// List implements client.Reader. It ignores the options, because the memory has the machines of only one cluster.
func (m *memory) List(_ context.Context, into client.ObjectList, _ ...client.ListOption) error {
	var items []runtime.Object
	for _, stored := range m.objects.Range {
		if o, ok := stored.(runtime.Object); ok && kindOf(o)+"List" == kindOf(into) {
			items = append(items, o.DeepCopyObject())
		}
	}
	return meta.SetList(into, items)
}

// Patch implements act.Records. The object already has the change.
func (m *memory) Patch(_ context.Context, o client.Object, _ client.Patch, _ ...client.PatchOption) error {
	m.put(o)
	return nil
}

// Create implements act.Records.
func (m *memory) Create(_ context.Context, o client.Object, _ ...client.CreateOption) error {
	return fmt.Errorf("cannot create %s %s without a provider", kindOf(o), o.GetName())
}
