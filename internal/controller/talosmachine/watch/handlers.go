package watch

import (
	"context"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A queue of machines that are due.
type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// wakeCluster wakes up every machine of a TalosCluster. Control planes come first, as they do in a rollout. Thousands of workers take
// minutes: they come in the order of their turns, and after whatever else happens.
func (f finder) wakeCluster(ctx context.Context, cluster client.Object, q queue, workersAfter time.Duration) {
	planes, workers := byRole(f.find(ctx, client.ObjectKeyFromObject(cluster), all))
	for _, r := range planes {
		q.Add(r)
	}
	if pq, ok := q.(priorityqueue.PriorityQueue[reconcile.Request]); ok {
		// With the priority that their next poll has they would keep the order of that.
		pq.AddWithOpts(priorityqueue.AddOpts{After: workersAfter, Priority: ptr.To(handler.LowPriority + 1)}, workers...)
		return
	}
	for _, r := range workers {
		q.AddAfter(r, workersAfter)
	}
}

// ofCluster wakes up the machines of a TalosCluster that changed.
func (f finder) ofCluster() handler.EventHandler {
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { f.wakeCluster(ctx, e.Object, q, 0) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) { f.wakeCluster(ctx, e.ObjectNew, q, 0) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { f.wakeCluster(ctx, e.Object, q, 0) },
	}
}

// headStart is how long control planes have to show that a change is due. No generation of the cluster tells workers to wait for them.
const headStart = 5 * time.Second

// ofConfig wakes up the machines of the clusters that use a provider config of this kind, when it is created or its spec has changed. Its
// image factory is in their configuration.
func (f finder) ofConfig(kind string) handler.EventHandler {
	wake := func(ctx context.Context, config client.Object, q queue) {
		l := &v1alpha1.TalosClusterList{}
		_ = f.cached.List(ctx, l, client.InNamespace(config.GetNamespace())) // Whoever is not found is seen by the next poll.
		for i := range l.Items {
			if ref := l.Items[i].GetProviderConfigReference(); ref != nil && ref.Kind == kind && ref.Name == config.GetName() {
				f.wakeCluster(ctx, &l.Items[i], q, headStart)
			}
		}
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
			if !e.IsInInitialList { // At the start all have their first look anyway.
				wake(ctx, e.Object, q)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			if e.ObjectNew.GetGeneration() != e.ObjectOld.GetGeneration() {
				wake(ctx, e.ObjectNew, q)
			}
		},
	}
}

// ofDuplicate wakes up the other TalosMachines when one has found that they are the same machine. One that is at rest would go on saying
// that it is ready and can be removed.
func ofDuplicate(s Cache) handler.EventHandler {
	blocked := func(o client.Object) bool {
		m, ok := o.(*v1alpha1.TalosMachine)
		return ok && m.GetCondition(v1alpha1.TypeReachable).Reason == reasons.DuplicateUUID
	}
	return handler.Funcs{UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
		m, ok := e.ObjectNew.(*v1alpha1.TalosMachine)
		if !ok || !blocked(m) || blocked(e.ObjectOld) {
			return
		}
		twins, _ := s.Duplicates(ctx, m) // The next poll detects any duplicate that this lookup misses.
		for _, twin := range twins {
			namespace, name, _ := strings.Cut(twin, "/")
			q.Add(reconcile.Request{NamespacedName: types.NamespacedName{Namespace: namespace, Name: name}})
		}
	}}
}

// byRole are the requests for machines of each role, by name.
func byRole(machines []v1alpha1.TalosMachine) (planes, workers []reconcile.Request) {
	for i := range machines {
		r := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&machines[i])}
		if machines[i].Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			planes = append(planes, r)
		} else {
			workers = append(workers, r)
		}
	}
	for _, rs := range [][]reconcile.Request{planes, workers} {
		slices.SortFunc(rs, func(a, b reconcile.Request) int { return strings.Compare(a.Name, b.Name) })
	}
	return planes, workers
}

// waitingForLock wakes up the machines of a cluster that wait for its lock, when the lock was given back. One that gave
// it back itself is not among them, or it would wake itself up forever.
func (f finder) waitingForLock() handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		cluster := types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetLabels()[v1alpha1.LabelCluster]}
		return requests(f.find(ctx, cluster, waiting(reasons.WaitingForLock)))
	})
}

// nextInTurn wakes up who may be changed now that a machine has begun, or works with what is declared: all control planes that wait, of
// which the leader of etcd is the last, and two workers: the first one, and any other one, since several machines may be done at the same
// moment. All that wait would mostly find that it is not their turn. Whoever begins wakes the next, until as many are changed as may be at
// the same time. The next poll sees whoever is left out.
func (f finder) nextInTurn() handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		done, ok := o.(*v1alpha1.TalosMachine)
		if !ok {
			return nil
		}
		wake, workers := byRole(f.find(ctx, clusterOf(done), waiting(reasons.WaitingForTurn)))
		if len(workers) > 0 {
			other := fnv.New32a()
			_, _ = other.Write([]byte(done.GetName())) // It never fails.
			wake = append(wake, workers[0], workers[other.Sum32()%uint32(len(workers))])
		}
		return wake
	})
}

// movesOn lets through only that a machine has its turn, that it runs what is declared now and was not known to before, or that its object
// says something else: nobody waits any more for one that is left as it is.
func movesOn() predicate.Predicate {
	synced := []v1alpha1.ConfigState{v1alpha1.ConfigInSync, v1alpha1.ConfigVersionDiffers}
	waits := func(m *v1alpha1.TalosMachine) bool {
		return m.GetCondition(v1alpha1.TypeConfigApplied).Reason == reasons.WaitingForTurn
	}
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
		DeleteFunc:  func(event.DeleteEvent) bool { return true },
		UpdateFunc: func(e event.UpdateEvent) bool {
			before, known := e.ObjectOld.(*v1alpha1.TalosMachine)
			after, ok := e.ObjectNew.(*v1alpha1.TalosMachine)
			if !known || !ok {
				return false
			}
			was, is := before.Status.AtProvider.Config, after.Status.AtProvider.Config
			declared := before.GetGeneration() != after.GetGeneration() || meta.IsPaused(before) != meta.IsPaused(after)
			return declared || waits(before) && !waits(after) ||
				slices.Contains(synced, is.State) && (!slices.Contains(synced, was.State) || was.ClusterGeneration != is.ClusterGeneration)
		},
	}
}

// released lets through only that a lock was given back, not that it was taken or renewed.
func released() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
		DeleteFunc:  func(event.DeleteEvent) bool { return true },
		UpdateFunc:  func(e event.UpdateEvent) bool { return held(e.ObjectOld) && !held(e.ObjectNew) },
	}
}

func held(o client.Object) bool {
	l, ok := o.(*coordinationv1.Lease)
	return ok && l.Spec.HolderIdentity != nil && *l.Spec.HolderIdentity != ""
}
