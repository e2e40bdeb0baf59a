package taloscluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/bootstrap"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A task is the one thing that a pass has left to do to a cluster.
type task func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error)

// An external is one pass over one TalosCluster: Observe looks and picks at most one task, Update carries it out.
type external struct {
	kube     client.Client
	uncached client.Reader
	keeper   *keeper
	survey   survey.Reader
	cache    survey.CacheReader
	locks    Locks
	runner   *disruption.Runner
	clock    clock.PassiveClock
	record   event.Recorder
	hints    *requeue.Hints

	// access to the machines; nil while the cluster has no PKI or is being deleted.
	access wiring.Clients

	// What Observe found, for the rest of the same pass.
	todo task
	pki  *pki
	left []facts.Machine
}

var _ managed.TypedExternalClient[*v1alpha1.TalosCluster] = &external{}

// Observe reports whether the PKI exists, which is what a TalosCluster makes, and what its machines say. It makes nothing
// and changes nothing: a PKI that is made while looking is made again whenever somebody looks at the wrong moment.
func (e *external) Observe(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalObservation, error) {
	p, err := e.keeper.get(ctx, c)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	if meta.WasDeleted(c) {
		return e.observeTeardown(ctx, c, p)
	}
	if p == nil {
		if err := refuseSecond(c); err != nil {
			e.mark(c, conditions.New(xpv2.TypeReady, corev1.ConditionFalse, reasons.PKIMissing, err.Error()))
			return managed.ExternalObservation{}, err
		}
		return managed.ExternalObservation{}, nil
	}
	c.Status.AtProvider.ClusterID, c.Status.AtProvider.BeganWith = p.bundle.ClusterID(), p.beganWith(c)

	// No rest is granted: this is the poll that makes the overview for all machines of the cluster.
	f, err := e.cache.Cluster(ctx, name(c), 0)
	if err != nil {
		return managed.ExternalObservation{}, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	approved, err := e.cache.ApprovedControlPlanes(ctx, name(c))
	if err != nil {
		return managed.ExternalObservation{}, fmt.Errorf("cannot count the approved control planes: %w", err)
	}
	lock, err := e.locks.Peek(ctx, name(c))
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	h, d := healthOf(f), bootstrap.Next(f)
	fill(c, f, h, approved, lock)
	measure(c, h, lock, e.clock.Now())
	ready := e.readiness(f, h, d)
	if err := p.checkKept(); err != nil {
		// Beside whatever Synced says: in a namespace that is being deleted, nothing can be published and nothing else tells.
		ready.Message = strings.TrimPrefix(ready.Message+"; "+err.Error(), "; ")
	}
	r := rolloutOf(f, c, lock)
	r.deferred = p.defersUpgrade(c)
	c.Status.AtProvider.Rollout = r.observation(c, e.clock.Now())
	r.measure(c)
	e.mark(c, transitioning(approved), etcdHealthy(h), r.condition(), ready)
	if c.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue || h.voters < approved || approved != f.ApprovedControlPlanes() ||
		r.Active {
		// A cluster that is on its way is looked at more often than one that is there, and again if the survey is older
		// than what woke this pass up.
		e.hints.Give(name(c))
	}
	if e.todo, err = e.next(ctx, c, f, p, d, lock); err != nil {
		return managed.ExternalObservation{}, err
	}
	return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: e.todo == nil}, nil
}

// next picks the one thing to do now, or nothing. What keeps the PKI comes before anything that relies on it.
func (e *external) next(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	f facts.Cluster,
	p *pki,
	d step.Decision,
	lock *clusterlock.Info,
) (task, error) {
	credentials, err := e.credentialsTask(ctx, c, f, p)
	if err != nil {
		return nil, err
	}
	if meta.GetExternalName(c) == "" {
		return e.nameCluster(p), nil
	}
	if !p.protected() {
		return func(ctx context.Context, _ *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.keeper.protect(ctx, p)
		}, nil
	}
	if birth := p.birth(c, f); len(birth) > 0 {
		return func(ctx context.Context, _ *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.keeper.note(ctx, p, birth)
		}, nil
	}
	if t := e.bootstrapTask(c, d); t != nil {
		return t, nil
	}
	if v := upgrade.NextKubelets(f, c.GetAnnotations()[v1alpha1.AnnotationKubelets]); v != "" {
		return e.releaseKubelets(v), nil
	}
	if lock != nil && lock.Holder.UID == c.GetUID() {
		return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.giveBackLock(ctx, c)
		}, nil
	}
	if credentials != nil {
		return credentials, nil
	}
	if t := e.manifestsTask(c, f); t != nil {
		return t, nil
	}
	if t, err := e.snapshotTask(ctx, c, f); t != nil || err != nil {
		return t, err
	}
	return e.complaintTask(ctx, c, p)
}

// nameCluster makes up for a process that died between creating the PKI and writing down the external name.
func (e *external) nameCluster(p *pki) task {
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		if err := e.annotate(ctx, c, meta.AnnotationKeyExternalName, p.bundle.ClusterID()); err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot write down the ID of the cluster: %w", err)
		}
		return managed.ExternalUpdate{}, nil
	}
}

// releaseKubelets writes down which version of Kubernetes kubelets may run now. That wakes up all machines.
func (e *external) releaseKubelets(version string) task {
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		if err := e.annotate(ctx, c, v1alpha1.AnnotationKubelets, version); err != nil {
			return managed.ExternalUpdate{}, fmt.Errorf("cannot write down which version of Kubernetes kubelets may run: %w", err)
		}
		return managed.ExternalUpdate{}, nil
	}
}

// credentialsTask issues credentials if those that are published are due. Their expiry is shown in any case.
func (e *external) credentialsTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, p *pki) (task, error) {
	w := wantedOf(c, f, p)
	pub, err := e.published(ctx, c, w)
	if err != nil {
		return nil, err
	}
	c.Status.AtProvider.CredentialsExpireAt = nil
	if pub == nil {
		return nil, nil
	}
	if !pub.notAfter.IsZero() {
		at := metav1.NewTime(pub.notAfter).Rfc3339Copy()
		c.Status.AtProvider.CredentialsExpireAt = &at
		metrics.CredentialsExpiry(c.GetNamespace(), c.GetName(), pub.notAfter)
	}
	why, due := pub.due(e.clock.Now())
	asked, err := askedAnew(c)
	if err != nil {
		return nil, err
	}
	if !due && asked != nil {
		if !pub.issuedAt().Before(*asked) {
			return e.renewed, nil
		}
		why, due = "that was asked for", true
	}
	if !due {
		return nil, nil
	}
	return func(_ context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		details, err := e.issue(c, p, w)
		if err != nil {
			return managed.ExternalUpdate{}, err
		}
		e.record.Event(c, event.Normal("IssuedCredentials", "Issued a new kubeconfig and talosconfig: "+why))
		return managed.ExternalUpdate{ConnectionDetails: details}, nil
	}, nil
}

// complaintTask shows what is wrong with the PKI or with what it was imported from. It comes last and changes nothing:
// such trouble must not keep a cluster from anything else.
func (e *external) complaintTask(ctx context.Context, c *v1alpha1.TalosCluster, p *pki) (task, error) {
	err := p.checkKept()
	if err == nil {
		err = e.keeper.checkSource(ctx, c, p)
	}
	if err == nil {
		return nil, nil
	}
	return func(context.Context, *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		return managed.ExternalUpdate{}, err
	}, nil
}

// Create makes the PKI, once in a cluster's life.
func (e *external) Create(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalCreation, error) {
	if e.access != nil && c.Spec.ForProvider.SecretsRef == nil {
		// The ProviderConfig opens a cluster that has no PKI here: somebody else made it.
		return managed.ExternalCreation{}, errors.New("spec.forProvider.secretsRef must be set: " +
			"the ProviderConfig has credentials for an existing cluster (spec.credentials.source Secret), and a new " +
			"PKI would not fit its machines")
	}
	p, err := e.keeper.create(ctx, c)
	if err != nil {
		return managed.ExternalCreation{}, err
	}
	meta.SetExternalName(c, p.bundle.ClusterID())
	return managed.ExternalCreation{}, nil
}

// Update carries out the one thing that Observe found to do.
func (e *external) Update(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	if e.todo == nil {
		return managed.ExternalUpdate{}, nil
	}
	return e.todo(ctx, c)
}

// Disconnect does nothing: connections are pooled across passes.
func (e *external) Disconnect(context.Context) error { return nil }

// annotate sets one annotation, or removes it if the value is empty. It fails if the object has changed since it was read.
func (e *external) annotate(ctx context.Context, c *v1alpha1.TalosCluster, key, value string) error {
	return optimistic.Annotate(ctx, e.kube, c, map[string]string{key: value})
}

func name(c *v1alpha1.TalosCluster) types.NamespacedName {
	return types.NamespacedName{Namespace: c.GetNamespace(), Name: c.GetName()}
}
