package taloscluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A job is work on a cluster that can fail indefinitely. Each job has its own controller, backoff and condition, so that it blocks no
// other work.
type job interface {
	// run does the work and updates the status of c. It returns when to run again, or zero to wait for an event.
	run(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error)
}

// A jobReconciler runs one job for each cluster that has a PKI and is not being torn down. A refused deletion can last indefinitely.
type jobReconciler struct {
	kube client.Client
	job  job
}

func (r jobReconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, survey.ReconcileTimeout)
	defer cancel()
	c := &v1alpha1.TalosCluster{}
	if err := r.kube.Get(ctx, req.NamespacedName, c); err != nil || c.TearingDown() || c.Status.AtProvider.ClusterID == "" {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if _, err := migrate.Check(c); err != nil {
		return reconcile.Result{}, err
	}
	before := c.Status.DeepCopy()
	after, err := r.job.run(ctx, c)
	if !equality.Semantic.DeepEqual(before, &c.Status) {
		err = errors.Join(client.IgnoreNotFound(r.kube.Status().Update(ctx, c)), err)
	}
	switch {
	case kerrors.IsConflict(err):
		return reconcile.Result{RequeueAfter: requeue.Soon}, nil
	case err != nil:
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: after}, nil
}

// allowsUpdates reports whether the provider may act on a cluster, by the rules of the managed reconciler.
func allowsUpdates(c *v1alpha1.TalosCluster) bool {
	policies := c.GetManagementPolicies()
	return !meta.IsPaused(c) && (slices.Contains(policies, xpv2.ManagementActionAll) || slices.Contains(policies, xpv2.ManagementActionUpdate))
}

// reportAttempt sets the condition of a job from the result of its attempt, and returns that result. A conflict is only retried.
func reportAttempt(c *v1alpha1.TalosCluster, t xpv2.ConditionType, now clock.PassiveClock, err error) error {
	result := conditions.New(t, corev1.ConditionTrue, reasons.WorkDone, "")
	if err != nil {
		result = conditions.New(t, corev1.ConditionFalse, reasons.WorkFailed, conditions.Sentence(err))
	}
	if !kerrors.IsConflict(err) {
		c.SetConditions(conditions.Stamp(result, c, now.Now()))
	}
	return err
}
