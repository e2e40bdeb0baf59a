package installation

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// asKubectl is the field manager of kubectl apply. kubectl, Flux and Argo CD can then remove a field that a later file lacks.
const asKubectl = client.FieldOwner("kubectl-client-side-apply")

// crossplaneFields are the fields in the spec of a topology or a claim that Crossplane writes.
var crossplaneFields = []string{"crossplane", "resourceRef", "compositionRef", "compositionRevisionRef", "compositionUpdatePolicy"}

// Create creates the objects that do not exist, and their namespaces.
func (c *Cluster) Create(ctx context.Context, objects ...client.Object) error {
	for _, o := range objects {
		o, _ = o.DeepCopyObject().(client.Object)
		if err := client.IgnoreAlreadyExists(c.create(ctx, o)); err != nil {
			return fmt.Errorf("cannot create %s: %w", o.GetName(), err)
		}
	}
	return nil
}

func (c *Cluster) create(ctx context.Context, o client.Object) error {
	if name := o.GetNamespace(); name != "" {
		if err := client.IgnoreAlreadyExists(c.Kube.Create(ctx, &corev1.Namespace{Name: name})); err != nil {
			return err
		}
	}
	return c.Kube.Create(ctx, o, asKubectl)
}

// Replace gives each object the content of its manifest. It keeps the metadata and the fields that Crossplane has added.
func (c *Cluster) Replace(ctx context.Context, objects ...*unstructured.Unstructured) error {
	for _, o := range objects {
		if err := c.replace(ctx, o.DeepCopy()); err != nil {
			return fmt.Errorf("cannot apply %s: %w", manifest.Name(o), err)
		}
	}
	return nil
}

func (c *Cluster) replace(ctx context.Context, o *unstructured.Unstructured) error {
	o.SetResourceVersion("")
	if text, err := o.MarshalJSON(); err == nil && o.GetKind() != "Secret" && len(text) < validation.TotalAnnotationSizeLimitB*15/16 {
		meta.AddAnnotations(o, map[string]string{corev1.LastAppliedConfigAnnotation: string(text)})
	}
	live, err := c.get(ctx, o)
	if kerrors.IsNotFound(err) {
		return c.create(ctx, o)
	} else if err != nil {
		return err
	}
	meta.AddAnnotations(live, o.GetAnnotations())
	meta.AddLabels(live, o.GetLabels())
	o.Object["metadata"] = live.Object["metadata"]
	if spec, ok := o.Object["spec"].(map[string]any); ok {
		stored, _ := live.Object["spec"].(map[string]any)
		maps.DeleteFunc(stored, func(field string, _ any) bool { return !slices.Contains(crossplaneFields, field) })
		maps.Copy(spec, stored)
	}
	return c.Kube.Update(ctx, o, asKubectl)
}
