// Package controller adds the controllers of all kinds to a manager, for both the provider and tests. It must never make decisions or
// perform actions; it only wires the components together.
package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/customresourcesgate"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/clusterstate"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/controller/providerconfig"
	"github.com/maesh/provider-ichor/internal/controller/taloscluster"
	"github.com/maesh/provider-ichor/internal/controller/talosinventory"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine"
	"github.com/maesh/provider-ichor/internal/controller/talosoperation"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
)

// Options configure all controllers.
type Options = wiring.Options

// NewScheme returns a scheme with every kind that the provider reads or writes.
func NewScheme() (*runtime.Scheme, error) {
	s, kinds := runtime.NewScheme(), runtime.NewSchemeBuilder(clientgoscheme.AddToScheme, apiextensionsv1.AddToScheme, v1alpha1.AddToScheme)
	return s, kinds.AddToScheme(s)
}

// CacheOptions returns options that keep the manager's cache small and free of secret data. Only Secrets (metadata only) and Leases with
// the cluster label are watched, which excludes the Node heartbeat Leases of the management cluster.
func CacheOptions(sync *time.Duration) (cache.Options, error) {
	ours, err := labels.NewRequirement(v1alpha1.LabelCluster, selection.Exists, nil)
	if err != nil {
		return cache.Options{}, fmt.Errorf("cannot build the label selector for Secrets and Leases: %w", err)
	}
	selector := labels.NewSelector().Add(*ours)
	return cache.Options{
		SyncPeriod:       sync,
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}:                            {Label: selector},
			&coordinationv1.Lease{}:                     {Label: selector},
			&apiextensionsv1.CustomResourceDefinition{}: {Transform: customresourcesgate.TransformStripCRDSchema},
		},
	}, nil
}

// ClientOptions returns options that make the manager's client read Secrets and Leases uncached. Otherwise, a Get of one Secret would
// load every Secret of the management cluster into memory.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{
		&corev1.Secret{}, &coordinationv1.Lease{},
	}}}
}

// A group is a set of controllers and the kinds that they need. Operations and inventories are separate groups, so that an installation
// that has activated only the earlier kinds keeps its other controllers after an upgrade.
type group struct {
	kinds []schema.GroupVersionKind
	setup func(ctrl.Manager, Options, wiring.Dependencies) error
}

func groups() []group {
	core := []schema.GroupVersionKind{
		v1alpha1.TalosClusterGroupVersionKind, v1alpha1.TalosMachineGroupVersionKind, v1alpha1.ProviderConfigGroupVersionKind,
		v1alpha1.ClusterProviderConfigGroupVersionKind, v1alpha1.ProviderConfigUsageGroupVersionKind,
	}
	inventory := []schema.GroupVersionKind{
		v1alpha1.TalosInventoryGroupVersionKind, v1alpha1.TalosMachineGroupVersionKind, v1alpha1.ClusterProviderConfigGroupVersionKind,
	}
	return []group{
		{core, setupCore},
		{append(slices.Clone(core), v1alpha1.TalosOperationGroupVersionKind), talosoperation.Setup},
		{inventory, func(mgr ctrl.Manager, o Options, _ wiring.Dependencies) error { return talosinventory.Setup(mgr, o) }},
	}
}

func setupCore(mgr ctrl.Manager, o Options, d wiring.Dependencies) error {
	if err := providerconfig.Setup(mgr, o); err != nil {
		return err
	}
	if err := taloscluster.Setup(mgr, o, d); err != nil {
		return err
	}
	return talosmachine.Setup(mgr, o, d)
}

// SetupWith adds all controllers to a manager at once, with the given dependencies.
func SetupWith(mgr ctrl.Manager, o Options, d wiring.Dependencies) error {
	for _, g := range groups() {
		if err := g.setup(mgr, o, d); err != nil {
			return err
		}
	}
	return nil
}

// SetupGated implements Crossplane's safe start: it adds each group of controllers when its kinds are activated. It passes errors
// to failed.
func SetupGated(mgr ctrl.Manager, o Options, failed func(error)) error {
	if err := customresourcesgate.Setup(mgr, controller.Options{Logger: o.Logger, Gate: o.Gate, MaxConcurrentReconciles: 1}); err != nil {
		return fmt.Errorf("cannot watch the CRDs of the provider: %w", err)
	}
	connector := connect.New(mgr.GetAPIReader(), o.Pool, o.Clock)
	surveyor := survey.New(mgr.GetAPIReader(), survey.Index(mgr.GetClient(), mgr.GetCache()), connector, o.Clock)
	d := NewDependencies(mgr, o, connector, surveyor, wiring.NewOpener(connector, surveyor))
	for _, g := range groups() {
		o.Gate.Register(func() {
			if err := g.setup(mgr, o, d); err != nil {
				failed(err)
			}
		}, g.kinds...)
	}
	return nil
}

// NewDependencies creates the components that all controllers share.
func NewDependencies(mgr ctrl.Manager, o Options, c *connect.Connector, s *survey.Surveyor, open wiring.Opener) wiring.Dependencies {
	s.Settle = wiring.PodSettle(requeue.NewHints(o.Wait))
	locks := disruption.NewLocker(newLocks(mgr.GetClient(), mgr.GetAPIReader(), o.Clock), mgr.GetAPIReader())
	return wiring.Dependencies{
		Survey: s, Locks: locks, Open: open, Snapshots: c.Snapshots, Idle: idle.New(o.Clock, o.PollInterval),
		States: &clusterstate.Publisher{Kube: mgr.GetClient(), Cache: s.Cache(), Clock: o.Clock, Shard: o.Shard, Heartbeat: o.Heartbeat},
	}
}

// newLocks returns the cluster locks. Each Lease is labeled for the watch, and a deleted object cannot hold a lock indefinitely.
func newLocks(c client.Client, uncached client.Reader, clk clock.WithTicker) *clusterlock.Locks {
	l := clusterlock.New(c, uncached, clk)
	l.HolderGone = holderGone(uncached)
	l.Labels = func(lease types.NamespacedName) map[string]string {
		return map[string]string{v1alpha1.LabelCluster: clusterlock.ClusterName(lease.Name)}
	}
	return l
}

// holderGone returns a function that reports whether the object of a lock holder was deleted, or re-created with another UID. Holders of
// unknown kinds are never reported as deleted.
func holderGone(uncached client.Reader) func(ctx context.Context, namespace string, h clusterlock.Holder) (bool, error) {
	return func(ctx context.Context, namespace string, h clusterlock.Holder) (bool, error) {
		var o client.Object
		switch h.Kind {
		case v1alpha1.TalosMachineKind:
			o = &v1alpha1.TalosMachine{}
		case v1alpha1.TalosClusterKind:
			o = &v1alpha1.TalosCluster{}
		case v1alpha1.TalosOperationKind:
			o = &v1alpha1.TalosOperation{}
		default:
			return false, nil
		}
		err := uncached.Get(ctx, types.NamespacedName{Namespace: namespace, Name: h.Name}, o)
		if kerrors.IsNotFound(err) {
			return true, nil
		}
		if err != nil {
			return false, fmt.Errorf("cannot get %s %q: %w", h.Kind, h.Name, err)
		}
		return o.GetUID() != h.UID, nil
	}
}
