package survey

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// maxCheckedObjects limits the number of objects per rollout check, because they are read again before each machine is updated.
const maxCheckedObjects = 500

// An ObjectSource provides the dynamic client of a workload cluster.
type ObjectSource interface {
	Objects() (dynamic.Interface, error)
}

// FirstFailedCheck describes the first rollout check that fails, or returns an empty string if all succeed. A check that cannot be
// evaluated counts as failed.
func FirstFailedCheck(ctx context.Context, a ObjectSource, kube kubernetes.Interface, checks []v1alpha1.RolloutCheck) string {
	for _, c := range checks {
		objects, err := listCheckedObjects(ctx, a, kube, c)
		if err != nil {
			return fmt.Sprintf("cannot read %s %s: %v", c.APIVersion, c.Kind, err)
		}
		if why := spec.EvaluateCheck(ctx, c, objects); why != "" {
			return why
		}
	}
	return ""
}

// listCheckedObjects reads the objects that a check selects.
func listCheckedObjects(
	ctx context.Context,
	a ObjectSource,
	kube kubernetes.Interface,
	c v1alpha1.RolloutCheck,
) ([]unstructured.Unstructured, error) {
	version, err := schema.ParseGroupVersion(c.APIVersion)
	if err != nil {
		return nil, err
	}
	served, err := kube.Discovery().ServerResourcesForGroupVersion(c.APIVersion)
	if err != nil {
		return nil, err
	}
	// Require the list verb to skip subresources, such as deployments/scale, which are also listed with a kind.
	i := slices.IndexFunc(served.APIResources, func(r metav1.APIResource) bool { return r.Kind == c.Kind && slices.Contains(r.Verbs, "list") })
	if i < 0 {
		return nil, fmt.Errorf("the cluster does not serve this kind")
	}
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}
	options := metav1.ListOptions{Limit: maxCheckedObjects}
	if c.Name != "" {
		options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, c.Name).String()
	}
	list, err := objects.Resource(version.WithResource(served.APIResources[i].Name)).Namespace(c.Namespace).List(ctx, options)
	if err != nil {
		return nil, err
	}
	if list.GetContinue() != "" {
		return nil, fmt.Errorf("more than %d objects match; specify a name or a namespace", maxCheckedObjects)
	}
	// Some API servers ignore field selectors.
	return slices.DeleteFunc(list.Items, func(o unstructured.Unstructured) bool { return c.Name != "" && o.GetName() != c.Name }), nil
}
