// Package manifest has the parts that the bootstrap manifests and the add-ons share: the order of objects, their clients, and the classes
// of errors. It must never write an object.
package manifest

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
)

// A Stage is the position of a kind in the order of creation.
type Stage int

// The stages, in order. Workloads may need the other objects to start, and a webhook refuses objects until its workload runs.
const (
	Namespaces Stage = iota
	Definitions
	Others
	Workloads
	Webhooks
)

// StageOf returns the stage of a kind.
func StageOf(kind string) Stage {
	switch kind {
	case "Namespace":
		return Namespaces
	case "CustomResourceDefinition":
		return Definitions
	case "Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob", "Pod":
		return Workloads
	case "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration":
		return Webhooks
	default:
		return Others
	}
}

// Name returns the kind, namespace and name of an object, for messages.
func Name(o *unstructured.Unstructured) string {
	if o.GetNamespace() == "" {
		return o.GetKind() + " " + o.GetName()
	}
	return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
}

// ErrNoKind means that the cluster does not serve a kind. This may be temporary, because the manifests can include its
// CustomResourceDefinition.
var ErrNoKind = errors.New("the cluster does not serve this kind")

// A Client finds the API of an object.
type Client struct {
	objects dynamic.Interface
	mapper  meta.ResettableRESTMapper
}

// NewClient returns a Client that caches the kinds of the cluster.
func NewClient(kinds discovery.DiscoveryInterface, objects dynamic.Interface) *Client {
	return &Client{objects: objects, mapper: restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(kinds))}
}

// For returns the client for an object, and defaults the object's namespace as Talos and kubectl do.
func (c *Client) For(o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	kind := o.GroupVersionKind()
	mapping, err := c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		c.mapper.Reset() // An earlier manifest may have defined the kind.
		mapping, err = c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	if meta.IsNoMatchError(err) {
		return nil, ErrNoKind
	}
	if err != nil {
		return nil, err
	}
	r := c.objects.Resource(mapping.Resource)
	if mapping.Scope.Name() == meta.RESTScopeNameRoot {
		o.SetNamespace("")
		return r, nil
	}
	o.SetNamespace(cmp.Or(o.GetNamespace(), metav1.NamespaceDefault))
	return r.Namespace(o.GetNamespace()), nil
}

// IsWebhookError reports whether an admission webhook denied the request or was unreachable.
func IsWebhookError(err error) bool {
	return strings.Contains(err.Error(), "admission webhook") || IsWebhookDown(err)
}

// IsWebhookDown reports whether the call of an admission or conversion webhook has failed.
func IsWebhookDown(err error) bool {
	return strings.Contains(err.Error(), "failed calling webhook") || strings.Contains(err.Error(), "conversion webhook for")
}

// IsObjectError reports whether an error is specific to one object, as opposed to a failure of the API server.
func IsObjectError(err error) bool {
	if errors.Is(err, ErrNoKind) || IsWebhookError(err) {
		return true
	}
	s := kerrors.APIStatus(nil)
	if !errors.As(err, &s) {
		return false
	}
	switch s.Status().Code {
	case http.StatusUnauthorized, http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return false
	default: // The API server also returns 500 for an object that it cannot decode.
		return !strings.Contains(err.Error(), "etcdserver: ")
	}
}
