package e2etalos

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const secondControlPlaneName = "cp-2"

// removal verifies worker removal, control plane replacement and teardown. It destroys the cluster, so it must run last.
var removal = scenario{name: "removal", checks: func(s *suite) []probe.Check {
	first, second := s.controlPlane(), s.worker()
	return []probe.Check{
		{Name: "a deleted worker returns to maintenance mode, and its Node is removed", Run: s.removeWorker()},
		{Name: "the same machine joins as a second control plane node and becomes an etcd voter", Run: s.addControlPlane()},
		{
			Name: "the first control plane node leaves etcd and returns to maintenance mode",
			Run: steps(
				s.remove(&v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(controlPlaneName)}),
				s.eventually(bootLimit, inMaintenance(first), s.on(second, hasVoters(1)), s.hasNodes(secondControlPlaneName), s.settled),
			),
		},
		{
			Name: "after the teardown, both machines are in maintenance mode and no object remains",
			Run: steps(
				s.remove(&v1alpha1.TalosCluster{ObjectMeta: s.objectMeta(clusterName)}),
				s.eventually(bootLimit, inMaintenance(first), inMaintenance(second), func(ctx context.Context) error {
					return probe.NothingRemains(ctx, s.kube, s.namespace)
				}),
			),
		},
	}
}}

func (s *suite) removeWorker() func(context.Context) error {
	return steps(
		s.remove(&v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(workerName)}),
		s.eventually(bootLimit, inMaintenance(s.worker()), s.hasNodes(controlPlaneName)),
	)
}

// addControlPlane returns a step that adds the former worker as a control plane node.
func (s *suite) addControlPlane() func(context.Context) error {
	return steps(
		func(ctx context.Context) error {
			return s.kube.Create(ctx, s.newMachine(secondControlPlaneName, v1alpha1.RoleControlPlane, s.worker()))
		},
		s.eventually(rolloutLimit, s.onAll(hasVoters(2), isReady), s.hasNodes(controlPlaneName, secondControlPlaneName), s.settled),
	)
}

// remove returns a step that allows the deletion of an object, deletes it, and waits until it is gone.
// It retries the deletion, because the webhook rejects it until the provider has observed a healthy cluster.
func (s *suite) remove(object client.Object) func(context.Context) error {
	allow := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, v1alpha1.AnnotationAllowDelete)
	return steps(
		func(ctx context.Context) error {
			return s.kube.Patch(ctx, object, client.RawPatch(types.MergePatchType, allow))
		},
		s.eventually(bootLimit, func(ctx context.Context) error { return s.kube.Delete(ctx, object) }),
		s.eventually(rolloutLimit, s.isGone(object)),
	)
}

func (s *suite) isGone(object client.Object) condition {
	return func(ctx context.Context) error {
		if err := s.kube.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
			return client.IgnoreNotFound(err)
		}
		return fmt.Errorf("%s still exists", object.GetName())
	}
}
