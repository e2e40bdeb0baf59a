package taloscluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A requestedRelease is the release in the spec and in the current ConfigMaps.
type requestedRelease struct {
	promotion.Release

	// contents has each patch by its digest, and versions has the form of facts.Config.PatchVersions.
	contents map[string][]byte
	versions []string
}

// readRelease reads each ConfigMap once. It omits a new source of a machine that cannot be read, because only that machine needs it. It
// keeps a source that no machine uses now, because the next machine of its pool must not get a change that waits.
func (e *external) readRelease(ctx context.Context, c *v1alpha1.TalosCluster, recorded promotion.Release) (requestedRelease, error) {
	r, refs := requestedRelease{Release: spec.RequestedRelease(c), contents: map[string][]byte{}}, []v1alpha1.ConfigMapKeySelector{}
	add := func(p v1alpha1.ConfigPatch) {
		if p.ConfigMapKeyRef != nil && !slices.Contains(refs, *p.ConfigMapKeyRef) {
			refs = append(refs, *p.ConfigMapKeyRef)
		}
	}
	for _, p := range c.Spec.ForProvider.ConfigPatches {
		add(p.ConfigPatch)
	}
	machines, err := e.cache.Machines(ctx, name(c))
	ofCluster, read := len(refs), map[string]*corev1.ConfigMap{}
	for _, m := range machines {
		for _, p := range m.Spec.ForProvider.ConfigPatches {
			add(p)
		}
	}
	inUse := len(refs)
	for source := range recorded.Contents {
		if !slices.ContainsFunc(recorded.Entries, func(e promotion.Entry) bool { return e.Source == source }) {
			configMap, key, _ := strings.Cut(source, "/")
			add(v1alpha1.ConfigPatch{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: configMap, Key: key}})
		}
	}
	for i, ref := range refs {
		if read[ref.Name] == nil {
			read[ref.Name] = &corev1.ConfigMap{}
			key := client.ObjectKey{Namespace: c.GetNamespace(), Name: ref.Name}
			if err := client.IgnoreNotFound(e.uncached.Get(ctx, key, read[ref.Name])); err != nil {
				return r, fmt.Errorf("cannot get ConfigMap %q: %w", ref.Name, err)
			}
			r.versions = append(r.versions, "ConfigMap/"+ref.Name+"="+read[ref.Name].GetResourceVersion())
		}
		if content, exists := spec.ConfigMapPatch(read[ref.Name], ref.Key); exists {
			digest := promotion.Digest(content)
			r.Contents[spec.SourceOf(ref)], r.contents[digest] = digest, content
		} else if i < ofCluster || (i < inUse && recorded.Contents[spec.SourceOf(ref)] != "") {
			return r, fmt.Errorf("the key %q of ConfigMap %q does not exist. Create it", ref.Key, ref.Name)
		}
	}
	return r, err
}

// copiesTask returns a function that stores the shared patches of the next release, or nil if they are stored. Those of the recorded
// release stay, because a machine may still be reconciled with it.
func (e *external) copiesTask(
	ctx context.Context, c *v1alpha1.TalosCluster, next promotion.Release, contents map[string][]byte,
) (func(context.Context) error, error) {
	if c.Spec.ForProvider.Rollout.After == nil || len(next.Contents) == 0 {
		return nil, nil
	}
	stored := &corev1.Secret{Namespace: c.GetNamespace(), Name: spec.CopiesName(c.GetName())}
	err := e.uncached.Get(ctx, client.ObjectKeyFromObject(stored), stored)
	isNew := kerrors.IsNotFound(err)
	if err != nil && !isNew {
		return nil, fmt.Errorf("cannot get Secret %q: %w", stored.GetName(), err)
	}
	recorded, _ := versions.Release(c)
	desired, isShared, isComplete := stored.DeepCopy(), spec.IsShared(c), true
	desired.Data = map[string][]byte{}
	for _, r := range []promotion.Release{recorded.Release, next} {
		for source, digest := range r.Contents {
			if content, isStored := stored.Data[digest]; isStored {
				desired.Data[digest] = content
			} else if content, isRead := contents[digest]; isRead && isShared(source) {
				desired.Data[digest], isComplete = content, false
			}
		}
	}
	if isComplete {
		return nil, nil
	}
	meta.AddLabels(desired, map[string]string{v1alpha1.LabelCluster: c.GetName()})
	meta.AddOwnerReference(desired, meta.AsOwner(meta.TypedReferenceTo(c, v1alpha1.TalosClusterGroupVersionKind)))
	return func(ctx context.Context) error {
		switch {
		case isNew:
			return e.kube.Create(ctx, desired)
		case stored.GetLabels()[v1alpha1.LabelCluster] != c.GetName():
			return fmt.Errorf("the Secret %q belongs to something else. Rename it", stored.GetName())
		}
		return optimistic.Patch(ctx, e.kube, stored, desired)
	}, nil
}
