package consistent

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// minRetainedLength is the minimum length of a list that is retained. Listing fewer objects again is faster than waiting for a bookmark.
	minRetainedLength = 2000

	// retention covers the time between two reconciles of a disruption. An idle provider retains no lists.
	retention = 30 * time.Second

	// watchSeconds is the watch timeout. The API server sends a bookmark two seconds before the timeout.
	watchSeconds = 3
)

// A Source reads all objects of one kind from an API server. Its results must never be stale.
type Source[T client.Object] interface {
	// All returns all current objects and the resource version of the list.
	All(ctx context.Context) ([]T, string, error)
	// Version returns the current resource version of the list.
	Version(ctx context.Context) (string, error)
	// Watch watches all objects.
	Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error)
	// Trim removes unused fields from an object that a watch returned.
	Trim(o T)
}

// Lists serves repeated reads of long lists by fetching only the changes. A rollout across thousands of machines reads the list
// continuously, and full lists would saturate the API server for an hour.
//
// Each read gets the current resource version and then watches from the previous list up to that version. The result equals a new list.
// If the watch cannot reach that version, the read falls back to a full list.
//
// The zero value is ready to use and safe for concurrent use.
type Lists[K comparable, T client.Object] struct {
	// last holds the latest *list[T] by key. A reader removes the entry while it uses the list.
	last sync.Map
}

// A list holds all objects at one resource version.
type list[T client.Object] struct {
	version string
	objects map[client.ObjectKey]T
	expiry  *time.Timer
}

// Read returns all current objects and their resource version. The objects are shared and must not be modified.
func (ls *Lists[K, T]) Read(ctx context.Context, key K, from Source[T]) ([]T, string, error) {
	last, _ := ls.last.LoadAndDelete(key)
	if l, ok := last.(*list[T]); ok && l.expiry.Stop() && l.catchUp(ctx, from) {
		defer ls.retain(key, l)
		return slices.SortedFunc(maps.Values(l.objects), byName), l.version, nil
	}
	all, version, err := from.All(ctx)
	if err == nil && len(all) >= minRetainedLength {
		l := &list[T]{version: version, objects: make(map[client.ObjectKey]T, len(all))}
		for _, o := range all {
			l.objects[client.ObjectKeyFromObject(o)] = o
		}
		ls.retain(key, l)
	}
	return all, version, err
}

func (ls *Lists[K, T]) retain(key K, l *list[T]) {
	l.expiry = time.AfterFunc(retention, func() { ls.last.CompareAndDelete(key, l) }) //nolint:forbidigo // It only frees memory.
	ls.last.Store(key, l)
}

// catchUp applies watch events to the list and reports whether it reached the current resource version or a later one.
func (l *list[T]) catchUp(ctx context.Context, from Source[T]) bool {
	now, err := from.Version(ctx)
	if err != nil || !isAtLeast(now, l.version) { // Resource versions decrease after an etcd restore.
		return false
	}
	if now == l.version {
		return true
	}
	w, err := from.Watch(ctx, metav1.ListOptions{
		ResourceVersion: l.version, AllowWatchBookmarks: true, TimeoutSeconds: ptr.To[int64](watchSeconds),
	})
	if err != nil {
		return false
	}
	defer w.Stop()
	for e := range w.ResultChan() {
		o, ok := e.Object.(T)
		if !ok { // This is an error event, such as an expired resource version.
			return false
		}
		switch e.Type {
		case watch.Added, watch.Modified:
			from.Trim(o)
			l.objects[client.ObjectKeyFromObject(o)] = o
		case watch.Deleted:
			delete(l.objects, client.ObjectKeyFromObject(o))
		default: // A bookmark confirms that there are no other changes up to its version.
		}
		if l.version = o.GetResourceVersion(); isAtLeast(l.version, now) {
			return true
		}
	}
	return false
}

// isAtLeast reports whether a resource version is known to be equal to or later than the wanted version.
func isAtLeast(version, wanted string) bool {
	order, err := resourceversion.CompareResourceVersion(version, wanted)
	return err == nil && order >= 0
}

func byName[T client.Object](a, b T) int {
	return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
}
