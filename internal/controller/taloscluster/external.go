package taloscluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/bootstrap"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A task is the single action that a reconcile performs on a cluster.
type task func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error)

// An external holds the state of one reconcile of a TalosCluster. Observe selects at most one task, and Update runs it.
type external struct {
	kube     client.Client
	uncached client.Reader
	pkiStore *pkiStore
	survey   survey.Reader
	cache    survey.CacheReader
	locks    Locks
	runner   *disruption.Runner
	clock    clock.PassiveClock
	record   event.Recorder
	hints    *requeue.Hints
	// snapshots opens the snapshot store of a cluster.
	snapshots wiring.StoreOpener

	// started is when the controller was set up.
	started time.Time
	poll    time.Duration
	// managementCA has the PEM certificates that verify the API server of the management cluster.
	managementCA []byte
	// probeOf returns the probe that replaces the polls of an idle cluster. It may be nil.
	probeOf func(types.NamespacedName, facts.Cluster) func(context.Context) bool

	// access holds the clients of the cluster. It is nil while the cluster has no PKI or is being deleted.
	access wiring.Clients

	// Observe sets these fields for Update and Delete.
	todo      task
	pki       *clusterPKI
	remaining []facts.Machine

	// unwatched is the connection Secret if it lacks the cluster label.
	unwatched *corev1.Secret
}

var _ managed.TypedExternalClient[*v1alpha1.TalosCluster] = &external{}

// Observe reports whether the PKI exists, which is the external resource of a TalosCluster, and updates the status from its machines. It
// never creates or changes anything, so that a badly timed observation cannot generate a second PKI.
func (e *external) Observe(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalObservation, error) {
	p, err := e.pkiStore.get(ctx, c)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	if p != nil {
		e.observeSelfManagement(c, p)
	}
	if meta.WasDeleted(c) {
		return e.observeTeardown(ctx, c, p)
	}
	if p == nil {
		if err := checkNoPreviousPKI(c); err != nil {
			e.setConditions(c, conditions.New(xpv2.TypeReady, corev1.ConditionFalse, reasons.PKIMissing, err.Error()))
			return managed.ExternalObservation{}, err
		}
		return managed.ExternalObservation{}, nil
	}
	c.Status.AtProvider.ClusterID, c.Status.AtProvider.BeganWith = p.bundle.ClusterID(), p.initialTalosVersion(c)

	began := e.clock.Now()
	f, approved, err := e.cachedFacts(ctx, c)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	lock, err := e.locks.Peek(ctx, name(c))
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	h, d := healthOf(f).after(c.Status.AtProvider.Etcd, f), e.nextBootstrap(ctx, c, f, p)
	setObservation(c, f, h, approved, lock)
	recordClusterMetrics(c, h, lock, e.clock.Now())
	r := rolloutOf(f, c, lock)
	r.path = e.pathOf(f, c, r.Progress)
	r.promotion = e.promotionOf(ctx, c, f)
	c.Status.AtProvider.Rollout = r.observation(c, e.clock.Now())
	c.Status.AtProvider.Rollout.NewerCheckpoint = f.Rollout.RestoreHold
	r.recordMetrics(c)
	e.setConditions(c, transitioningCondition(approved), r.condition())
	e.reportHealth(c, h, withPKIError(e.readiness(f, h, d), p))
	e.requestManifests(c, r)
	if c.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue || h.voters < approved || approved != f.ApprovedControlPlanes() ||
		r.Active || r.path.Exists() {
		// Requeue sooner while the cluster is changing, or if the survey is older than the event that triggered this reconcile.
		e.hints.Set(name(c))
	}
	e.pollIfStarting(c, f, approved)
	unbound := e.observeAccess(ctx, c, f)
	next := func(ctx context.Context) (task, error) { return e.nextTask(ctx, c, f, p, d, lock, r) }
	if e.todo, err = next(ctx); err != nil {
		return managed.ExternalObservation{}, err
	}
	if unbound != 0 {
		e.todo = e.withGrant(unbound, next)
	}
	if e.isIdle(c, r.promotion, lock, began, f.TakenAt) {
		idle.Mark(ctx, e.probeOf(name(c), f))
	}
	return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: e.todo == nil}, nil
}

// reportHealth sets the conditions EtcdHealthy and Ready, unless etcd is expected to respond again shortly.
func (e *external) reportHealth(c *v1alpha1.TalosCluster, h etcdHealth, ready xpv2.Condition) {
	if h.isBriefGap {
		e.hints.Set(name(c))
		return
	}
	e.setConditions(c, etcdHealthyCondition(h), ready)
}

// withPKIError adds a deleted PKI Secret to the Ready condition. In a terminating namespace, publishing fails and its error would hide that
// one in Synced.
func withPKIError(ready xpv2.Condition, p *clusterPKI) xpv2.Condition {
	if err := p.checkNotDeleted(); err != nil {
		ready.Message = strings.TrimPrefix(ready.Message+"; "+err.Error(), "; ")
	}
	return ready
}

// nextTask returns the next task, or nil. Tasks that protect the PKI come before tasks that depend on it.
func (e *external) nextTask(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	f facts.Cluster,
	p *clusterPKI,
	d step.Decision,
	lock *clusterlock.Info,
	r rolloutStatus,
) (task, error) {
	credentials, err := e.credentialsTask(ctx, c, f, p)
	if err != nil {
		return nil, err
	}
	if meta.GetExternalName(c) == "" { // The provider has crashed between creating the PKI and recording the name.
		return e.annotationTask(meta.AnnotationKeyExternalName, p.bundle.ClusterID(), "the cluster ID"), nil
	}
	if !p.isProtected() {
		return func(ctx context.Context, _ *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.pkiStore.protect(ctx, p)
		}, nil
	}
	if history := p.missingHistory(c, f); len(history) > 0 {
		return func(ctx context.Context, _ *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.pkiStore.recordHistory(ctx, p, history)
		}, nil
	}
	if t := e.bootstrapTask(c, d); t != nil {
		return t, nil
	}
	if v := upgrade.NextKubelets(f, c.GetAnnotations()[v1alpha1.AnnotationKubelets]); v != "" { // This triggers a reconcile of all machines.
		return e.annotationTask(v1alpha1.AnnotationKubelets, v, "the Kubernetes version that kubelets may run"), nil
	}
	if lock.Of(holderOf(c)) != nil {
		return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.locks.Release(ctx, name(c), holderOf(c))
		}, nil
	}
	if credentials != nil {
		return credentials, nil
	}
	tasks := []task{
		e.pathTask(c, r.path),
		e.firstManifestsTask(c, f),
		e.labelTask(),
		e.repairTask(f, restore.NextLost, "wipe of old etcd data", "WipedOldData"),
	}
	if lock == nil || lock.Expired { // A restore supervises its own joins.
		tasks = append(tasks, e.repairTask(f, bootstrap.NextRepair, "etcd join", "RepairedJoin"))
	}
	for _, t := range tasks {
		if t != nil {
			return t, nil
		}
	}
	if t, err := e.checkpointTask(ctx, c, f, lock); t != nil || err != nil {
		return t, err
	}
	if r.promotion.todo != nil { // It can fail indefinitely.
		return r.promotion.todo, nil
	}
	return e.pkiErrorTask(ctx, c, p), nil
}

// annotationTask returns a task that records a value in an annotation of the cluster. An empty value removes the annotation.
func (e *external) annotationTask(key, value, subject string) task {
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		if err := e.annotate(ctx, c, key, value); err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot record %s: %w", subject, err)
		}
		return managed.ExternalUpdate{}, nil
	}
}

// credentialsTask returns a task that renews the published credentials if necessary. It always reports their expiry in the status.
func (e *external) credentialsTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, p *clusterPKI) (task, error) {
	w := desiredCredentialsOf(c, f, p)
	pub, err := e.getPublishedCredentials(ctx, c, w)
	if err != nil {
		return nil, err
	}
	c.Status.AtProvider.CredentialsExpireAt = nil
	why, due := "", false
	if pub != nil {
		why, due = pub.needsRenewal(e.clock.Now())
		pub.reportExpiry(c)
	}
	requested, err := e.dueRenewalRequest(c)
	switch {
	case err != nil:
		return nil, err
	case due:
	case requested == nil, boundGeneration(c) < generationAt(*requested): // New credentials would have the group that is to be revoked.
		return nil, nil
	case pub != nil && pub.issuedAt.Before(*requested):
		why = "a renewal was requested"
	default:
		return e.endRenewalTask(ctx, c, p)
	}
	return func(_ context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		details, err := issueCredentials(c, p, w, e.clock.Now())
		if err != nil {
			return managed.ExternalUpdate{}, err
		}
		e.record.Event(c, event.Normal("IssuedCredentials", "Issued a new kubeconfig and talosconfig: "+why))
		return managed.ExternalUpdate{ConnectionDetails: details}, nil
	}, nil
}

// pkiErrorTask returns a task that only reports a problem with the PKI Secret or its import source. It has the lowest priority, because
// such a problem must not block other tasks.
func (e *external) pkiErrorTask(ctx context.Context, c *v1alpha1.TalosCluster, p *clusterPKI) task {
	err := p.checkNotDeleted()
	if err == nil {
		err = e.pkiStore.checkSource(ctx, c, p)
	}
	if err == nil {
		return nil
	}
	return func(context.Context, *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		return managed.ExternalUpdate{}, err
	}
}

// Create generates or imports the PKI. This happens once in the lifetime of a cluster.
func (e *external) Create(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalCreation, error) {
	if e.access != nil && c.Spec.ForProvider.SecretsRef == nil {
		// The ProviderConfig has credentials although there is no PKI Secret, so the cluster was created elsewhere.
		return managed.ExternalCreation{}, errors.New("spec.forProvider.secretsRef must be set: the ProviderConfig has credentials for " +
			"an existing cluster (spec.credentials.source Secret), and its machines would not trust a new PKI")
	}
	p, err := e.pkiStore.create(ctx, c)
	if err != nil {
		return managed.ExternalCreation{}, err
	}
	meta.SetExternalName(c, p.bundle.ClusterID())
	return managed.ExternalCreation{}, nil
}

// Update runs the task that Observe selected.
func (e *external) Update(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	if e.todo == nil {
		return managed.ExternalUpdate{}, nil
	}
	return e.todo(ctx, c)
}

// Disconnect does nothing, because connections are pooled across reconciles.
func (e *external) Disconnect(context.Context) error { return nil }

// annotate sets one annotation, or removes it if the value is empty. It fails if the object has changed since it was read.
func (e *external) annotate(ctx context.Context, c *v1alpha1.TalosCluster, key, value string) error {
	return optimistic.Annotate(ctx, e.kube, c, map[string]string{key: value})
}

func name(c *v1alpha1.TalosCluster) types.NamespacedName {
	return types.NamespacedName{Namespace: c.GetNamespace(), Name: c.GetName()}
}
