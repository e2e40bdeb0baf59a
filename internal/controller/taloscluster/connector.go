// Package taloscluster reconciles TalosClusters: their PKI, bootstrap, credentials and teardown. It must never change a machine directly;
// all such calls go through package act.
//
// Snapshots, limited credentials, manifests and add-ons are jobs with their own controllers; see job.go.
package taloscluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// Locks is the part of disruption.Locker that is used outside the runner.
type Locks interface {
	// Peek returns the holders of the lock, or nil if it is free.
	Peek(ctx context.Context, cluster types.NamespacedName) (*clusterlock.Info, error)
	// Release releases the lock if h holds it.
	Release(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error
}

// A connector creates one external client per reconcile. It is immutable and shared by all reconciles.
type connector struct {
	usage resource.ModernTracker
	open  wiring.Opener
	with  external
}

// Connect tracks the ProviderConfig usage and creates the clients of the cluster. It skips both for a cluster that is being deleted. A
// teardown needs no ProviderConfig, and creating the usage in a terminating namespace would fail and block the deletion.
func (c *connector) Connect(ctx context.Context, mg *v1alpha1.TalosCluster) (managed.TypedExternalClient[*v1alpha1.TalosCluster], error) {
	e := c.with
	if meta.WasDeleted(mg) {
		return &e, nil
	}
	// A deletion-protected cluster can remain in a terminating namespace, and must still report its status there.
	if err := c.usage.Track(ctx, mg); err != nil && !kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil, fmt.Errorf("cannot track the ProviderConfig usage: %w", err)
	}
	access, err := c.open(ctx, mg, false)
	if notReady := (*connect.NotReadyError)(nil); errors.As(err, &notReady) {
		return &e, nil
	} else if err != nil {
		return nil, err
	}
	e.access = access
	return &e, nil
}
