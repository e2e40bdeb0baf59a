package watch

import (
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
)

// A queue is the work queue of the TalosMachine controller.
type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// enqueueCluster enqueues every machine of a TalosCluster. Control planes come first, as in a rollout. Reconciling thousands of workers
// takes minutes, so they are enqueued in rollout order and with low priority.
func (f finder) enqueueCluster(ctx context.Context, cluster client.Object, q queue, workersAfter time.Duration) {
	planes, workers := byRole(f.find(ctx, client.ObjectKeyFromObject(cluster), allMachines))
	for _, r := range planes {
		q.Add(r)
	}
	// At the priority of their pending polls, the workers would keep the order of those polls.
	ratelimit.Enqueue(q, ratelimit.BulkPriority, workersAfter, workers...)
}

// pollControlPlanes enqueues the control planes of a cluster with the priority of a poll.
func (f finder) pollControlPlanes(ctx context.Context, cluster types.NamespacedName, q queue) {
	ratelimit.Enqueue(q, handler.LowPriority, 0, requests(f.find(ctx, cluster, controlPlane))...)
}

// clusterHandler enqueues the machines of a TalosCluster that has changed.
func (f finder) clusterHandler() handler.EventHandler {
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { f.enqueueCluster(ctx, e.Object, q, 0) },
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			switch {
			case changesOnly(e, records...):
			case changesOnly(e, append(records, v1alpha1.AnnotationSnapshot)...): // A control plane may be waiting for the snapshot.
				ratelimit.Enqueue(q, 0, 0, requests(f.find(ctx, client.ObjectKeyFromObject(e.ObjectNew), controlPlane))...)
			default:
				f.enqueueCluster(ctx, e.ObjectNew, q, 0)
			}
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { f.enqueueCluster(ctx, e.Object, q, 0) },
	}
}

// records are the annotations of a TalosCluster that follow the edit or removal of one machine, and concern no other.
var records = []string{v1alpha1.AnnotationCheckpoint, v1alpha1.AnnotationRemovedMachines, v1alpha1.AnnotationRemovedNodes}

// changesOnly reports whether an update changes some of these annotations, and nothing else that describes the desired state.
func changesOnly(e event.UpdateEvent, annotations ...string) bool {
	before, now := maps.Clone(e.ObjectOld.GetAnnotations()), maps.Clone(e.ObjectNew.GetAnnotations())
	isChanged := !maps.Equal(before, now)
	for _, key := range annotations {
		delete(before, key)
		delete(now, key)
	}
	return isChanged && maps.Equal(before, now) && e.ObjectOld.GetGeneration() == e.ObjectNew.GetGeneration() &&
		maps.Equal(e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels())
}

// headStart delays workers, so that control planes can report a pending change first. A provider config change does not increase the
// cluster's generation, so nothing else makes workers wait for them.
const headStart = 5 * time.Second

// configHandler enqueues the machines of the clusters that use a provider config of this kind, when the config is created or its spec
// changes. The machine configuration includes its image factory.
func (f finder) configHandler(kind string) handler.EventHandler {
	enqueue := func(ctx context.Context, config client.Object, q queue) {
		l := &v1alpha1.TalosClusterList{}
		_ = f.cached.List(ctx, l, client.InNamespace(config.GetNamespace())) // After an error, the next poll detects the change.
		for i := range l.Items {
			if ref := l.Items[i].GetProviderConfigReference(); ref != nil && ref.Kind == kind && ref.Name == config.GetName() {
				f.enqueueCluster(ctx, &l.Items[i], q, headStart)
			}
		}
	}
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
			if !e.IsInInitialList { // All machines are reconciled at startup anyway.
				enqueue(ctx, e.Object, q)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			if e.ObjectNew.GetGeneration() != e.ObjectOld.GetGeneration() {
				enqueue(ctx, e.ObjectNew, q)
			}
		},
	}
}

// duplicateHandler enqueues the duplicates of a TalosMachine that has just detected them. An idle duplicate would otherwise continue to
// report that it is ready and removable.
func duplicateHandler(s Cache) handler.EventHandler {
	blocked := func(o client.Object) bool {
		m, ok := o.(*v1alpha1.TalosMachine)
		return ok && m.GetCondition(v1alpha1.TypeReachable).Reason == reasons.DuplicateUUID
	}
	return handler.Funcs{UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
		m, ok := e.ObjectNew.(*v1alpha1.TalosMachine)
		if !ok || !blocked(m) || blocked(e.ObjectOld) {
			return
		}
		duplicates, _ := s.Duplicates(ctx, m) // The next poll detects any duplicate that this lookup misses.
		for _, duplicate := range duplicates {
			namespace, name, _ := strings.Cut(duplicate, "/")
			q.Add(reconcile.Request{Namespace: namespace, Name: name})
		}
	}}
}

// byRole returns the requests for control planes and for workers, each sorted by name.
func byRole(machines []*v1alpha1.TalosMachine) (planes, workers []reconcile.Request) {
	slices.SortFunc(machines, func(a, b *v1alpha1.TalosMachine) int { return strings.Compare(a.GetName(), b.GetName()) })
	for _, m := range machines {
		if r := (reconcile.Request{NamespacedName: client.ObjectKeyFromObject(m)}); m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			planes = append(planes, r)
		} else {
			workers = append(workers, r)
		}
	}
	return planes, workers
}

// lockWaitersHandler enqueues the machines that wait for a cluster's lock when it is released. This excludes the machine that released
// the lock, which would otherwise trigger itself in a loop.
func (f finder) lockWaitersHandler() handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		cluster := types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetLabels()[v1alpha1.LabelCluster]}
		return requests(f.find(ctx, cluster, waitingFor(reasons.WaitingForLock)))
	})
}

// rolloutHandler enqueues the next candidates when a machine starts or completes a change. It enqueues all waiting control planes, of
// which the etcd leader is updated last. It enqueues only two workers, because most would find that they are not next: the first one, and
// an arbitrary one in case several machines finish at once. Each machine that starts triggers the next, up to the concurrency limit. The
// next poll covers any machine that is missed.
func (f finder) rolloutHandler(c Cache) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		done, ok := o.(*v1alpha1.TalosMachine)
		if !ok {
			return nil
		}
		next, workers := byRole(f.find(ctx, done.ClusterKey(), waitingFor(reasons.WaitingForTurn)))
		if len(workers) > 0 {
			other := fnv.New32a()
			_, _ = other.Write([]byte(done.GetName())) // It never fails.
			next = append(next, workers[0], workers[other.Sum32()%uint32(len(workers))])
		}
		if len(next) > 0 {
			c.Invalidate(done.ClusterKey()) // The cached state may be older than this event.
		}
		return next
	})
}

// rolloutProgressed accepts the events that can unblock other machines: a machine stops waiting in the rollout, becomes up to date, or is
// deleted. It also accepts a change of the spec or the pause annotation, because the rollout skips machines that it may not update, and
// the start or end of a failed pull, which reorders the changes.
func rolloutProgressed() predicate.Predicate {
	synced := []v1alpha1.ConfigState{v1alpha1.ConfigInSync, v1alpha1.ConfigVersionDiffers}
	waits := func(m *v1alpha1.TalosMachine) bool {
		return m.GetCondition(v1alpha1.TypeConfigApplied).Reason == reasons.WaitingForTurn
	}
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
		UpdateFunc: func(e event.UpdateEvent) bool {
			before, known := e.ObjectOld.(*v1alpha1.TalosMachine)
			after, ok := e.ObjectNew.(*v1alpha1.TalosMachine)
			if !known || !ok {
				return false
			}
			was, is := before.Status.AtProvider.Config, after.Status.AtProvider.Config
			edited := before.GetGeneration() != after.GetGeneration() || meta.IsPaused(before) != meta.IsPaused(after)
			return edited || was.PullFailed != is.PullFailed || waits(before) && !waits(after) ||
				slices.Contains(synced, is.State) && (!slices.Contains(synced, was.State) || was.ClusterGeneration != is.ClusterGeneration ||
					was.Path != is.Path || was.Release != is.Release)
		},
	}
}

// lockReleased accepts only the release of a lock, not its acquisition or renewal.
func lockReleased() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		GenericFunc: func(event.GenericEvent) bool { return false },
		UpdateFunc:  func(e event.UpdateEvent) bool { return isHeld(e.ObjectOld) && !isHeld(e.ObjectNew) },
	}
}

func isHeld(o client.Object) bool {
	l, ok := o.(*coordinationv1.Lease)
	return ok && l.Spec.HolderIdentity != nil && *l.Spec.HolderIdentity != ""
}
