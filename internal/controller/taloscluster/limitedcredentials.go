package taloscluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// userPrefix keeps the user names of limited credentials apart from those of other users.
const userPrefix = "ichor:"

// checksPerLifetime is how often credentials are checked during their lifetime, so that they are renewed soon after half of it.
const checksPerLifetime = 10

// A secretWrite changes one Secret with limited credentials.
type secretWrite func(ctx context.Context) error

// hasRights reports whether a Secret has exactly the groups and roles of the spec. A certificate is nil if the spec does not need it.
func hasRights(s *corev1.Secret, l v1alpha1.LimitedCredentials, kube, talos *x509.Certificate) bool {
	matches := func(key string, cert *x509.Certificate, want []string) bool {
		if cert == nil {
			return len(s.Data[key]) == 0
		}
		return slices.Equal(slices.Sorted(slices.Values(cert.Subject.Organization)), slices.Sorted(slices.Values(want)))
	}
	return matches(keyKubeconfig, kube, l.KubernetesGroups) && matches(keyTalosconfig, talos, l.TalosRoles)
}

// A credentialsJob publishes the limited credentials of a cluster, and reports the condition CredentialsPublished.
type credentialsJob struct {
	kube     client.Client
	uncached client.Reader
	pkiStore *pkiStore
	clock    clock.PassiveClock
	record   event.Recorder
	poll     time.Duration
}

func hasLimitedCredentials(c *v1alpha1.TalosCluster) bool {
	return len(c.Spec.ForProvider.Credentials) > 0 || len(c.Status.AtProvider.CredentialSecrets) > 0
}

func (j credentialsJob) run(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error) {
	if !hasLimitedCredentials(c) || !allowsUpdates(c) {
		return 0, nil
	}
	p, err := j.pkiStore.get(ctx, c)
	if p == nil {
		return 0, err // The Ready condition reports a missing PKI, and its return is an event.
	}
	names, writes, err := j.pendingWrites(ctx, c, p)
	if err == nil {
		c.Status.AtProvider.CredentialSecrets = names
	}
	for _, write := range writes {
		err = errors.Join(err, write(ctx))
	}
	after := idle.Factor * j.poll
	for _, l := range c.Spec.ForProvider.Credentials {
		after = min(after, desiredCredentials{limited: &l}.lifetime()/checksPerLifetime)
	}
	if requested, _ := renewalRequest(c); requested.After(j.clock.Now()) { // The TalosCluster controller reports an invalid request.
		after = min(after, requested.Sub(j.clock.Now())+time.Second)
	}
	return after, reportAttempt(c, v1alpha1.TypeCredentialsPublished, j.clock, err)
}

// pendingWrites returns the names of the Secrets with limited credentials, and the writes that create, renew or delete them. The status
// lists the names, so that the Secret of a removed entry can be found.
func (j credentialsJob) pendingWrites(ctx context.Context, c *v1alpha1.TalosCluster, p *clusterPKI) ([]string, []secretWrite, error) {
	if !hasLimitedCredentials(c) {
		return nil, nil, nil
	}
	machines := &v1alpha1.TalosMachineList{}
	if err := j.kube.List(ctx, machines, client.InNamespace(c.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
		return nil, nil, fmt.Errorf("cannot list the control planes: %w", err)
	}
	w := desiredCredentialsOf(c, facts.Cluster{}, p)
	for i := range machines.Items {
		if m := &machines.Items[i]; m.IsApprovedControlPlane(c.GetName()) {
			w.endpoints = append(w.endpoints, m.Address())
		}
	}
	slices.Sort(w.endpoints)
	desired := map[string]*v1alpha1.LimitedCredentials{}
	for _, name := range c.Status.AtProvider.CredentialSecrets {
		desired[name] = nil
	}
	for _, l := range c.Spec.ForProvider.Credentials {
		desired[c.CredentialSecretName(l.Name)] = &l
	}
	var names []string
	var writes []secretWrite
	for _, name := range slices.Sorted(maps.Keys(desired)) {
		s := &corev1.Secret{Namespace: c.GetNamespace(), Name: name}
		if err := j.uncached.Get(ctx, client.ObjectKeyFromObject(s), s); client.IgnoreNotFound(err) != nil {
			return nil, nil, fmt.Errorf("cannot read Secret %q: %w", name, err)
		}
		if desired[name] != nil || metav1.IsControlledBy(s, c) {
			w.limited = desired[name]
			names, writes = append(names, name), append(writes, j.nextWrite(c, p, s, w)...)
		}
	}
	return names, writes, nil
}

// nextWrite returns the write that a Secret needs, if any. s has no resource version if the Secret does not exist.
func (j credentialsJob) nextWrite(c *v1alpha1.TalosCluster, p *clusterPKI, s *corev1.Secret, w desiredCredentials) []secretWrite {
	if w.limited == nil {
		return []secretWrite{func(ctx context.Context) error {
			return client.IgnoreNotFound(j.kube.Delete(ctx, s, client.Preconditions{UID: new(s.GetUID())}))
		}}
	}
	if s.GetResourceVersion() != "" && !metav1.IsControlledBy(s, c) {
		return []secretWrite{func(context.Context) error {
			return fmt.Errorf("cannot publish the credentials %q: Secret %q belongs to another owner. Use another name in "+
				"spec.forProvider.credentials", w.limited.Name, s.GetName())
		}}
	}
	published := inspectCredentials(s, w)
	why, due := published.needsRenewal(j.clock.Now())
	if requested, _ := renewalRequest(c); !due && isDue(requested, j.clock.Now()) && published.issuedAt.Before(requested) {
		why, due = "a renewal was requested", true
	}
	if !due {
		return nil
	}
	return []secretWrite{func(ctx context.Context) error {
		if err := j.publishLimited(ctx, c, p, s, w); err != nil {
			return fmt.Errorf("cannot publish the credentials %q in Secret %q: %w", w.limited.Name, s.GetName(), err)
		}
		j.record.Event(c, event.Normal("IssuedCredentials", fmt.Sprintf("Issued the credentials %q: %s", w.limited.Name, why)))
		return nil
	}}
}

// publishLimited replaces all data of the Secret, so that no key with earlier rights remains.
func (j credentialsJob) publishLimited(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	p *clusterPKI,
	s *corev1.Secret,
	w desiredCredentials,
) (err error) {
	next := s.DeepCopy()
	if next.Data, err = issueCredentials(c, p, w, j.clock.Now()); err != nil {
		return err
	}
	if s.GetResourceVersion() != "" {
		return optimistic.Patch(ctx, j.kube, s, next)
	}
	next.Type, next.Labels = resource.SecretTypeConnection, map[string]string{v1alpha1.LabelCluster: c.GetName()}
	meta.AddOwnerReference(next, meta.AsController(meta.TypedReferenceTo(c, v1alpha1.TalosClusterGroupVersionKind)))
	return j.kube.Create(ctx, next)
}
