package e2etalos

import (
	"context"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// removal verifies that a local volume survives a reboot and blocks a removal until the consent. A teardown follows.
var removal = pair.booted(scenario{name: "removal", checks: func(s *suite) []probe.Check {
	const content = "written before the reboot"
	first, second := s.controlPlane(), s.worker()
	worker := &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(workerName)}
	write := func(ctx context.Context) error {
		_, err := store.call(ctx, first, http.MethodPut, "/file", content)
		return err
	}
	isReadable := store.answers(first, "/file", contains(content))
	isBlocked := s.reports(workerName, v1alpha1.TypeRemoval, reasons.LocalVolumes, store.name)
	var before revision
	record := s.eventually(queryTimeout, s.on(second, before.read))
	return []probe.Check{
		{
			Name: "a pod writes a file to a local PersistentVolume on the worker",
			Run:  steps(s.deploy(store), s.eventually(bootLimit, write, s.on(second, hasFile("/var/mnt/data/file", content)))),
		},
		{
			Name: "a pod reads the file after a Reboot operation",
			Run: steps(record,
				s.operation(v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleWorker}}),
				s.eventually(queryTimeout, s.on(second, before.hasRebooted)), s.healthy(), s.eventually(bootLimit, isReadable)),
		},
		{
			Name: "the removal of the worker waits for the volume, and the pod keeps running",
			Run: steps(record, s.requestRemoval(worker), s.eventually(bootLimit, isBlocked),
				func(ctx context.Context) error { return s.pause(ctx, providerPoll+providerPoll/4) },
				s.eventually(queryTimeout, isBlocked, isReadable, s.on(second, before.isCurrent), s.hasNodes(s.machineNames()...))),
		},
		{
			Name: "after the consent, the worker returns to maintenance mode, and its Node and the claim are removed",
			Run: steps(s.editMachine(workerName, `{"reset":{"expendableVolumes":["store"]}}`),
				s.eventually(rolloutLimit, s.isGone(worker), inMaintenance(second), s.hasNodes(controlPlaneName), s.lacksClaim(store.name))),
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
}})

// lacksClaim is met when a PersistentVolumeClaim does not exist.
func (s *suite) lacksClaim(name string) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		if _, err := c.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault).Get(ctx, name, metav1.GetOptions{}); err != nil {
			return client.IgnoreNotFound(err)
		}
		return fmt.Errorf("the claim %s still exists", name)
	}
}

func (s *suite) removeWorker() func(context.Context) error {
	return steps(
		s.remove(&v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(workerName)}),
		s.eventually(bootLimit, inMaintenance(s.worker()), s.hasNodes(controlPlaneName)),
	)
}

// remove returns a step that deletes an object, and waits until it is gone.
func (s *suite) remove(object client.Object) func(context.Context) error {
	return steps(s.requestRemoval(object), s.eventually(rolloutLimit, s.isGone(object)))
}

// requestRemoval returns a step that allows the deletion of an object and deletes it. It retries the deletion, because the webhook rejects
// it until the provider has observed a healthy cluster.
func (s *suite) requestRemoval(object client.Object) func(context.Context) error {
	allow := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, v1alpha1.AnnotationAllowDelete)
	return steps(
		func(ctx context.Context) error {
			return s.kube.Patch(ctx, object, client.RawPatch(types.MergePatchType, allow))
		},
		s.eventually(bootLimit, func(ctx context.Context) error { return s.kube.Delete(ctx, object) }),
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
