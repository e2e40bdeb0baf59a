// Package taloscluster adapts the kind TalosCluster to survey, decide and act: its PKI, its bootstrap, its credentials and
// its teardown. It must never touch a machine by itself: the only calls that it has made are act's.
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
	// Peek tells who holds the lock; nil if nobody does.
	Peek(ctx context.Context, cluster types.NamespacedName) (*clusterlock.Info, error)
	// Release the lock if h holds it.
	Release(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) error
}

// A connector makes one external per pass. It is shared by all passes and never changes.
type connector struct {
	usage Tracker
	open  wiring.Opener
	with  external
}

// A Tracker notes that a managed resource uses its ProviderConfig.
type Tracker interface {
	Track(ctx context.Context, mg resource.ModernManaged) error
}

// Connect opens the cluster. It asks for nothing when the cluster is being deleted: a teardown needs no ProviderConfig, and
// in a namespace that is terminating the note of its use could not be created, so that the cluster could never go.
func (c *connector) Connect(ctx context.Context, mg *v1alpha1.TalosCluster) (managed.TypedExternalClient[*v1alpha1.TalosCluster], error) {
	e := c.with
	if meta.WasDeleted(mg) {
		return &e, nil
	}
	// The same holds for a cluster that nobody allowed to be deleted while its namespace was: it says what is the matter.
	if err := c.usage.Track(ctx, mg); err != nil && !kerrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil, fmt.Errorf("cannot track the use of the ProviderConfig: %w", err)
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

// Disconnect does nothing: connections are pooled across passes.
func (c *connector) Disconnect(context.Context) error { return nil }
