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

// mostUnknown is how many machines are read one by one before all are.
const mostUnknown = 50

// machines are the Source of all TalosMachines.
type machines struct {
	server client.WithWatch
	// cached returns a cache that has all of them, or nil as long as there is none.
	cached func(context.Context) client.Reader
}

// A revision is one state of one object.
type revision struct {
	uid     types.UID
	version string
}

func revisionOf(o client.Object) revision { return revision{o.GetUID(), o.GetResourceVersion()} }

// All asks the API server for the versions of the machines. An object of the same version is the same, so whatever the cache has in it need
// not be sent again: ten thousand machines are 60 MB of JSON, and took ten seconds.
func (s machines) All(ctx context.Context) ([]*v1alpha1.TalosMachine, string, error) {
	cached := s.cached(ctx)
	if cached == nil {
		return s.whole(ctx)
	}
	// Before the answer the cache may be behind it. Afterwards it may be ahead, by all that was written in some seconds.
	known := map[revision]*v1alpha1.TalosMachine{}
	collect(ctx, cached, known)
	now, err := s.versions(ctx)
	if err != nil {
		return nil, "", err
	}
	collect(ctx, cached, known)

	all := make([]*v1alpha1.TalosMachine, len(now.Items))
	var unknown []int
	for i := range now.Items {
		if all[i] = known[revisionOf(&now.Items[i])]; all[i] == nil {
			unknown = append(unknown, i)
		}
	}
	if len(unknown) > mostUnknown {
		return s.whole(ctx)
	}
	for _, i := range unknown {
		if all[i], err = s.at(ctx, now.ResourceVersion, &now.Items[i]); err != nil {
			return nil, "", err
		}
	}
	return all, now.ResourceVersion, nil
}

// collect what a cache has now.
func collect(ctx context.Context, cached client.Reader, into map[revision]*v1alpha1.TalosMachine) {
	l := &v1alpha1.TalosMachineList{}
	_ = cached.List(ctx, l, client.UnsafeDisableDeepCopy) // What it does not tell, the API server does.
	for i := range l.Items {
		into[revisionOf(&l.Items[i])] = &l.Items[i]
	}
}

func (s machines) versions(ctx context.Context, opts ...client.ListOption) (*metav1.PartialObjectMetadataList, error) {
	l := &metav1.PartialObjectMetadataList{}
	l.SetGroupVersionKind(v1alpha1.TalosMachineGroupVersionKind.GroupVersion().WithKind("TalosMachineList"))
	return l, s.server.List(ctx, l, opts...)
}

// whole has the API server send the machines in full.
func (s machines) whole(ctx context.Context, opts ...client.ListOption) ([]*v1alpha1.TalosMachine, string, error) {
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

// at reads one machine as it was at the moment of a list: what is decided on must have been true at the same time.
func (s machines) at(ctx context.Context, moment string, is client.Object) (*v1alpha1.TalosMachine, error) {
	found, _, err := s.whole(ctx, client.InNamespace(is.GetNamespace()), client.MatchingFields{"metadata.name": is.GetName()},
		&client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: moment, ResourceVersionMatch: metav1.ResourceVersionMatchExact}})
	if err != nil {
		return nil, err
	}
	if len(found) != 1 || revisionOf(found[0]) != revisionOf(is) {
		return nil, fmt.Errorf("cannot read TalosMachine %q as it was at version %s", is.GetName(), moment)
	}
	return found[0], nil
}

func (s machines) Version(ctx context.Context) (string, error) {
	l, err := s.versions(ctx, client.Limit(1))
	return l.ResourceVersion, err
}

func (s machines) Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	return s.server.Watch(ctx, &v1alpha1.TalosMachineList{}, &client.ListOptions{Raw: &o})
}

func (machines) Trim(m *v1alpha1.TalosMachine) { m.ManagedFields = nil }
