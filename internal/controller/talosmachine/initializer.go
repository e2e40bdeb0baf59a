package talosmachine

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/migrate"
)

// An initializer migrates the cluster of a TalosMachine. It also adds a non-controller owner reference to that cluster, so that the
// TalosMachines are garbage collected after a teardown. The reference does not block the deletion of the cluster.
type initializer struct {
	kube     client.Client
	migrator migrate.Migrator
}

// Initialize implements managed.Initializer.
func (i *initializer) Initialize(ctx context.Context, obj resource.Managed) error {
	mg, _ := obj.(*v1alpha1.TalosMachine) // The reconciler has only this kind.
	if mg.ClusterName() == "" {
		return nil
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := i.kube.Get(ctx, mg.ClusterKey(), cluster); kerrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot get the TalosCluster: %w", err)
	}
	if err := i.migrator.Run(ctx, cluster); err != nil || meta.WasDeleted(mg) {
		return err
	}
	owned, err := controllerutil.HasOwnerReference(mg.GetOwnerReferences(), cluster, i.kube.Scheme())
	if err != nil {
		return fmt.Errorf("cannot read the owner references of the TalosMachine: %w", err)
	}
	if owned || meta.WasDeleted(cluster) {
		return nil
	}
	modified := mg.DeepCopy()
	if err = controllerutil.SetOwnerReference(cluster, modified, i.kube.Scheme()); err == nil {
		err = optimistic.Patch(ctx, i.kube, mg, modified)
	}
	if err != nil {
		return fmt.Errorf("cannot make the TalosCluster an owner of the TalosMachine: %w", err)
	}
	return nil
}

// resolveOnce skips reference resolution for a machine whose cluster is already resolved. Crossplane's resolver compares the whole object
// to detect changes, which costs a fifth of an idle reconcile.
func resolveOnce(kube client.Client) managed.ReferenceResolverFn {
	resolver := managed.NewAPISimpleReferenceResolver(kube)
	return func(ctx context.Context, obj resource.Managed) error {
		if mg, ok := obj.(*v1alpha1.TalosMachine); ok && mg.ClusterName() != "" {
			return nil
		}
		return resolver.ResolveReferences(ctx, obj)
	}
}
