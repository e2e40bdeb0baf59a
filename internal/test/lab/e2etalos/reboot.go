package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// reboot verifies a change that needs a reboot, and the Reboot operation.
var reboot = scenario{name: "reboot", checks: func(s *suite) []probe.Check {
	patch, hasEffect := newRebootPatch()
	var controlPlane, worker revision
	record := s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.read), s.on(s.worker(), worker.read))
	return []probe.Check{
		{
			Name: "a worker patch that needs a reboot takes effect, and only the worker reboots",
			Run: steps(
				record,
				s.setPatch("file", v1alpha1.PatchScopeWorker, patch),
				s.eventually(rolloutLimit, s.settled),
				s.eventually(queryTimeout, s.on(s.worker(), hasEffect, worker.hasRebooted)),
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.isCurrent)),
				s.healthy(),
			),
		},
		{
			Name: "a Reboot operation reboots only the control plane node, and its Node is uncordoned",
			Run: steps(
				record,
				s.operation(v1alpha1.TalosOperationSpec{
					Kind: v1alpha1.OperationReboot, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleControlPlane},
				}),
				s.eventually(queryTimeout, s.on(s.controlPlane(), controlPlane.hasRebooted, hasVoters(1)), s.on(s.worker(), worker.isCurrent)),
				s.healthy(),
			),
		},
	}
}}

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
