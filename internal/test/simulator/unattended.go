package simulator

import (
	"context"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// installRetry is the delay after a failed unattended installation. In Talos, it grows from half a second to one minute.
const installRetry = 30 * time.Second

// startUnattendedInstall starts the controller that installs Talos 1.14 beside the boot sequence, so the stage stays booting. The
// returned task ends only if the boot continues without a reboot.
func (s *system) startUnattendedInstall() func(context.Context) error {
	if s.m.disks.installed() {
		s.publishInstall(runtime.UnattendedInstallPhaseInstalled, "")
		return nothing
	}
	continues := make(chan struct{})
	s.publishInstall(runtime.UnattendedInstallPhaseInstalling, "")
	s.workers.Go(func() {
		if s.installUntilDone() != nil {
			return
		}
		document := s.activeConfig().UnattendedInstallConfig()
		if reboots := document.RebootAfterInstall(); (reboots == nil && document.InstallerImage() == "") || (reboots != nil && !*reboots) {
			s.publishInstall(runtime.UnattendedInstallPhaseInstalled, "")
			close(continues)
			return
		}
		s.publishInstall(runtime.UnattendedInstallPhaseWaitingForReboot, "")
		s.start("", seqReboot, s.rebootPhases(machine.RebootRequest_DEFAULT), false)
	})
	return func(ctx context.Context) error {
		select {
		case <-continues:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// installUntilDone repeats a failed installation within the same boot. Each attempt uses the active configuration.
func (s *system) installUntilDone() error {
	for {
		if _, err := s.installDisk(s.ctx, s.activeConfig()); err != nil {
			s.publishInstall(runtime.UnattendedInstallPhasePending, "no disk matched the selector")
		} else {
			s.publishInstall(runtime.UnattendedInstallPhaseInstalling, "")
			if err = s.install(s.ctx); err == nil {
				s.refresh()
				return nil
			}
			s.publishInstall(runtime.UnattendedInstallPhaseFailed, err.Error())
		}
		if err := sleep(s.ctx, s.scaled(installRetry)); err != nil {
			return err
		}
	}
}

func (s *system) publishInstall(phase runtime.UnattendedInstallPhase, cause string) {
	modify(s, runtime.NewUnattendedInstallStatus(), func(r *runtime.UnattendedInstallStatus) {
		*r.TypedSpec() = runtime.UnattendedInstallStatusSpec{Image: installImageOf(s.activeConfig()), Phase: phase, Error: cause}
	})
}

// closeVolumes waits until its timeout if an unattended installation has not created the volumes. The installer keeps running.
func (s *system) closeVolumes(ctx context.Context) error {
	if c := s.activeConfig(); c == nil || c.UnattendedInstallConfig() == nil || s.m.disks.installed() {
		return nil
	}
	return sleep(ctx, s.scaled(5*time.Minute))
}
