package e2etalos

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// fromMaintenanceMode returns the checks of a scenario that creates its own cluster, between a first boot and a final deletion.
func (s *suite) fromMaintenanceMode(checks []probe.Check) []probe.Check {
	prepare := probe.Check{
		Name: "the provider is configured",
		Run:  func(ctx context.Context) error { return s.create(ctx, s.newProviderConfig()) },
	}
	all := []probe.Check{prepare, s.firstBoot()}
	return append(append(all, checks...), probe.Check{
		Name: "the objects can be deleted without a teardown",
		Run:  s.eventually(2*providerPoll, s.orphanCluster),
	})
}

func forEach(guests []*guest.Machine, f func(*guest.Machine) error) error {
	var errs []error
	for _, g := range guests {
		errs = append(errs, f(g))
	}
	return errors.Join(errs...)
}

// orphanCluster deletes the TalosMachines and the TalosCluster without a change to the machines. It returns nil once they are gone.
func (s *suite) orphanCluster(ctx context.Context) error {
	machines, clusters := &v1alpha1.TalosMachineList{}, &v1alpha1.TalosClusterList{}
	own := client.InNamespace(s.namespace)
	if err := errors.Join(s.kube.List(ctx, machines, own), s.kube.List(ctx, clusters, own)); err != nil {
		return err
	}
	var objects []client.Object
	for i := range machines.Items {
		objects = append(objects, &machines.Items[i])
	}
	for i := range clusters.Items {
		objects = append(objects, &clusters.Items[i])
	}
	observe := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}},"spec":{"managementPolicies":["Observe"]}}`,
		v1alpha1.AnnotationAllowDelete)
	var errs []error
	for _, object := range objects {
		if err := s.kube.Patch(ctx, object, client.RawPatch(types.MergePatchType, observe)); err != nil {
			return err
		}
		errs = append(errs, fmt.Errorf("%s still exists", object.GetName()), s.kube.Delete(ctx, object))
	}
	return errors.Join(errs...)
}
