// Package watch provides the events that trigger a TalosMachine reconcile, and the poll interval without an event. It must never be
// needed for correctness: a poll detects any change that a watch has missed.
package watch

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/kube/index"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// UnreadyPoll is the poll interval of a machine that is not ready. It is short, so that users can follow the progress of an install.
	UnreadyPoll = 15 * time.Second
	// pollJitter is the fraction of the poll interval that spreads the polls of a large fleet.
	pollJitter = 0.1
)

// A Client watches the Talos API of machines.
type Client interface {
	Watch(ctx context.Context, address string, notify func(talos.StateDigest), ended func(error))
}

// A Cache is the part of survey.Cache that events use.
type Cache interface {
	Invalidate(cluster types.NamespacedName)
	Duplicates(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error)
}

// Sources are all event sources of the controller.
type Sources struct {
	Machines *Machines
	Nodes    *Nodes
	finder   finder
	idle     *idle.Poller
}

// New returns Sources that find TalosMachines in a cached client.
func New(cached client.Reader, informers index.Informers, c clock.Clock, poller *idle.Poller) Sources {
	f, machines := newFinder(cached, informers), NewMachines(c, poller)
	return Sources{Machines: machines, Nodes: newNodeWatches(f), finder: f, idle: poller}
}

// Start adds the background tasks to the manager. poll is how often the sources of patches are checked.
func (s Sources) Start(mgr manager.Manager, c clock.WithTicker, poll time.Duration) error {
	patches := newPatchSources(s.finder, mgr.GetAPIReader(), s.Machines, c, poll)
	patches.api = mgr.GetConfig()
	for _, r := range []manager.Runnable{s.Nodes, s.Machines, patches} {
		if err := mgr.Add(r); err != nil {
			return fmt.Errorf("cannot add a runnable of the TalosMachine controller: %w", err)
		}
	}
	return nil
}

// AddTo adds the watches to a controller.
func (s Sources) AddTo(b *builder.Builder, c Cache) *builder.Builder {
	return b.
		Watches(&v1alpha1.TalosCluster{}, s.finder.clusterHandler(),
			builder.WithPredicates(resource.DesiredStateChanged(), ratelimit.SkipInitialList())).
		Watches(&v1alpha1.TalosCluster{}, s.finder.clusterStateHandler()).
		Watches(&v1alpha1.ProviderConfig{}, s.finder.configHandler(v1alpha1.ProviderConfigKind)).
		Watches(&v1alpha1.ClusterProviderConfig{}, s.finder.configHandler(v1alpha1.ClusterProviderConfigKind)).
		Watches(&v1alpha1.TalosMachine{}, s.finder.rolloutHandler(c), builder.WithPredicates(rolloutProgressed())).
		Watches(&v1alpha1.TalosMachine{}, duplicateHandler(c)).
		Watches(&v1alpha1.TalosMachine{}, s.finder.removalHandler(c)).
		Watches(&coordinationv1.Lease{}, s.finder.lockWaitersHandler(), builder.WithPredicates(lockReleased())).
		WatchesRawSource(s.idle.ControlPlanes(s.finder.pollControlPlanes)).
		WatchesRawSource(source.Channel(s.Nodes.events, &handler.EnqueueRequestForObject{})).
		WatchesRawSource(source.Channel(s.Machines.events, &handler.EnqueueRequestForObject{})).
		WatchesRawSource(source.Channel(s.Machines.broken, ratelimit.Disconnected()))
}
