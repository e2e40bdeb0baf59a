package watch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// Nodes enqueues machines when their Nodes change. It runs one watch per cluster, started by the first reconcile that reaches the
// cluster's Kubernetes API. This only reduces latency: a broken watch restarts automatically, and the next poll detects any missed
// change.
type Nodes struct {
	machines finder
	events   chan event.GenericEvent

	mu      sync.Mutex
	base    context.Context //nolint:containedctx // This is the manager's context, which is set later by Start.
	watches map[types.NamespacedName]*nodeWatch
}

type nodeWatch struct {
	api      kubernetes.Interface
	nodes    cache.Indexer
	informer cache.Controller
	stop     context.CancelFunc
	// failedAt is the resource version of the cache when the last list failed, or nil. A streaming list only advances that version.
	failedAt atomic.Pointer[string]
}

func (w *nodeWatch) list(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	nodes, err := w.api.CoreV1().Nodes().List(ctx, o)
	if err != nil {
		w.failedAt.Store(new(w.informer.LastSyncResourceVersion()))
		return nil, err
	}
	w.failedAt.Store(nil)
	return nodes, nil
}

// isCurrent reports whether the cache follows the cluster. An informer stays synced while all its lists fail.
func (w *nodeWatch) isCurrent() bool {
	failedAt := w.failedAt.Load()
	return w.informer.HasSynced() && (failedAt == nil || *failedAt != w.informer.LastSyncResourceVersion())
}

func newNodeWatches(machines finder) *Nodes {
	return &Nodes{
		machines: machines,
		events:   make(chan event.GenericEvent),
		watches:  map[types.NamespacedName]*nodeWatch{},
	}
}

// Start implements manager.Runnable. It enables watches and cancels them when ctx is done, after which they send no events. It does not
// wait for them to exit. A watch on an unreachable API exits only after client-go's backoff, which exceeds the manager's shutdown timeout
// and would make the process exit with an error.
func (w *Nodes) Start(ctx context.Context) error {
	w.mu.Lock()
	w.base = ctx
	w.mu.Unlock()
	<-ctx.Done()
	return nil
}

// Ensure starts watching the Nodes of a cluster through api. It replaces a watch that uses another client, because credentials are
// renewed periodically.
func (w *Nodes) Ensure(cluster types.NamespacedName, api kubernetes.Interface) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if old := w.watches[cluster]; w.base == nil || w.base.Err() != nil || (old != nil && old.api == api) {
		return
	}
	w.forget(cluster)
	ctx, stop := context.WithCancel(w.base)
	started := &nodeWatch{api: api, stop: stop}
	// A shared informer would need three more goroutines and a buffer for each cluster.
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
			ListWithContextFunc: started.list, WatchFuncWithContext: api.CoreV1().Nodes().Watch,
		}, api),
		ObjectType: &corev1.Node{}, Indexers: survey.NodeIndexers(), Transform: trimNode, Handler: w.handler(ctx, cluster),
	})
	started.nodes, _ = store.(cache.Indexer) // It has indexers.
	started.informer, w.watches[cluster] = informer, started
	// The survey reports an unreachable API, so do not fill the log with watch errors.
	go informer.RunWithContext(logr.NewContext(ctx, logr.Discard()))
}

// Of returns the cached Nodes of a cluster, or nil if its watch has not synced or cannot list them any more.
func (w *Nodes) Of(cluster types.NamespacedName) cache.Indexer {
	w.mu.Lock()
	is := w.watches[cluster]
	w.mu.Unlock() // HasSynced waits for a running handler, which must not delay other clusters.
	if is == nil || !is.isCurrent() {
		return nil
	}
	return is.nodes
}

// Forget stops the watch of a cluster.
func (w *Nodes) Forget(cluster types.NamespacedName) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forget(cluster)
}

func (w *Nodes) forget(cluster types.NamespacedName) {
	if old, ok := w.watches[cluster]; ok {
		old.stop()
		delete(w.watches, cluster)
	}
}

func (w *Nodes) handler(ctx context.Context, cluster types.NamespacedName) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(o any, first bool) {
			// Skip healthy Nodes in the initial list, because each machine is reconciled at startup anyway. For other Nodes, that reconcile may
			// have used older data than this list.
			if n, ok := o.(*corev1.Node); !first || !ok || !survey.IsReady(n) || n.Spec.Unschedulable {
				w.enqueue(ctx, cluster, o)
			}
		},
		UpdateFunc: func(was, is any) {
			if isRelevantChange(was, is) {
				w.enqueue(ctx, cluster, is)
			}
		},
		DeleteFunc: func(o any) { w.enqueue(ctx, cluster, o) },
	}
}

// enqueue triggers a reconcile of the machine that a Node belongs to.
func (w *Nodes) enqueue(ctx context.Context, cluster types.NamespacedName, o any) {
	if gone, ok := o.(cache.DeletedFinalStateUnknown); ok {
		o = gone.Obj
	}
	n, ok := o.(*corev1.Node)
	if !ok {
		return
	}
	found := w.machines.find(ctx, cluster, nodeName(n.GetName()))
	if uuid := n.Status.NodeInfo.SystemUUID; uuid != "" {
		found = append(found, w.machines.find(ctx, cluster, systemUUID(uuid))...)
	}
	for _, m := range slices.CompactFunc(found, func(a, b *v1alpha1.TalosMachine) bool { return a.GetUID() == b.GetUID() }) {
		select {
		case w.events <- event.GenericEvent{Object: m}:
		case <-ctx.Done():
			return
		}
	}
}

// isRelevantChange reports whether a Node update affects the status or a wait of its machine. Heartbeats and image lists do not.
func isRelevantChange(was, is any) bool {
	a, ok := was.(*corev1.Node)
	b, also := is.(*corev1.Node)
	if !ok || !also {
		return true
	}
	// A manual change to labels or taints may cause drift from the spec.
	return a.GetUID() != b.GetUID() || !maps.Equal(a.Labels, b.Labels) || !equality.Semantic.DeepEqual(a.Spec.Taints, b.Spec.Taints) ||
		a.Spec.Unschedulable != b.Spec.Unschedulable || survey.IsReady(a) != survey.IsReady(b) ||
		survey.ReportsNotReady(a) != survey.ReportsNotReady(b) || a.Status.NodeInfo.MachineID != b.Status.NodeInfo.MachineID ||
		!slices.Equal(a.Status.VolumesAttached, b.Status.VolumesAttached) || !slices.Equal(a.Status.Addresses, b.Status.Addresses)
}

// trimNode drops unused fields. The image list accounts for most of a Node's size.
func trimNode(o any) (any, error) {
	if n, ok := o.(*corev1.Node); ok {
		return survey.TrimNode(n), nil
	}
	return o, nil
}
