// Package consistent provides uncached reads that concurrent callers share. If n machines change at once, a full list for each would
// transfer n times n objects. It must never return a result that is older than the request.
package consistent

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// maxCacheMisses is the maximum number of machines that are read individually. With more, all machines are transferred.
	maxCacheMisses = 50
	// syncBudget is how long a read waits for a cache that is still being filled.
	syncBudget = 100 * time.Millisecond
)

// Manager returns a manager whose uncached reader transfers only the TalosMachines that the cache does not have.
func Manager(mgr manager.Manager) manager.Manager {
	return sharingManager{Manager: mgr, reader: &reader{Reader: mgr.GetAPIReader(), cached: mgr.GetCache()}}
}

type sharingManager struct {
	manager.Manager

	reader *reader
}

// GetAPIReader returns a reader whose results are never older than the request.
func (m sharingManager) GetAPIReader() client.Reader { return m.reader }

// A reader reads from the API server. It is safe for concurrent use.
type reader struct {
	client.Reader

	cached client.Reader
	reads  Reads[string, []v1alpha1.TalosMachine]
}

// List implements client.Reader. It deep-copies shared objects unless the caller sets UnsafeDisableDeepCopy.
func (r *reader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	into, ok := list.(*v1alpha1.TalosMachineList)
	o := (&client.ListOptions{}).ApplyOptions(opts)
	if !ok || o.LabelSelector != nil || o.FieldSelector != nil || o.Limit > 0 || o.Continue != "" || o.Raw != nil {
		return r.Reader.List(ctx, list, opts...)
	}
	shared, err := r.reads.Next(ctx, o.Namespace, func(ctx context.Context) ([]v1alpha1.TalosMachine, error) {
		return r.listMachines(ctx, client.InNamespace(o.Namespace))
	})
	*into = v1alpha1.TalosMachineList{Items: slices.Clip(shared)} // An append must not modify the shared array.
	if o.UnsafeDisableDeepCopy == nil || !*o.UnsafeDisableDeepCopy {
		*into = *into.DeepCopy()
	}
	return err
}

// A revision identifies one version of one object.
type revision struct {
	uid     types.UID
	version string
}

func revisionOf(o client.Object) revision { return revision{o.GetUID(), o.GetResourceVersion()} }

// listMachines returns the same as a list from the API server, but transfers only the metadata of the revisions that the cache has.
func (r *reader) listMachines(ctx context.Context, in client.InNamespace) ([]v1alpha1.TalosMachine, error) {
	// Read the cache twice. It may be behind the metadata list before the request, and several seconds ahead of the list afterward.
	known, now := map[revision]*v1alpha1.TalosMachine{}, &metav1.PartialObjectMetadataList{}
	r.collectCached(ctx, in, known)
	now.SetGroupVersionKind(v1alpha1.TalosMachineGroupVersionKind.GroupVersion().WithKind("TalosMachineList"))
	if err := r.Reader.List(ctx, now, in); err != nil {
		return nil, err
	}
	r.collectCached(ctx, in, known)

	all, misses := make([]v1alpha1.TalosMachine, len(now.Items)), []int{}
	for i := range now.Items {
		if m := known[revisionOf(&now.Items[i])]; m != nil {
			all[i] = *m
		} else {
			misses = append(misses, i)
		}
	}
	if len(misses) > maxCacheMisses {
		return r.transfer(ctx, in)
	}
	exact := metav1.ListOptions{ResourceVersion: now.ResourceVersion, ResourceVersionMatch: metav1.ResourceVersionMatchExact}
	for _, i := range misses { // Decisions require all machines at one resource version.
		is := &now.Items[i]
		found, err := r.transfer(ctx, client.InNamespace(is.GetNamespace()), client.MatchingFields{metav1.ObjectNameField: is.GetName()},
			&client.ListOptions{Raw: exact.DeepCopy()})
		if err != nil {
			return nil, err
		}
		if len(found) != 1 || revisionOf(&found[0]) != revisionOf(is) {
			return nil, fmt.Errorf("cannot read TalosMachine %q at resource version %s", is.GetName(), now.ResourceVersion)
		}
		all[i] = found[0]
	}
	return all, nil
}

// collectCached adds the cached machines to a map by revision.
func (r *reader) collectCached(ctx context.Context, in client.InNamespace, into map[revision]*v1alpha1.TalosMachine) {
	ctx, cancel := context.WithTimeout(ctx, syncBudget)
	defer cancel()
	l := &v1alpha1.TalosMachineList{}
	_ = r.cached.List(ctx, l, in, client.UnsafeDisableDeepCopy) // Missing machines are read from the API server.
	for i := range l.Items {
		into[revisionOf(&l.Items[i])] = &l.Items[i]
	}
}

// transfer lists complete machine objects from the API server.
func (r *reader) transfer(ctx context.Context, opts ...client.ListOption) ([]v1alpha1.TalosMachine, error) {
	l := &v1alpha1.TalosMachineList{}
	err := r.Reader.List(ctx, l, opts...)
	for i := range l.Items {
		l.Items[i].ManagedFields = nil
	}
	return l.Items, err
}
