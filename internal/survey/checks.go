package survey

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/quota"
	"github.com/maesh/provider-ichor/internal/spec"
)

const (
	// maxCheckedObjects limits the number of objects per rollout check, because they are read again before each machine is updated.
	maxCheckedObjects = 500
	// checkPageObjects and checkPageBytes limit one response. The largest object that etcd stores by default fits on its own.
	checkPageObjects = 20
	checkPageBytes   = 2 << 20
)

// runningChecks limits the concurrent rollout checks of the process and of each namespace. Each holds one decoded page in memory.
var runningChecks = quota.New(8, 2)

// An ObjectSource provides the dynamic client of a workload cluster.
type ObjectSource interface {
	Objects() (dynamic.Interface, error)
}

// FirstFailedCheck describes the first rollout check that fails, or returns an empty string if all succeed. A check that cannot be
// evaluated counts as failed.
func FirstFailedCheck(ctx context.Context, a ObjectSource, kube kubernetes.Interface, cluster *v1alpha1.TalosCluster) string {
	for _, c := range cluster.Spec.ForProvider.Rollout.Checks {
		why := ""
		objects, err := checkedResource(a, kube, c)
		if err == nil {
			why, err = evaluateInTurn(ctx, cluster.GetNamespace(), objects, c)
		}
		if errors.As(err, new(*http.MaxBytesError)) {
			err = fmt.Errorf("a page of up to %d objects is larger than %d MiB; specify a name", checkPageObjects, checkPageBytes>>20)
		}
		if err != nil {
			return fmt.Sprintf("cannot read %s %s: %v", c.APIVersion, c.Kind, err)
		}
		if why != "" {
			return why
		}
	}
	return ""
}

// checkedResource returns the client for the kind and the namespace of a check.
func checkedResource(a ObjectSource, kube kubernetes.Interface, c v1alpha1.RolloutCheck) (dynamic.ResourceInterface, error) {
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
		return nil, errors.New("the cluster does not serve this kind")
	}
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}
	return objects.Resource(version.WithResource(served.APIResources[i].Name)).Namespace(c.Namespace), nil
}

// evaluateInTurn waits until the namespace may run a check, and evaluates it.
func evaluateInTurn(ctx context.Context, namespace string, objects dynamic.ResourceInterface, c v1alpha1.RolloutCheck) (string, error) {
	release, ok := runningChecks.Reserve(ctx, namespace, 1)
	if !ok {
		return "", errors.New("other rollout checks use the capacity of the namespace or of the provider")
	}
	defer release()
	return evaluatePages(connect.WithResponseLimit(ctx, checkPageBytes), objects, c)
}

// evaluatePages evaluates a check on one page at a time, and returns why it fails.
func evaluatePages(ctx context.Context, objects dynamic.ResourceInterface, c v1alpha1.RolloutCheck) (string, error) {
	options := metav1.ListOptions{Limit: checkPageObjects}
	if c.Name != "" {
		options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, c.Name).String()
	}
	why := spec.EvaluateCheck(ctx, c, nil)
	for range maxCheckedObjects / checkPageObjects {
		list, err := objects.List(ctx, options)
		if err != nil {
			return "", err
		}
		// Some API servers ignore field selectors.
		page := slices.DeleteFunc(list.Items, func(o unstructured.Unstructured) bool { return c.Name != "" && o.GetName() != c.Name })
		if len(page) > 0 {
			why = spec.EvaluateCheck(ctx, c, page)
		}
		if options.Continue = list.GetContinue(); options.Continue == "" || (why != "" && len(page) > 0) {
			return why, nil
		}
	}
	return "", fmt.Errorf("more than %d objects match; specify a name or a namespace", maxCheckedObjects)
}
