package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// reboot verifies the rollout of a change that needs a reboot, while a client calls a Service. Its first attempt breaks Flannel, which
// cannot start without a default route.
var reboot = pair.booted(scenario{name: "reboot", checks: func(s *suite) []probe.Check {
	patch, hasEffect := newRebootPatch()
	var controlPlane, worker revision
	var calls outageMeter
	var evicted evictions
	breakNetwork := s.setPatch("change", v1alpha1.PatchScopeAll, patch+"\n---\n"+staticAddressPatch)
	isStopped := s.eventually(bootLimit, s.reportsDaemonSet(controlPlaneName, "kube-flannel"))
	return []probe.Check{
		s.deployWeb(),
		{
			Name: "the control plane node is drained and rebooted for a change that also removes its default route",
			Run: steps(
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read)),
				s.watchEvictions(&evicted), s.pollWeb(&calls), breakNetwork,
				s.eventually(rolloutLimit, s.on(s.controlPlane(), controlPlane.hasRebooted, hasEffect)), evicted.include(controlPlaneName, true),
			),
		},
		{
			Name: "Flannel crashes there, the provider names it, and the worker is neither drained nor changed",
			Run: steps(
				s.eventually(bootLimit, s.hasCrashingFlannel(controlPlaneName)), isStopped,
				func(ctx context.Context) error { return s.pause(ctx, 2*providerPoll) }, isStopped,
				s.eventually(queryTimeout, s.on(s.worker(), worker.isCurrent)), evicted.include(workerName, false),
			),
		},
		{
			Name: "the corrected change reaches both machines, and the worker is drained and rebooted",
			Run: steps(
				s.setPatch("change", v1alpha1.PatchScopeAll, patch),
				s.eventually(rolloutLimit, s.on(s.worker(), worker.hasRebooted, hasEffect)), evicted.include(workerName, true),
				s.healthy(), s.eventually(bootLimit, s.onAll(hasEffect), s.isAvailable(web)),
			),
		},
		{Name: "the Service has answered throughout", Run: calls.stop(s.out, serviceLimit)},
	}
}})

// hasCrashingFlannel is met when the kubelet of a Node delays the restart of Flannel.
func (s *suite) hasCrashingFlannel(node string) condition {
	return func(ctx context.Context) error {
		pods, err := s.pods(ctx, metav1.NamespaceSystem, "k8s-app=flannel")
		for _, pod := range pods {
			for _, c := range pod.Status.ContainerStatuses {
				if pod.Spec.NodeName == node && c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff" {
					return nil
				}
			}
		}
		return errors.Join(err, errors.New("the Flannel pod on "+node+" is not crashing"))
	}
}

func (s *suite) reportsDaemonSet(machine, name string) condition {
	return func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		err := s.kube.Get(ctx, s.objectKey(machine), m)
		return errors.Join(err, probe.ContainsAll(m.GetCondition(v1alpha1.TypeConfigApplied).Message, name))
	}
}

// newRebootPatch returns a patch that needs a reboot, and the check of its effect. Talos writes machine.files only while it boots.
func newRebootPatch() (string, machineCheck) {
	const path = "/var/lab-marker"
	content := time.Now().Format("run-150405")
	return fmt.Sprintf("machine: {files: [{op: create, path: %s, permissions: 0o644, content: %s}]}", path, content), hasFile(path, content)
}

// hasRebooted checks that the boot ID changed since read.
func (r *revision) hasRebooted(ctx context.Context, c *talosclient.Client) error {
	var now revision
	if err := now.read(ctx, c); err != nil {
		return err
	}
	if now.bootID == r.bootID {
		return errors.New("the machine has not rebooted")
	}
	return nil
}
