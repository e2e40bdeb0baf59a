package survey

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// mostChecked is how many objects one check may be about: they are read again before each machine.
const mostChecked = 500

// unmet says which of the checks of a rollout does not hold in the cluster, and why, or is empty. One that cannot be evaluated does
// not hold.
func unmet(ctx context.Context, a Access, kube kubernetes.Interface, checks []v1alpha1.RolloutCheck) string {
	for _, c := range checks {
		objects, err := objectsOf(ctx, a, kube, c)
		if err != nil {
			return fmt.Sprintf("%s %s cannot be read: %v", c.APIVersion, c.Kind, err)
		}
		if why := spec.Unmet(ctx, c, objects); why != "" {
			return why
		}
	}
	return ""
}

// objectsOf reads the objects that a check is about.
func objectsOf(ctx context.Context, a Access, kube kubernetes.Interface, c v1alpha1.RolloutCheck) ([]unstructured.Unstructured, error) {
	version, err := schema.ParseGroupVersion(c.APIVersion)
	if err != nil {
		return nil, err
	}
	served, err := kube.Discovery().ServerResourcesForGroupVersion(c.APIVersion)
	if err != nil {
		return nil, err
	}
	// Subresources come under the kind of their own, as in deployments/scale.
	i := slices.IndexFunc(served.APIResources, func(r metav1.APIResource) bool { return r.Kind == c.Kind && slices.Contains(r.Verbs, "list") })
	if i < 0 {
		return nil, fmt.Errorf("the cluster has no such kind")
	}
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}
	options := metav1.ListOptions{Limit: mostChecked}
	if c.Name != "" {
		options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, c.Name).String()
	}
	list, err := objects.Resource(version.WithResource(served.APIResources[i].Name)).Namespace(c.Namespace).List(ctx, options)
	if err != nil {
		return nil, err
	}
	if list.GetContinue() != "" {
		return nil, fmt.Errorf("there are more than %d; name one of them, or a namespace", mostChecked)
	}
	// Not everybody who serves a list knows field selectors.
	return slices.DeleteFunc(list.Items, func(o unstructured.Unstructured) bool { return c.Name != "" && o.GetName() != c.Name }), nil
}
