// Package providerconfig blocks the deletion of ProviderConfigs and ClusterProviderConfigs while managed resources use them. It must
// never read their spec; package connect does that.
package providerconfig

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/providerconfig"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/ratelimit"
)

// typicalUsers sets the delay between two counts of the usages of a config.
const typicalUsers = 2000

// Setup adds a controller for each of the two provider config kinds. Both kinds track usage with ProviderConfigUsages in the namespace of
// the managed resource. A controller that watched another usage kind would count no users and allow a config in use to be deleted.
func Setup(mgr ctrl.Manager, o wiring.Options) error {
	o.MaxConcurrentReconciles = 1 // These reconciles never wait for a machine, and each idle worker costs a stack.
	kinds := []struct {
		config client.Object
		gvk    schema.GroupVersionKind
	}{
		{config: &v1alpha1.ProviderConfig{}, gvk: v1alpha1.ProviderConfigGroupVersionKind},
		{config: &v1alpha1.ClusterProviderConfig{}, gvk: v1alpha1.ClusterProviderConfigGroupVersionKind},
	}
	users := func(context.Context, reconcile.Request) int { return typicalUsers }
	for _, k := range kinds {
		name := providerconfig.ControllerName(k.gvk.Kind)
		r := providerconfig.NewReconciler(
			mgr,
			resource.ProviderConfigKinds{
				Config:    k.gvk,
				Usage:     v1alpha1.ProviderConfigUsageGroupVersionKind,
				UsageList: v1alpha1.ProviderConfigUsageListGVK,
			},
			providerconfig.WithLogger(o.Logger.WithValues("controller", name)),
			// Crossplane grants providers core events, not those of events.k8s.io.
			providerconfig.WithRecorder(event.NewAPIRecorder(mgr.GetEventRecorderFor(name))), //nolint:staticcheck // See above.
		)

		err := ctrl.NewControllerManagedBy(mgr).
			Named(name).
			WithOptions(o.Pace.Options(mgr.GetClient(), k.config, o.ForControllerRuntime())).
			For(k.config).
			Watches(&v1alpha1.ProviderConfigUsage{}, ratelimit.Coalesce(&resource.EnqueueRequestForProviderConfig{Kind: k.gvk.Kind}, users)).
			Complete(r)
		if err != nil {
			return fmt.Errorf("cannot set up the %s controller: %w", k.gvk.Kind, err)
		}
	}
	return nil
}
