package taloscluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// userPrefix keeps the user names of limited credentials apart from those of other users.
const userPrefix = "ichor:"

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

// limitedCredentialsTask returns a task that creates, renews or deletes Secrets with limited credentials, or nil if all are up to date. It
// lists the Secrets in the status, from which it later finds those of removed entries.
func (e *external) limitedCredentialsTask(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, p *pki) (task, error) {
	desired := map[string]*v1alpha1.LimitedCredentials{}
	for _, name := range c.Status.AtProvider.CredentialSecrets {
		desired[name] = nil
	}
	for _, l := range c.Spec.ForProvider.Credentials {
		desired[c.GetName()+"-"+l.Name+"-credentials"] = &l
	}
	var names []string
	var writes []secretWrite
	for _, name := range slices.Sorted(maps.Keys(desired)) {
		s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: c.GetNamespace(), Name: name}}
		if err := e.uncached.Get(ctx, client.ObjectKeyFromObject(s), s); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("cannot read Secret %q: %w", name, err)
		}
		if desired[name] != nil || metav1.IsControlledBy(s, c) {
			w := desiredCredentialsOf(c, f, p)
			w.limited = desired[name]
			names, writes = append(names, name), append(writes, e.nextWrite(c, p, s, w)...)
		}
	}
	if c.Status.AtProvider.CredentialSecrets = names; len(writes) == 0 {
		return nil, nil
	}
	return func(ctx context.Context, _ *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		var errs []error
		for _, write := range writes {
			errs = append(errs, write(ctx))
		}
		return managed.ExternalUpdate{}, errors.Join(errs...)
	}, nil
}

// nextWrite returns the write that a Secret needs, if any. s has no resource version if the Secret does not exist.
func (e *external) nextWrite(c *v1alpha1.TalosCluster, p *pki, s *corev1.Secret, w desiredCredentials) []secretWrite {
	if w.limited == nil {
		return []secretWrite{func(ctx context.Context) error {
			return client.IgnoreNotFound(e.kube.Delete(ctx, s, client.Preconditions{UID: new(s.GetUID())}))
		}}
	}
	if s.GetResourceVersion() != "" && !metav1.IsControlledBy(s, c) {
		return []secretWrite{func(context.Context) error {
			return fmt.Errorf("cannot publish the credentials %q: Secret %q belongs to another owner. Use another name in "+
				"spec.forProvider.credentials", w.limited.Name, s.GetName())
		}}
	}
	published := inspectCredentials(s, w)
	why, due := published.needsRenewal(e.clock.Now())
	if requested, err := e.dueRenewalRequest(c); !due && err == nil && requested != nil && published.issuedAt().Before(*requested) {
		why, due = "a renewal was requested", true
	}
	if !due {
		return nil
	}
	return []secretWrite{func(ctx context.Context) error {
		if err := e.publishLimited(ctx, c, p, s, w); err != nil {
			return fmt.Errorf("cannot publish the credentials %q in Secret %q: %w", w.limited.Name, s.GetName(), err)
		}
		e.record.Event(c, event.Normal("IssuedCredentials", fmt.Sprintf("Issued the credentials %q: %s", w.limited.Name, why)))
		return nil
	}}
}

// publishLimited replaces all data of the Secret, so that no key with earlier rights remains.
func (e *external) publishLimited(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	p *pki,
	s *corev1.Secret,
	w desiredCredentials,
) (err error) {
	next := s.DeepCopy()
	if next.Data, err = e.issueCredentials(c, p, w); err != nil {
		return err
	}
	if s.GetResourceVersion() != "" {
		return optimistic.Patch(ctx, e.kube, s, next)
	}
	next.Type, next.Labels = resource.SecretTypeConnection, map[string]string{v1alpha1.LabelCluster: c.GetName()}
	meta.AddOwnerReference(next, meta.AsController(meta.TypedReferenceTo(c, v1alpha1.TalosClusterGroupVersionKind)))
	return e.kube.Create(ctx, next)
}
