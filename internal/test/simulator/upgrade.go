package simulator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"uuid"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// systemImages is the containerd in which the legacy call, and an installation by configuration, run installers.
var systemImages = &common.ContainerdInstance{Driver: common.ContainerDriver_CONTAINERD, Namespace: common.ContainerdNamespace_NS_SYSTEM}

// Upgrade is the legacy call: it checks, answers, and then runs a sequence that drains, installs and reboots.
func (s *system) Upgrade(ctx context.Context, in *machine.UpgradeRequest) (*machine.UpgradeResponse, error) {
	if !s.m.disks.installed() {
		return nil, status.Error(codes.FailedPrecondition, "Talos is not installed")
	}
	if _, err := s.pull(ctx, systemImages, in.GetImage(), quietly); err != nil {
		return nil, fmt.Errorf("error validating installer image %q: %w", in.GetImage(), err)
	}
	cfg := s.activeConfig()
	if s.configured() && cfg.Machine().Type().IsControlPlane() && !in.GetForce() &&
		!in.GetPreserve() { // a deprecated field, but it still skips the checks
		if err := s.checkEtcdForUpgrade(ctx); err != nil {
			return nil, err
		}
	}
	actor := uuid.New().String()
	switch {
	case !s.configured():
		s.start(actor, seqMaintenanceUpgrade, s.maintenanceUpgradePhases(in.GetImage()), false)
	case in.GetStage():
		s.m.disks.stageUpgrade(in.GetImage())
		s.start(actor, seqStageUpgrade, s.stageUpgradePhases(), false)
	default:
		s.start(actor, seqUpgrade, s.upgradePhases(in.GetImage()), false)
	}
	return &machine.UpgradeResponse{Messages: []*machine.Upgrade{{Ack: "Upgrade request received", ActorId: actor}}}, nil
}

// checkEtcdForUpgrade refuses with two members, and while one is not started or not healthy.
func (s *system) checkEtcdForUpgrade(ctx context.Context) error {
	release, ok := s.m.fleet.lockUpgrade(s.clusterID())
	if !ok {
		return errors.New("failed to acquire upgrade mutex: error trying to lock etcd upgrade mutex: mutex: Locked by another session")
	}
	defer release()

	list, err := withEtcd(ctx, s, "upgrade", &machine.EtcdMemberListRequest{}, etcdService.EtcdMemberList)
	if err != nil {
		return fmt.Errorf("error validating etcd for upgrade: %w", err)
	}
	members := list.GetMessages()[0].GetMembers()
	if len(members) == 2 {
		return errors.New("error validating etcd for upgrade: etcd member count(2) is insufficient to maintain quorum if upgrade commences")
	}
	for _, m := range members {
		if m.GetHostname() == "" {
			return fmt.Errorf("error validating etcd for upgrade: etcd member %016x is not started, all members must be running to perform an "+
				"upgrade", m.GetId())
		}
		if !s.m.fleet.memberHealthy(s.clusterID(), m.GetHostname()) {
			return fmt.Errorf("error validating etcd for upgrade: etcd member %016x is not healthy; all members must be healthy to perform an "+
				"upgrade: context deadline exceeded", m.GetId())
		}
	}
	return nil
}

// runUpgrade runs an installer from within a sequence, which is over if it fails. Unlike the LifecycleService, this way keeps the
// extra kernel arguments of the configuration.
func (s *system) runUpgrade(ctx context.Context, image string) error {
	return installed(s.installer(image, s.printk).upgrade(ctx, s.extraKernelArgs()))
}

// installed turns what became of an installer into what becomes of a sequence.
func installed(exitCode int32, err error) error {
	if err == nil && exitCode != 0 {
		return fmt.Errorf(`task "upgrade" failed: exit code %d`, exitCode) // which is also what an installation calls it
	}
	return err
}

// printk logs the output of an installer.
func (s *system) printk(text string) { s.log.Debug("installer", "output", text) }

func (s *system) extraKernelArgs() []string {
	if cfg := s.activeConfig(); cfg != nil && cfg.Machine() != nil {
		return cfg.Machine().Install().ExtraKernelArgs()
	}
	return nil
}

func (s *system) upgradePhase(image string) phase {
	return single("upgrade", "upgrade", func(ctx context.Context) error { return s.runUpgrade(ctx, image) })
}

func (s *system) upgradePhases(image string) []phase {
	return []phase{
		single("drain", "cordonAndDrainNode", s.drain), // its failure is fatal here
		s.cleanup("stopAllPods", ""),
		single("dbus", "stopDBus", nothing),
		single("stopServices", "stopServicesForUpgrade", s.stopServices),
		single("unmount", "unmountPodMounts", nothing),
		single("unmountBind", "unmountSystemDiskBindMounts", nothing),
		single("unmountSystem", "unmountEphemeralPartition", s.unmountEphemeral),
		single("volumeFinalize", "teardownLifecycle", nothing),
		s.upgradePhase(image),
		single("meta", "reloadMeta", nothing),
		single("kexec", "kexecPrepare", nothing),
		s.stopEverything(),
		single("reboot", "reboot", s.endWith(endReboot)),
	}
}

func (s *system) stageUpgradePhases() []phase {
	phases := []phase{s.cleanup("stopAllPods", ""), single("dbus", "stopDBus", nothing)}
	phases = append(phases, s.stopAll(true)...)
	return append(phases, single("reboot", "reboot", s.endWith(endReboot)))
}

func (s *system) maintenanceUpgradePhases(image string) []phase {
	return []phase{
		s.upgradePhase(image),
		single("meta", "reloadMeta", nothing),
		single("kexec", "kexecPrepare", nothing),
		s.stopEverything(),
		single("reboot", "reboot", s.endWith(endReboot)),
	}
}

type lifecycleServer struct {
	machine.UnimplementedLifecycleServiceServer
	s *system
}

// Upgrade installs another version beside the running one, and does nothing else: no drain, no reboot, no stage. An installer
// that fails still ends the stream with OK; only the exit code tells.
func (v *lifecycleServer) Upgrade(
	in *machine.LifecycleServiceUpgradeRequest,
	stream grpc.ServerStreamingServer[machine.LifecycleServiceUpgradeResponse],
) error {
	if !v.s.lifecycle.TryLock() {
		return status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress")
	}
	defer v.s.lifecycle.Unlock()

	if !v.s.m.disks.installed() {
		return status.Error(codes.FailedPrecondition, "machine is not installed")
	}
	image := in.GetSource().GetImageName()
	if image == "" {
		return status.Error(codes.InvalidArgument, "installer image name is required")
	}
	if v.s.m.disks.system() == "" {
		return status.Error(codes.Internal, "system disk not found")
	}
	if err := v.s.pulled(in.GetContainerd(), image); err != nil {
		return status.Errorf(codes.Internal, "upgrade failed: %v", err)
	}
	code, err := v.s.installer(image, v.s.passOn(func(p *machine.LifecycleServiceInstallProgress) error {
		return stream.Send(&machine.LifecycleServiceUpgradeResponse{Progress: p})
	})).upgrade(v.s.installing, nil)
	if err != nil {
		return status.Errorf(codes.Internal, "upgrade failed: %v", err)
	}
	return stream.Send(&machine.LifecycleServiceUpgradeResponse{Progress: exitCode(code)})
}

// Install puts Talos on a disk of a machine that runs from its boot media. It reboots nothing.
func (v *lifecycleServer) Install(
	in *machine.LifecycleServiceInstallRequest,
	stream grpc.ServerStreamingServer[machine.LifecycleServiceInstallResponse],
) error {
	if !v.s.lifecycle.TryLock() {
		return status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress")
	}
	defer v.s.lifecycle.Unlock()

	if v.s.m.disks.installed() {
		return status.Error(codes.AlreadyExists, "machine is already installed")
	}
	image, disk := in.GetSource().GetImageName(), in.GetDestination().GetDisk()
	if image == "" {
		return status.Error(codes.InvalidArgument, "installer image name is required")
	}
	if disk == "" {
		return status.Error(codes.InvalidArgument, "destination disk is required")
	}
	if err := v.s.pulled(in.GetContainerd(), image); err != nil {
		return status.Errorf(codes.Internal, "installation failed: %v", err)
	}
	code, err := v.s.installer(image, v.s.passOn(func(p *machine.LifecycleServiceInstallProgress) error {
		return stream.Send(&machine.LifecycleServiceInstallResponse{Progress: p})
	})).install(v.s.installing, disk, v.s.activeConfig(), nil)
	if err != nil {
		return status.Errorf(codes.Internal, "installation failed: %v", err)
	}
	return stream.Send(&machine.LifecycleServiceInstallResponse{Progress: exitCode(code)})
}

// installerPiece is how much of an installer's output Talos 1.13 passes on at a time.
const installerPiece = 512

// passOn sends what an installer prints: Talos 1.13 in pieces that end anywhere, 1.14 line by line. An installer runs to its end even if
// nobody listens any more.
func (s *system) passOn(send func(*machine.LifecycleServiceInstallProgress) error) func(text string) {
	return func(text string) {
		for len(text) > 0 {
			n := min(len(text), installerPiece)
			if atLeast(s.version, "v1.14") {
				line, _, _ := strings.Cut(text, "\n")
				n = min(len(line)+1, len(text))
			}
			_ = send(&machine.LifecycleServiceInstallProgress{
				Response: &machine.LifecycleServiceInstallProgress_Message{Message: text[:n]},
			})
			text = text[n:]
		}
	}
}

func exitCode(code int32) *machine.LifecycleServiceInstallProgress {
	return &machine.LifecycleServiceInstallProgress{Response: &machine.LifecycleServiceInstallProgress_ExitCode{ExitCode: code}}
}
