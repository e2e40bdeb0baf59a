package workload

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
)

// everything is what the pods that run on every node tolerate.
var everything = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}

// Manifests are what Talos on a control plane creates in Kubernetes where it is missing. They are made anew when the machine's
// configuration changes; the same pointer is the same manifests.
type Manifests struct {
	Objects []*unstructured.Unstructured
}

// createMissing does Talos's part for the manifests of a control plane: once for each that it has, and once in each session. What is there
// stays as it is. Unlike Talos it keeps no inventory, so it creates again what somebody deleted.
func (s *session) createMissing(ctx context.Context, n Node) error {
	if n.Manifests == nil || s.created[n.key()] == n.Manifests {
		return nil
	}
	client, err := dynamic.NewForConfig(s.c.config)
	if err != nil {
		return fmt.Errorf("cannot make a client: %w", err)
	}
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(s.c.client.Discovery()))
	var errs []error
	for _, o := range n.Manifests.Objects {
		if err := create(ctx, client, mapper, o); err != nil {
			errs = append(errs, fmt.Errorf("cannot create %s %q of the manifests: %w", o.GetKind(), o.GetName(), err))
		}
	}
	if len(errs) == 0 {
		s.created[n.key()] = n.Manifests
	}
	return errors.Join(errs...)
}

func create(ctx context.Context, client dynamic.Interface, mapper meta.RESTMapper, o *unstructured.Unstructured) error {
	kind := o.GroupVersionKind()
	mapping, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return err
	}
	objects := dynamic.ResourceInterface(client.Resource(mapping.Resource))
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		objects = client.Resource(mapping.Resource).Namespace(o.GetNamespace())
	}
	_, err = objects.Create(ctx, o, metav1.CreateOptions{FieldManager: "talos"})
	if kerrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}
