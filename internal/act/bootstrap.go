package act

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Bootstrapper bootstraps a new etcd cluster. *talos.Client implements it.
type Bootstrapper interface {
	SystemReader
	Bootstrap(ctx context.Context) error
}

// bootstrap bootstraps etcd on the target. This must happen only once per cluster, because a second etcd cluster with the same PKI would
// split the cluster without any error. The response proves nothing; only the target's member list confirms the bootstrap.
//
// The call continues after ctx is canceled, because Talos leaves etcd stopped if the call is canceled. Only its own deadline or the loss
// of the lock ends it.
func (a *Actor) bootstrap(ctx context.Context, lock Lock, d step.Act, t Target, m Bootstrapper) error {
	if err := a.prepareIrreversible(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := lock.RenewWhile(context.WithoutCancel(ctx), m.Bootstrap); err != nil {
		return fmt.Errorf("cannot bootstrap the cluster on %q: %w", t.Name, err)
	}
	return nil
}

// recordTimeout bounds the write after a Bootstrap call, which may outlast the reconcile.
const recordTimeout = 10 * time.Second

// ErrBootNotRecorded means that the machine accepted Bootstrap, but its boot ID was not saved.
var ErrBootNotRecorded = errors.New("cannot record the boot ID after the Bootstrap call")

// bootstrapOnce records the target in the TalosCluster or, if the facts already show that record, sends Bootstrap. The record, not the
// lock, keeps Bootstrap from reaching a second machine.
func (a *Actor) bootstrapOnce(ctx context.Context, j Job, d step.Act, t Target) error {
	switch recorded := j.Facts.Bootstrapped; {
	case t.UUID == "":
		return fmt.Errorf("cannot bootstrap the cluster: the selected machine %q has no SMBIOS UUID to record", t.Name)
	case recorded == "":
		return a.recordBootstrapTarget(ctx, j, d, t)
	case !strings.EqualFold(recorded, t.UUID):
		return fmt.Errorf("cannot bootstrap the cluster on %q (SMBIOS UUID %q): annotation %s records that Bootstrap was sent to the "+
			"machine with SMBIOS UUID %q, and the provider never bootstraps a second machine",
			t.Name, t.UUID, v1alpha1.AnnotationBootstrapped, recorded)
	}
	switch err := a.bootstrap(ctx, j.Lock, d, t, j.machine); {
	case talos.ClassOf(err) == talos.AlreadyExists:
		return nil // The next survey shows the etcd member.
	case err != nil || t.BootID == "":
		return err
	}
	return a.recordBootstrapBoot(ctx, j.TalosCluster, t.BootID)
}

// recordBootstrapTarget fails if the TalosCluster has changed, so only one of two processes can select a machine.
func (a *Actor) recordBootstrapTarget(ctx context.Context, j Job, d step.Act, t Target) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	record := map[string]string{v1alpha1.AnnotationBootstrapped: t.UUID, v1alpha1.AnnotationBootstrapBoot: ""}
	if err := optimistic.Annotate(ctx, a.kube, j.TalosCluster, record); err != nil {
		return fmt.Errorf("cannot record the bootstrap machine: %w", err)
	}
	return nil
}

// recordBootstrapBoot saves the boot in which the machine accepted Bootstrap, without a precondition. If it were saved before the call, a
// crash could prevent the call permanently. A crash after the call only repeats it on the same machine.
func (a *Actor) recordBootstrapBoot(ctx context.Context, c *v1alpha1.TalosCluster, bootID string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	before, after := c.DeepCopy(), c.DeepCopy()
	meta.RemoveAnnotations(before, v1alpha1.AnnotationBootstrapBoot) // A stale cache may still show a value that was removed.
	meta.AddAnnotations(after, map[string]string{v1alpha1.AnnotationBootstrapBoot: bootID})
	if err := a.kube.Patch(ctx, after, client.MergeFrom(before)); err != nil {
		return fmt.Errorf("%w: %w", ErrBootNotRecorded, err)
	}
	c.SetAnnotations(after.GetAnnotations())
	c.SetResourceVersion(after.GetResourceVersion())
	return nil
}
