package installation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
	"github.com/maesh/provider-ichor/internal/release"
)

// CheckUnused returns an error while an object would be deleted together with its CRD.
func (c *Cluster) CheckUnused(ctx context.Context) error {
	for _, kind := range slices.Concat(topologyKinds, providerKinds) {
		all, err := c.list(ctx, kind)
		if err != nil {
			return err
		}
		if len(all) > 0 {
			return fmt.Errorf("cannot uninstall the provider while %s exists (%d of this kind). Tear down, orphan or hand over each cluster, "+
				"and delete the remaining inventories and operations", manifest.Name(&all[0]), len(all))
		}
	}
	return nil
}

// Uninstall deletes the classes, the provider configs, the packages and their settings. Crossplane stays, because others may use it.
func (c *Cluster) Uninstall(ctx context.Context) error {
	objects, err := c.uninstallOrder(ctx)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if referenceOf(o) != "" { // A cluster may have appeared since the last check.
			if err := c.CheckUnused(ctx); err != nil {
				return err
			}
		}
		if err := c.log.Await(ctx, manifest.Name(o), func(ctx context.Context) error { return c.remove(ctx, o) }); err != nil {
			return err
		}
	}
	return nil
}

// uninstallOrder starts with the objects whose finalizers need the provider.
func (c *Cluster) uninstallOrder(ctx context.Context) (all []*unstructured.Unstructured, _ error) {
	found, crossplaneErr := c.findCrossplane(ctx)
	packages, packagesErr := c.installed(ctx)
	if err := errors.Join(c.CheckUnused(ctx), crossplaneErr, packagesErr); err != nil {
		return nil, err
	}
	for _, kind := range []string{v1alpha1.TalosMachineClassKind, v1alpha1.ProviderConfigKind, v1alpha1.ClusterProviderConfigKind} {
		objects, err := c.list(ctx, v1alpha1.SchemeGroupVersion.WithKind(kind))
		if err != nil {
			return nil, err
		}
		for i := range objects {
			all = append(all, &objects[i])
		}
	}
	o := Options{Packages: release.Placeholders, Mirror: mirrorName, PullSecret: pullSecretName} // Only the names matter.
	if len(packages) > 0 {
		repository, _ := splitReference(packages[0])
		o.Packages.Registry = path.Dir(repository)
	}
	stages, err := o.stages(found.namespace)
	if err != nil {
		return nil, err
	}
	last := len(stages) - 1
	all = slices.Concat(all, stages[last].objects, packages)
	for _, s := range stages[:last] {
		all = append(all, slices.DeleteFunc(s.objects, func(o *unstructured.Unstructured) bool { return referenceOf(o) != "" })...)
	}
	return all, nil
}

// remove deletes an object, and returns a progress.Pending error until it is gone.
func (c *Cluster) remove(ctx context.Context, o *unstructured.Unstructured) error {
	err := c.Kube.Delete(ctx, o)
	if err == nil {
		c.log.Set(manifest.Name(o), "deleting")
		_, err = c.get(ctx, o)
	}
	switch {
	case kerrors.IsNotFound(err), apimeta.IsNoMatchError(err):
		return nil
	case err == nil:
		return progress.Pending("deleting")
	}
	return progress.Retry(err)
}
