package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A ManifestCarrier is a control plane that tells what it carries for Kubernetes. *talos.Client satisfies it.
type ManifestCarrier interface {
	Prover
	Manifests(ctx context.Context) ([]talos.Manifest, error)
}

// syncManifests brings CoreDNS, kube-proxy and whatever else the target carries for Kubernetes up to date there, which machines never do:
// they create what is missing, once. What is turned off in its configuration it does not carry, so that stays as it is. Nothing is ever
// deleted: another control plane may carry it. If all was written, and pods still are as they were before, the error is a *RollingOutError.
//
// One object that is refused does not keep the others from theirs. Of several control planes the same one should be asked each time, or two
// that carry different things take turns.
func (a *Actor) syncManifests(
	ctx context.Context, lock Lock, d step.Act, t Target, m ManifestCarrier, k kubernetes.Interface, objects dynamic.Interface,
) error {
	if err := prove(ctx, t, m); err != nil {
		return fmt.Errorf("cannot %s of %q: %w", d.Step, t.Name, err)
	}
	carried, err := m.Manifests(ctx)
	if err != nil {
		return fmt.Errorf("cannot %s of %q: %w", d.Step, t.Name, err)
	}
	wanted, err := objectsIn(carried)
	if err != nil {
		return err
	}
	if err := a.permitted(ctx, lock, d, t); err != nil {
		return err
	}
	w := newWorkload(k, objects)
	var applied []*unstructured.Unstructured
	var errs []error
	var pods error
	for _, o := range wanted {
		is, err := w.apply(ctx, o)
		if err == nil {
			applied, pods = append(applied, o), cmp.Or(pods, rollingOut(is))
			continue
		}
		errs = append(errs, explain(o, err))
		if !concerns(err) {
			break // The next one would fail with the same.
		}
	}
	return cmp.Or(errors.Join(append(errs, w.remember(ctx, applied))...), pods)
}

// Wait implements Blocked.
func (*RollingOutError) Wait() (reasons.Reason, step.Lock) { return reasons.RollingOut, step.GiveBack }

func (a *Actor) applyManifests(ctx context.Context, j Job, d step.Act, t Target) error {
	k, err := j.Clients.Kubernetes()
	if err != nil {
		return err
	}
	objects, err := j.Clients.Objects()
	if err != nil {
		return err
	}
	return a.syncManifests(ctx, j.Lock, d, t, j.machine(), k, objects)
}
