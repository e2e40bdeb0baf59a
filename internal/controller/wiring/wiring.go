// Package wiring holds the options and dependencies that all controllers share. It must never import a controller.
package wiring

import (
	"context"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/clusterstate"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

// Options configure all controllers.
type Options struct {
	controller.Options

	Clock clock.WithTicker
	// Wait is the requeue interval of a reconcile that waits. Default: requeue.Interval.
	Wait time.Duration
	// Pace limits the reconcile rate of all controllers together. It replaces GlobalRateLimiter.
	Pace *ratelimit.Limiter
	// Shard selects the clusters of this replica.
	Shard shard.Shard
	// Pool holds the connections to machines. Its creator closes it after the manager has stopped.
	Pool *talos.Pool
	// ManagementCA has the PEM certificates that verify the API server of the management cluster. They identify a self-managed cluster.
	ManagementCA []byte
	// Heartbeat names the Lease that this process renews, as namespace/name. It may be empty.
	Heartbeat string
}

// Dependencies are built once for each manager, so that all controllers use the same caches and locks.
type Dependencies struct {
	Survey    *survey.Surveyor
	Locks     *disruption.Locker
	Open      Opener
	Idle      *idle.Poller
	Snapshots StoreOpener
	States    *clusterstate.Publisher
}

// A StoreOpener opens the snapshot store of a cluster.
type StoreOpener func(context.Context, *v1alpha1.TalosCluster) (*snapshotstore.Repository, error)

// NewMigrator returns the Migrator that each controller runs before it uses the data of a cluster.
func NewMigrator(kube client.Client, uncached client.Reader, c clock.PassiveClock, h *requeue.Hints) migrate.Migrator {
	return migrate.Migrator{Kube: kube, Uncached: uncached, Clock: c, TryFor: TryTimeout(h)}
}

// An Engine executes the steps of one controller.
type Engine struct {
	Background *act.Background
	Actor      *act.Actor
	Runner     *disruption.Runner
}

// NewEngine returns an Engine that writes with kube. The manager stops its background calls.
func NewEngine(mgr ctrl.Manager, kube client.Client, o Options, d Dependencies) (Engine, error) {
	background := act.NewBackground()
	if err := mgr.Add(background); err != nil {
		return Engine{}, fmt.Errorf("cannot register the background calls of a controller: %w", err)
	}
	actor := act.New(kube, o.Clock, background)
	return Engine{Background: background, Actor: actor, Runner: disruption.NewRunner(d.Locks, d.Survey, d.Survey.Cache(), actor)}, nil
}

// NewRecorder returns an event recorder that omits repeated events.
func NewRecorder(mgr ctrl.Manager, o Options, name string) event.Recorder {
	//nolint:staticcheck // Crossplane grants providers core events, not those of events.k8s.io.
	return requeue.NewRecorder(event.NewAPIRecorder(mgr.GetEventRecorderFor(name)), o.Clock)
}

// ManagedOptions returns the reconciler options that both managed kinds use.
func ManagedOptions(o Options, name string, record event.Recorder, uncached client.Reader) []managed.ReconcilerOption {
	opts := []managed.ReconcilerOption{
		// Both kinds can find their external resource after an interrupted Create: a cluster by its PKI, and a machine by its UUID.
		managed.WithDeterministicExternalName(true),
		managed.WithLogger(o.Logger.WithValues("controller", name)),
		managed.WithRecorder(requeue.OmitStaleWarnings(record, uncached)),
		managed.WithTimeout(survey.ReconcileTimeout),
		managed.WithPollInterval(o.PollInterval),
		managed.WithManagementPolicies(),
		// A removal works without its ProviderConfig. A finalizer on each usage would only cost writes, and block the deletion of usages that
		// a backup tool has restored.
		managed.WithProviderConfigUsageCleaner(resource.NewNopProviderConfigUsageCleaner()),
	}
	if o.MetricOptions != nil && o.MetricOptions.MRMetrics != nil {
		opts = append(opts, managed.WithMetricRecorder(o.MetricOptions.MRMetrics))
	}
	return opts
}
