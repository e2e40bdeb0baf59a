package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A ManifestSource is a control plane that provides its Kubernetes bootstrap manifests. *talos.Client implements it.
type ManifestSource interface {
	SystemReader
	Manifests(ctx context.Context) ([]talos.Manifest, error)
}

// syncManifests applies the target's bootstrap manifests, such as CoreDNS and kube-proxy. Talos never updates them; it only creates
// missing objects once. A component that is disabled in the target's configuration has no manifest and is left unchanged. No object is
// ever deleted, because another control plane may have a manifest for it. If all objects were applied but pods are still outdated, the
// error is a *RollingOutError.
//
// A rejected object does not block the other objects. Callers should always use the same control plane, because two control planes with
// different manifests would overwrite each other.
func (a *Actor) syncManifests(
	ctx context.Context, lock Lock, d step.Act, t Target, m ManifestSource, w *manifestApplier,
) error {
	if err := verifyIdentity(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s of %q: %w", d.Step, t.Name, err)
	}
	manifests, err := m.Manifests(ctx)
	if err != nil {
		return fmt.Errorf("cannot %s of %q: %w", d.Step, t.Name, err)
	}
	wanted, err := parseManifests(manifests)
	if err != nil {
		return err
	}
	if err := a.checkPermitAndLock(ctx, lock, d, t); err != nil {
		return err
	}
	var applied []*unstructured.Unstructured
	var errs []error
	var pods error
	for _, o := range wanted {
		is, err := w.apply(ctx, o)
		if err == nil {
			applied, pods = append(applied, o), cmp.Or(pods, checkRollout(is))
			continue
		}
		errs = append(errs, explainApplyError(o, err))
		if !isObjectError(err) {
			break // The remaining objects would fail with the same error.
		}
	}
	return cmp.Or(errors.Join(append(errs, w.addToInventory(ctx, applied))...), pods)
}

// Wait implements Blocked.
func (*RollingOutError) Wait() (reasons.Reason, step.Lock) {
	return reasons.RollingOut, step.ReleaseLock
}

func (a *Actor) applyManifests(ctx context.Context, j Job, d step.Act, t Target) error {
	k, err := j.Clients.Kubernetes()
	if err != nil {
		return err
	}
	objects, err := j.Clients.Objects()
	if err != nil {
		return err
	}
	var source ManifestSource = withoutUserManifests{j.machine}
	if j.TalosCluster != nil && j.TalosCluster.Spec.ForProvider.Rollout.SyncUserManifests {
		source = j.machine
	}
	return a.syncManifests(ctx, j.Lock, d, t, source, newManifestApplier(k, objects, j.OnKeptEdit))
}

// withoutUserManifests hides the manifests that users have added to the machine configuration. Such a manifest often only bootstraps a
// component that Helm or a GitOps tool has upgraded since, and applying it again would downgrade the component.
type withoutUserManifests struct{ ManifestSource }

func (s withoutUserManifests) Manifests(ctx context.Context) ([]talos.Manifest, error) {
	all, err := s.ManifestSource.Manifests(ctx)
	return slices.DeleteFunc(slices.Clone(all), func(m talos.Manifest) bool { return m.FromUser }), err
}
