package act

import (
	"cmp"
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// An Install is the first configuration of a machine in maintenance mode.
type Install struct {
	// UUID is the SMBIOS UUID that the machine must report, because the configuration contains the keys of the cluster.
	UUID   string
	Config []byte
	// Screen hides the values from Secrets that Talos quotes when it rejects Config.
	Screen machineconfig.Screen
	// OutdatedNode names the Node of a former member that needs an upgrade, or is empty. A kubelet taints only a Node that it creates.
	OutdatedNode string
}

// FirstConfig pins the UUID in the TalosMachine and then applies the configuration. It needs no lock, because a machine in maintenance mode
// runs no workload. If the TalosMachine has changed since it was read, the pin fails and nothing is sent.
func (a *Actor) FirstConfig(ctx context.Context, mg *v1alpha1.TalosMachine, c Clients, in Install) error {
	pinned := mg.DeepCopy()
	meta.SetExternalName(pinned, in.UUID)
	if err := optimistic.Patch(ctx, a.kube, mg, pinned); err != nil {
		return fmt.Errorf("cannot record the SMBIOS UUID of %q: %w", mg.GetName(), err)
	}
	if in.OutdatedNode != "" {
		if err := taintOutdated(ctx, c, in.OutdatedNode); err != nil {
			return fmt.Errorf("cannot keep workloads away from Node %q until its upgrade: %w", in.OutdatedNode, err)
		}
	}
	m := c.MaintenanceSession(mg.MaintenanceAddress(), mg.Spec.ForProvider.MaintenanceFingerprint)
	defer m.Close()
	// Auto is the only mode that the maintenance API of every supported Talos version accepts.
	t := Target{Name: mg.GetName(), UUID: in.UUID, HardwareAddress: mg.PinnedHardwareAddress()}
	return in.Screen.HideError(applyConfig(ctx, t, m, in.Config, talos.Auto))
}

// An Installer is a machine that is installing Talos 1.14 or later. *talos.Client implements it.
type Installer interface {
	TryConfigurer
	Rebooter
	Status(ctx context.Context) (talos.Status, error)
}

// CorrectFirstConfig replaces the configuration of a machine that is installing Talos. It needs no lock, because the session proves that
// the installer has not written the disk in this boot. After that, other volume settings could make the disk unusable.
func CorrectFirstConfig(ctx context.Context, mg *v1alpha1.TalosMachine, c Clients, in Install) error {
	m := c.Session(mg.Address())
	defer m.Close()
	status, statusErr := m.Status(ctx)
	running, err := m.Config(ctx)
	if err := cmp.Or(statusErr, err); err != nil {
		return fmt.Errorf("cannot correct the first configuration of %q: %w", mg.GetName(), err)
	}
	isSameDisk, err := machineconfig.SelectSameDisk(running.Active, in.Config)
	switch t := (Target{Name: mg.GetName(), UUID: in.UUID, HardwareAddress: mg.PinnedHardwareAddress()}); {
	case status.Installation != talos.PreparingInstaller:
		return nil // The change follows the reboot.
	case err != nil:
		return fmt.Errorf("cannot compare the install disks of %q: %w", t.Name, err)
	case isSameDisk:
		return in.Screen.HideError(saveConfig(ctx, t, m, in.Config))
	default:
		return abandonInstallation(ctx, t, m)
	}
}

// abandonInstallation reboots a machine into maintenance mode. An attempt that is pulling its installer keeps the disk that it has
// selected, so it could overwrite that disk after a correction. In an orderly reboot, it would continue for five more minutes.
func abandonInstallation(ctx context.Context, t Target, m Rebooter) error {
	err := verifyIdentity(ctx, t, m)
	if err == nil {
		err = m.Reboot(ctx, talos.Forced)
	}
	if err != nil {
		return fmt.Errorf("cannot reboot %q to change its install disk: %w", t.Name, err)
	}
	return nil
}

// reinstall runs FirstConfig under the lock, for a former member of the cluster.
func (a *Actor) reinstall(ctx context.Context, j Job, d step.Act, t Target) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	return a.FirstConfig(ctx, j.Object, j.Clients, j.Install)
}
