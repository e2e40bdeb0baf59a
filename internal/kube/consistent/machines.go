package consistent

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxCacheMisses is the maximum number of machines that are read individually. With more cache misses, All lists every machine.
const maxCacheMisses = 50

// machineSource is the Source for TalosMachines.
type machineSource struct {
	server client.WithWatch
	// cached returns the informer cache, or nil until it has synced.
	cached func(context.Context) client.Reader
}

// A revision identifies one version of one object.
type revision struct {
	uid     types.UID
	version string
}

func revisionOf(o client.Object) revision { return revision{o.GetUID(), o.GetResourceVersion()} }

// All lists the metadata of the machines and takes objects with a matching resource version from the cache. This avoids a full list,
// which for 10,000 machines is 60 MB of JSON and takes ten seconds.
func (s machineSource) All(ctx context.Context) ([]*v1alpha1.TalosMachine, string, error) {
	cached := s.cached(ctx)
	if cached == nil {
		return s.listFull(ctx)
	}
	// Read the cache twice. It may be behind the metadata list before the request, and several seconds ahead of the list afterward.
	known := map[revision]*v1alpha1.TalosMachine{}
	collectCached(ctx, cached, known)
	now, err := s.listMetadata(ctx)
	if err != nil {
		return nil, "", err
	}
	collectCached(ctx, cached, known)

	all := make([]*v1alpha1.TalosMachine, len(now.Items))
	var unknown []int
	for i := range now.Items {
		if all[i] = known[revisionOf(&now.Items[i])]; all[i] == nil {
			unknown = append(unknown, i)
		}
	}
	if len(unknown) > maxCacheMisses {
		return s.listFull(ctx)
	}
	for _, i := range unknown {
		if all[i], err = s.getAtVersion(ctx, now.ResourceVersion, &now.Items[i]); err != nil {
			return nil, "", err
		}
	}
	return all, now.ResourceVersion, nil
}

// collectCached adds the cached machines to a map by revision.
func collectCached(ctx context.Context, cached client.Reader, into map[revision]*v1alpha1.TalosMachine) {
	l := &v1alpha1.TalosMachineList{}
	_ = cached.List(ctx, l, client.UnsafeDisableDeepCopy) // Missing machines are read from the API server.
	for i := range l.Items {
		into[revisionOf(&l.Items[i])] = &l.Items[i]
	}
}

func (s machineSource) listMetadata(ctx context.Context, opts ...client.ListOption) (*metav1.PartialObjectMetadataList, error) {
	l := &metav1.PartialObjectMetadataList{}
	l.SetGroupVersionKind(v1alpha1.TalosMachineGroupVersionKind.GroupVersion().WithKind("TalosMachineList"))
	return l, s.server.List(ctx, l, opts...)
}

// listFull lists the complete machine objects from the API server.
func (s machineSource) listFull(ctx context.Context, opts ...client.ListOption) ([]*v1alpha1.TalosMachine, string, error) {
	l := &v1alpha1.TalosMachineList{}
	if err := s.server.List(ctx, l, opts...); err != nil {
		return nil, "", err
	}
	all := make([]*v1alpha1.TalosMachine, len(l.Items))
	for i := range l.Items {
		all[i] = &l.Items[i]
		s.Trim(all[i])
	}
	return all, l.ResourceVersion, nil
}

// getAtVersion reads one machine at the resource version of a list, because decisions require a consistent snapshot of all machines.
func (s machineSource) getAtVersion(ctx context.Context, version string, is client.Object) (*v1alpha1.TalosMachine, error) {
	found, _, err := s.listFull(ctx, client.InNamespace(is.GetNamespace()), client.MatchingFields{"metadata.name": is.GetName()},
		&client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version, ResourceVersionMatch: metav1.ResourceVersionMatchExact}})
	if err != nil {
		return nil, err
	}
	if len(found) != 1 || revisionOf(found[0]) != revisionOf(is) {
		return nil, fmt.Errorf("cannot read TalosMachine %q at resource version %s", is.GetName(), version)
	}
	return found[0], nil
}

func (s machineSource) Version(ctx context.Context) (string, error) {
	l, err := s.listMetadata(ctx, client.Limit(1))
	return l.ResourceVersion, err
}

func (s machineSource) Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	return s.server.Watch(ctx, &v1alpha1.TalosMachineList{}, &client.ListOptions{Raw: &o})
}

func (machineSource) Trim(m *v1alpha1.TalosMachine) { m.ManagedFields = nil }
