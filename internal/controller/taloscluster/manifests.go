package taloscluster

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A manifestsJob updates the bootstrap manifests after an upgrade, and reports the condition ManifestsApplied.
type manifestsJob struct {
	kube   client.Client
	cache  survey.CacheReader
	locks  Locks
	runner *disruption.Runner
	open   wiring.Opener
	clock  clock.PassiveClock
	record event.Recorder
	wait   time.Duration
}

// manifestsHolder returns the lock holder of the job. It has its own part, because the job runs concurrently with the other work.
func manifestsHolder(c *v1alpha1.TalosCluster) clusterlock.Holder {
	h := holderOf(c)
	h.Part, h.Purpose = "manifests", "update of CoreDNS and kube-proxy"
	return h
}

func nextManifests(c *v1alpha1.TalosCluster, f facts.Cluster) upgrade.ManifestAction {
	return upgrade.NextManifests(f, c.GetAnnotations()[v1alpha1.AnnotationManifests], progressOf(f, c, nil))
}

// mayNeedManifests selects the clusters whose status shows that the job may have work.
func mayNeedManifests(c *v1alpha1.TalosCluster) bool {
	lock := c.Status.AtProvider.Disruption
	return (lock != nil && lock.For == manifestsHolder(c).Purpose) ||
		c.GetCondition(v1alpha1.TypeManifestsApplied).Status == corev1.ConditionFalse
}

// requestManifests starts the job if it has work and is not running.
func (e *external) requestManifests(c *v1alpha1.TalosCluster, r rolloutStatus) {
	if r.awaitsManifests && !mayNeedManifests(c) {
		e.setConditions(c, conditions.New(v1alpha1.TypeManifestsApplied, corev1.ConditionFalse, reasons.RollingOut,
			"Updating CoreDNS and kube-proxy"))
	}
}

func (j manifestsJob) run(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error) {
	if !mayNeedManifests(c) {
		return 0, nil
	}
	f, err := j.cache.Cluster(ctx, name(c), 0)
	if err != nil {
		return 0, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	if nextManifests(c, f) == upgrade.ApplyManifests && allowsUpdates(c) {
		return j.apply(ctx, c)
	}
	isCurrent := upgrade.ManifestVersions(f) == c.GetAnnotations()[v1alpha1.AnnotationManifests]
	if isCurrent && c.GetCondition(v1alpha1.TypeManifestsApplied).Reason != "" {
		_ = reportAttempt(c, v1alpha1.TypeManifestsApplied, j.clock, nil)
	}
	return j.wait, j.locks.Release(ctx, name(c), manifestsHolder(c)) // A crash may have left the lock.
}

// apply applies the manifests under the lock, so that no machine changes meanwhile.
func (j manifestsJob) apply(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error) {
	clients, err := j.open(ctx, c, false)
	if err != nil {
		return 0, reportAttempt(c, v1alpha1.TypeManifestsApplied, j.clock, err)
	}
	work := disruption.Work{Cluster: name(c), By: manifestsHolder(c), SingleStep: true, TalosCluster: c, Clients: clients}
	work.OnKeptEdit = func(what string) {
		j.record.Event(c, event.Normal("KeptEdit", "Kept the edited "+what+". Compare it with the new default: talosctl get manifests -o yaml"))
	}
	o, err := j.runner.Run(ctx, work, clusterWorkflow(func(f facts.Cluster) step.Decision {
		return upgrade.SyncManifests(f, progressOf(f, c, nil))
	}))
	if err != nil {
		return 0, reportAttempt(c, v1alpha1.TypeManifestsApplied, j.clock, err)
	}
	if o.Result == step.Acted {
		m, _ := o.Observed.Machine(o.Machine)
		j.record.Event(c, event.Normal("UpdatedManifests", "Updated CoreDNS, kube-proxy and the other bootstrap manifests from "+m.Name))
		return j.wait, j.recordApplied(ctx, c, o.Observed)
	}
	message := o.Message
	if o.Reason == reasons.RollingOut {
		message = fmt.Sprintf("All machines are up to date, but %s. Resumes automatically when those pods are ready. If it does not, see "+
			"kubectl describe for those pods", o.Cause)
	}
	waiting := conditions.New(v1alpha1.TypeManifestsApplied, corev1.ConditionFalse, reasons.RollingOut, message)
	c.SetConditions(conditions.Stamp(waiting, c, j.clock.Now()))
	return j.wait, nil
}

// recordApplied has no precondition, because the status of the cluster changes whenever the job takes the lock.
func (j manifestsJob) recordApplied(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) error {
	after := c.DeepCopy()
	meta.AddAnnotations(after, map[string]string{v1alpha1.AnnotationManifests: upgrade.ManifestVersions(f)})
	if err := j.kube.Patch(ctx, after, client.MergeFrom(c)); err != nil {
		return fmt.Errorf("cannot record the CoreDNS and kube-proxy versions: %w", err)
	}
	after.DeepCopyInto(c)
	return reportAttempt(c, v1alpha1.TypeManifestsApplied, j.clock, nil)
}

// firstManifestsTask returns a task that records the versions of a cluster that has none recorded, or nil.
func (e *external) firstManifestsTask(c *v1alpha1.TalosCluster, f facts.Cluster) task {
	if nextManifests(c, f) != upgrade.RecordManifests {
		return nil
	}
	return e.annotationTask(v1alpha1.AnnotationManifests, upgrade.ManifestVersions(f), "the CoreDNS and kube-proxy versions")
}
