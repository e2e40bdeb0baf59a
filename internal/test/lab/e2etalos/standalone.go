package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// These are the indexes of the first guest of each group. A standalone scenario has its own group, so it leaves the disks in a state
// directory unchanged. A group has at most two guests, because more busy guests do not fit on two cores.
const (
	installGuests        = 0
	contractGuests       = 2
	sharedHardwareGuests = 4
	importGuests         = 6
)

var (
	sharedHardwareSpec = guest.Spec{UUID: "1c402000-0000-4000-8000-00000000c0de", StaticAddress: true}
	guestSpecs         = []guest.Spec{sharedHardwareGuests: sharedHardwareSpec, sharedHardwareGuests + 1: sharedHardwareSpec, importGuests: {}}
)

// withOwnCluster returns the checks of a standalone scenario. They get a suite with a new namespace and with the given guests, which are
// in maintenance mode at first.
func (s *suite) withOwnCluster(name string, guests []*guest.Machine, checks func(*suite) []probe.Check) []probe.Check {
	own := *s
	// The name differs between runs, because a state directory keeps the Secrets of earlier runs.
	own.namespace = fmt.Sprintf("%s-%d", name, time.Now().Unix())
	own.guests, own.reported = guests, map[string]string{}
	prepare := func(ctx context.Context) error {
		s.standalone = &own
		return s.create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: own.namespace}}, s.newProviderConfig())
	}
	destroy := func(context.Context) error { return forEach(guests, (*guest.Machine).Destroy) }
	var booted []condition
	for _, g := range guests {
		booted = append(booted, inMaintenance(g))
	}
	all := []probe.Check{{
		Name: "the machines boot into maintenance mode at their DHCP addresses",
		Run:  steps(s.stopAllGuests, destroy, prepare, own.powerOn, own.eventually(bootLimit, booted...)),
	}}
	return append(append(all, checks(&own)...), probe.Check{
		Name: "the objects can be deleted without a teardown",
		Run:  steps(own.eventually(2*providerPoll, own.orphanCluster), destroy),
	})
}

// stopAllGuests powers off the guests of earlier scenarios, which would compete for the CPU and for the Kubernetes endpoint.
func (s *suite) stopAllGuests(context.Context) error {
	return forEach(s.network.Machines, (*guest.Machine).PowerOff)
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
