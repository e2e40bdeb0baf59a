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
	// long is the length from which a list is kept. A shorter one is sent again sooner than a bookmark comes.
	long = 2000

	// keptFor covers the time between two passes of a disruption. At rest no list takes any memory.
	keptFor = 30 * time.Second

	// watchSeconds is the timeout of a watch. An API server sends a bookmark two seconds before that.
	watchSeconds = 3
)

// A Source is an API server, asked about all objects of one kind. None of its answers may come from a cache.
type Source[T client.Object] interface {
	// All objects as they are now, and the resource version of that list.
	All(ctx context.Context) ([]T, string, error)
	// Version that a list would have now.
	Version(ctx context.Context) (string, error)
	// Watch all objects.
	Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error)
	// Trim drops what nobody reads from an object that a watch has sent.
	Trim(o T)
}

// Lists read long lists again and again, at the price of what has changed. In a rollout over thousands somebody decides all the time, and
// an API server would do nothing but send lists for an hour.
//
// Each read asks the API server which resource version is the current one, and then for every event from the last list up to that version.
// The result is what a new list would have been. If anything keeps a read from reaching that version, it does list again.
//
// The zero value is ready for use, by many at a time.
type Lists[K comparable, T client.Object] struct {
	// last is the last *list[T] by key. Whoever reads takes it out.
	last sync.Map
}

// A list is all objects as they were at one resource version.
type list[T client.Object] struct {
	version string
	objects map[client.ObjectKey]T
	expiry  *time.Timer
}

// Read all objects as they are now, and their resource version. The objects are shared and must not be changed.
func (ls *Lists[K, T]) Read(ctx context.Context, key K, from Source[T]) ([]T, string, error) {
	last, _ := ls.last.LoadAndDelete(key)
	if l, ok := last.(*list[T]); ok && l.expiry.Stop() && l.catchUp(ctx, from) {
		defer ls.keep(key, l)
		return slices.SortedFunc(maps.Values(l.objects), byName), l.version, nil
	}
	all, version, err := from.All(ctx)
	if err == nil && len(all) >= long {
		l := &list[T]{version: version, objects: make(map[client.ObjectKey]T, len(all))}
		for _, o := range all {
			l.objects[client.ObjectKeyFromObject(o)] = o
		}
		ls.keep(key, l)
	}
	return all, version, err
}

func (ls *Lists[K, T]) keep(key K, l *list[T]) {
	l.expiry = time.AfterFunc(keptFor, func() { ls.last.CompareAndDelete(key, l) }) //nolint:forbidigo // It only frees memory.
	ls.last.Store(key, l)
}

// catchUp reports whether the list could be brought to the current version, or to a later one.
func (l *list[T]) catchUp(ctx context.Context, from Source[T]) bool {
	now, err := from.Version(ctx)
	if err != nil || !reached(now, l.version) { // Versions go back when etcd is restored.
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
		if !ok { // An error, such as that the events are not known any more.
			return false
		}
		switch e.Type {
		case watch.Added, watch.Modified:
			from.Trim(o)
			l.objects[client.ObjectKeyFromObject(o)] = o
		case watch.Deleted:
			delete(l.objects, client.ObjectKeyFromObject(o))
		default: // A bookmark says that nothing else has happened up to its version.
		}
		if l.version = o.GetResourceVersion(); reached(l.version, now) {
			return true
		}
	}
	return false
}

// reached reports whether a resource version is known to be the wanted one or a later one.
func reached(is, wanted string) bool {
	order, err := resourceversion.CompareResourceVersion(is, wanted)
	return err == nil && order >= 0
}

func byName[T client.Object](a, b T) int {
	return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
}
