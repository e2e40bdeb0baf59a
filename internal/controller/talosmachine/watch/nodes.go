package watch

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// Nodes wake machines up when the Nodes of their clusters change. There is one watch per cluster, begun by the first
// pass that reaches the cluster's Kubernetes API. It only ever saves time: a watch that breaks is begun again by itself,
// and whatever it misses is seen by the next poll.
type Nodes struct {
	machines finder
	events   chan event.GenericEvent

	mu      sync.Mutex
	base    context.Context //nolint:containedctx // It is the life of the manager, which begins after this is made.
	watches map[types.NamespacedName]nodeWatch
}

type nodeWatch struct {
	api   kubernetes.Interface
	nodes cache.SharedIndexInformer
	stop  context.CancelFunc
}

func newNodeWatches(machines finder) *Nodes {
	return &Nodes{
		machines: machines,
		events:   make(chan event.GenericEvent),
		watches:  map[types.NamespacedName]nodeWatch{},
	}
}

// Start lets watches begin, and ends them all when ctx is done: it makes Nodes a runnable of a manager. It does not
// wait until they have ended: one whose API is down ends only after client-go's backoff, longer than a manager gives its
// runnables, and the process would end with an error. After ctx none of them wakes anybody.
func (w *Nodes) Start(ctx context.Context) error {
	w.mu.Lock()
	w.base = ctx
	w.mu.Unlock()
	<-ctx.Done()
	return nil
}

// Ensure begins the watch of a cluster's Nodes through api, in the place of one through another api: credentials are
// renewed now and then.
func (w *Nodes) Ensure(cluster types.NamespacedName, api kubernetes.Interface) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.base == nil || w.base.Err() != nil || w.watches[cluster].api == api {
		return
	}
	w.forget(cluster)
	ctx, stop := context.WithCancel(w.base)
	nodes := coreinformers.NewNodeInformer(api, 0, survey.NodeIndexers())
	_ = nodes.SetTransform(lighten) // It only fails once the informer runs.
	w.watches[cluster] = nodeWatch{api: api, nodes: nodes, stop: stop}
	go w.run(ctx, cluster, nodes)
}

// Of returns the Nodes of a cluster as its watch knows them, or nil if it does not yet.
func (w *Nodes) Of(cluster types.NamespacedName) cache.Indexer {
	w.mu.Lock()
	defer w.mu.Unlock()
	is := w.watches[cluster]
	if is.nodes == nil || !is.nodes.HasSynced() {
		return nil
	}
	return is.nodes.GetIndexer()
}

// Forget ends the watch of a cluster that is gone.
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

func (w *Nodes) run(ctx context.Context, cluster types.NamespacedName, nodes cache.SharedIndexInformer) {
	// An API that is down is told of where it matters, by the survey. Here it would only fill the log.
	_ = nodes.SetWatchErrorHandlerWithContext(func(context.Context, *cache.Reflector, error) {})
	_, err := nodes.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(o any, first bool) {
			// Each machine has a pass at the start in any case. What that was told of its Node may be older than this list.
			if n, ok := o.(*corev1.Node); !first || !ok || !survey.IsReady(n) || n.Spec.Unschedulable {
				w.wake(ctx, cluster, o)
			}
		},
		UpdateFunc: func(was, is any) {
			if matters(was, is) {
				w.wake(ctx, cluster, is)
			}
		},
		DeleteFunc: func(o any) { w.wake(ctx, cluster, o) },
	})
	if err != nil {
		return
	}
	nodes.RunWithContext(ctx)
}

// wake the machine that a Node belongs to.
func (w *Nodes) wake(ctx context.Context, cluster types.NamespacedName, o any) {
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
	found = slices.CompactFunc(found, func(a, b v1alpha1.TalosMachine) bool { return a.GetUID() == b.GetUID() })
	for i := range found {
		select {
		case w.events <- event.GenericEvent{Object: &found[i]}:
		case <-ctx.Done():
			return
		}
	}
}

// matters reports whether a Node changed in a way that a machine shows or may wait for: heartbeats and images do not.
func matters(was, is any) bool {
	a, ok := was.(*corev1.Node)
	b, also := is.(*corev1.Node)
	if !ok || !also {
		return true
	}
	// Whoever changes labels and taints by hand changes what is declared, perhaps.
	return a.GetUID() != b.GetUID() || !maps.Equal(a.Labels, b.Labels) || !equality.Semantic.DeepEqual(a.Spec.Taints, b.Spec.Taints) ||
		a.Spec.Unschedulable != b.Spec.Unschedulable || survey.IsReady(a) != survey.IsReady(b) ||
		survey.ReportsNotReady(a) != survey.ReportsNotReady(b) ||
		!slices.Equal(a.Status.VolumesAttached, b.Status.VolumesAttached) || !slices.Equal(a.Status.Addresses, b.Status.Addresses)
}

// lighten drops what nothing looks at: a Node is mostly a list of images.
func lighten(o any) (any, error) {
	if n, ok := o.(*corev1.Node); ok {
		return survey.Lighten(n), nil
	}
	return o, nil
}
