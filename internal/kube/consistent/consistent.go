// Package consistent provides uncached reads of all TalosMachines or all Nodes without a full list request for each caller. If n machines
// change at once, full lists would transfer n times n objects. It must never return a result that is older than the request.
package consistent

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Manager returns a manager whose uncached reader coalesces concurrent lists of all TalosMachines.
func Manager(mgr manager.Manager) (manager.Manager, error) {
	server, err := client.NewWithWatch(mgr.GetConfig(), client.Options{
		HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(),
	})
	if err != nil {
		return nil, fmt.Errorf("cannot create an uncached client: %w", err)
	}
	return coalescingManager{Manager: mgr, reader: newReader(server, cacheIfSynced(mgr.GetCache()))}, nil
}

type coalescingManager struct {
	manager.Manager

	reader *reader
}

// GetAPIReader returns a reader whose results are never older than the request.
func (m coalescingManager) GetAPIReader() client.Reader { return m.reader }

// A reader reads from the API server. It is safe for concurrent use.
type reader struct {
	client.Reader

	source machineSource
	reads  Reads[string, v1alpha1.TalosMachineList]
	lists  Lists[struct{}, *v1alpha1.TalosMachine]
}

func newReader(server client.WithWatch, cached func(context.Context) client.Reader) *reader {
	return &reader{Reader: server, source: machineSource{server: server, cached: cached}}
}

func cacheIfSynced(c cache.Cache) func(context.Context) client.Reader {
	return func(ctx context.Context) client.Reader {
		i, err := c.GetInformer(ctx, &v1alpha1.TalosMachine{}, cache.BlockUntilSynced(false))
		if err != nil || !i.HasSynced() {
			return nil
		}
		return c
	}
}

// List implements client.Reader. It deep-copies shared objects unless the caller sets UnsafeDisableDeepCopy.
func (r *reader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	into, ok := list.(*v1alpha1.TalosMachineList)
	o := (&client.ListOptions{}).ApplyOptions(opts)
	if !ok || o.LabelSelector != nil || o.FieldSelector != nil || o.Limit > 0 || o.Continue != "" || o.Raw != nil {
		return r.Reader.List(ctx, list, opts...)
	}
	scope := ""
	if r.isSmall(ctx, o.Namespace) {
		scope = o.Namespace
	}
	all, err := r.reads.Next(ctx, scope, func(ctx context.Context) (v1alpha1.TalosMachineList, error) { return r.listAll(ctx, scope) })
	if err != nil {
		return err
	}
	others := func(m v1alpha1.TalosMachine) bool { return o.Namespace != "" && m.GetNamespace() != o.Namespace }
	into.ListMeta, into.Items = all.ListMeta, all.Items
	if slices.ContainsFunc(all.Items, others) {
		into.Items = slices.DeleteFunc(slices.Clone(all.Items), others)
	}
	if o.UnsafeDisableDeepCopy != nil && *o.UnsafeDisableDeepCopy {
		into.Items = slices.Clip(into.Items) // An append must not modify the shared array.
		return nil
	}
	into.Items = slices.Clone(into.Items)
	for i := range into.Items {
		into.Items[i] = *into.Items[i].DeepCopy()
	}
	return nil
}

// smallNamespace is the number of machines below which a namespace is listed on its own, instead of sharing the list of all namespaces.
const smallNamespace = 100

// isSmall reports whether the cache has few machines in a namespace. A wrong result only costs time.
func (r *reader) isSmall(ctx context.Context, namespace string) bool {
	cached, l := r.source.cached(ctx), &v1alpha1.TalosMachineList{}
	return namespace != "" && cached != nil &&
		cached.List(ctx, l, client.InNamespace(namespace), client.Limit(smallNamespace), client.UnsafeDisableDeepCopy) == nil &&
		len(l.Items) < smallNamespace
}

// listAll returns the TalosMachines of one namespace, or else of all namespaces, at a single resource version.
func (r *reader) listAll(ctx context.Context, namespace string) (v1alpha1.TalosMachineList, error) {
	if namespace != "" {
		var l v1alpha1.TalosMachineList
		err := r.Reader.List(ctx, &l, client.InNamespace(namespace))
		return l, err
	}
	all, version, err := r.lists.Read(ctx, struct{}{}, r.source)
	out := v1alpha1.TalosMachineList{Items: make([]v1alpha1.TalosMachine, len(all))}
	out.ResourceVersion = version
	for i, m := range all {
		out.Items[i] = *m
	}
	return out, err
}
