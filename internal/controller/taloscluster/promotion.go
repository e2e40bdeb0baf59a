package taloscluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/versions"
)

// promotionStatus explains why the machines do not get the whole spec. The reason is empty if they do.
type promotionStatus struct {
	reason  reasons.Reason
	message string
	// mayIdle is true if no poll is needed to end the wait.
	mayIdle bool
	// todo stores the next release. It may be nil.
	todo task
}

// promotionOf reports an error in its result, because that error must not block the other tasks of the cluster.
func (e *external) promotionOf(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) promotionStatus {
	s, err := e.observePromotion(ctx, c, f)
	if err != nil {
		return promotionStatus{reason: reasons.PromotionBlocked, message: "No change is promoted: " + err.Error()}
	}
	return s
}

// observePromotion updates the status of a cluster that follows another one or has followers. The status of c must have the running
// versions of f.
func (e *external) observePromotion(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) (promotionStatus, error) {
	at := &c.Status.AtProvider.Promotion
	recorded, exists := versions.Release(c)
	if isOrdered, err := e.isOrdered(ctx, c); err != nil {
		return promotionStatus{}, err
	} else if !isOrdered {
		if *at = (v1alpha1.PromotionObservation{}); exists {
			return promotionStatus{todo: e.annotationTask(v1alpha1.AnnotationRelease, "", "the release")}, nil
		}
		return promotionStatus{}, nil
	}
	if at.Release != recorded.Revision() {
		*at = v1alpha1.PromotionObservation{Release: recorded.Revision()}
	}
	requested, err := e.readRelease(ctx, c, recorded.Release)
	switch at.Pending, at.Change = "", ""; {
	case versions.AwaitsRelease(c):
		return promotionStatus{reason: reasons.RollingOut, message: "No machine has reported its versions yet"}, nil
	case err != nil:
		return promotionStatus{}, err
	}
	d := e.decidePromotion(ctx, c, f, requested.Release)
	at.Pending, at.Change, at.PatchVersions = d.Pending, d.Change, string(facts.NamesOf(requested.versions...))
	s, remaining := promotionStatus{reason: d.Reason, message: d.Message}, d.Due.Sub(e.clock.Now())
	s.todo, err = e.releaseTask(ctx, c, d, requested)
	switch isRecorded := d.Record.Revision() == at.Release; {
	case f.Release != at.Release:
		e.cache.ExpireObjects(name(c))
		e.hints.SetSoon(name(c))
		fallthrough
	case !isRecorded && (allowsUpdates(c) || c.Spec.ForProvider.Rollout.After != nil):
		s.reason, s.message = reasons.RollingOut, "The latest versions and patches are not recorded yet"
	case remaining > 0 && remaining < e.poll:
		e.hints.Set(name(c))
	default:
		s.mayIdle = d.Reason != "" && (d.Due.IsZero() || remaining > idle.Factor*e.poll)
	}
	return s, err
}

// isOrdered reports whether a cluster needs a release record.
func (e *external) isOrdered(ctx context.Context, c *v1alpha1.TalosCluster) (bool, error) {
	if r := c.Spec.ForProvider.Rollout; r.After != nil || len(r.FollowerNamespaces) > 0 {
		return true, nil
	}
	found, err := followers(ctx, e.kube, c, client.InNamespace(c.GetNamespace()))
	return len(found) > 0, err
}

func (e *external) decidePromotion(
	ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, requested promotion.Release,
) promotion.Decision {
	after := c.Spec.ForProvider.Rollout.After
	if after == nil {
		return promotion.Decision{Record: promotion.Record{Release: requested}}
	}
	recorded, exists := versions.Release(c)
	if goal := versions.Goal(c); !exists { // The earlier contents are unknown.
		recorded.Release = requested
		recorded.Talos, recorded.Kubernetes = goal.Talos, goal.Kubernetes
	}
	soak, _ := time.ParseDuration(cmp.Or(after.Soak, "0s")) // The schema has validated it.
	in := promotion.Input{
		Cluster: f, Recorded: recorded, Requested: requested, Running: versions.Running(c).Oldest(), IsShared: spec.IsShared(c),
		Skipped: c.GetAnnotations()[v1alpha1.AnnotationPromote], Name: after.Cluster, Soak: soak, Now: e.clock.Now(),
	}
	if after.Namespace != "" {
		in.Name = c.PredecessorKey().String()
	}
	in.Read = func() facts.Known[promotion.Predecessor] {
		return survey.Predecessor(ctx, e.uncached, c, e.started, in.Now)
	}
	return promotion.Next(in)
}

// releaseTask returns a task that stores the copies of the shared patches and then the record, or nil if both are current.
func (e *external) releaseTask(ctx context.Context, c *v1alpha1.TalosCluster, d promotion.Decision, read requestedRelease) (task, error) {
	text, _ := json.Marshal(d.Record) // The type has only strings and numbers.
	storeCopies, err := e.copiesTask(ctx, c, d.Record.Release, read.contents)
	has := c.GetAnnotations()
	if err != nil || (storeCopies == nil && string(text) == has[v1alpha1.AnnotationRelease] && has[v1alpha1.AnnotationPromote] == "") {
		return nil, err
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (_ managed.ExternalUpdate, err error) {
		if storeCopies != nil {
			err = storeCopies(ctx)
		}
		if err == nil { // A request to skip a wait covers one change, and expires if another one or none waits.
			err = optimistic.Annotate(ctx, e.kube, c, map[string]string{v1alpha1.AnnotationRelease: string(text), v1alpha1.AnnotationPromote: ""})
		}
		if err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot record the release: %w", err)
		}
		return managed.ExternalUpdate{}, nil
	}, nil
}

func followers(ctx context.Context, cached client.Client, of client.Object, in ...client.ListOption) (all []reconcile.Request, _ error) {
	l := &v1alpha1.TalosClusterList{}
	if err := cached.List(ctx, l, append(in, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, fmt.Errorf("cannot list TalosClusters: %w", err)
	}
	for i := range l.Items {
		if l.Items[i].PredecessorKey() == client.ObjectKeyFromObject(of) {
			all = append(all, reconcile.Request{NamespacedName: name(&l.Items[i])})
		}
	}
	return all, nil
}

// orderHandler enqueues the predecessor of a cluster that has no release yet, and the followers of one that has.
func orderHandler(cached client.Client) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) (all []reconcile.Request) {
		c, _ := o.(*v1alpha1.TalosCluster) // The watch has only this kind.
		if c.Status.AtProvider.Promotion.Release != "" {
			all, _ = followers(ctx, cached, c) // A waiting cluster also polls.
		}
		followed := &v1alpha1.TalosCluster{}
		if key := c.PredecessorKey(); key.Name != "" && cached.Get(ctx, key, followed, client.UnsafeDisableDeepCopy) == nil &&
			followed.Status.AtProvider.Promotion.Release == "" {
			all = append(all, reconcile.Request{NamespacedName: key})
		}
		return all
	})
}

// orderChanged accepts the updates that concern the predecessor or the followers of a cluster.
func orderChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		was, _ := e.ObjectOld.(*v1alpha1.TalosCluster)
		is, _ := e.ObjectNew.(*v1alpha1.TalosCluster)
		return was.GetGeneration() != is.GetGeneration() || was.Status.State != is.Status.State ||
			!was.Status.AtProvider.Promotion.HealthySince.Equal(is.Status.AtProvider.Promotion.HealthySince)
	}}
}
