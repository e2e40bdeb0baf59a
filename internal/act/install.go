package act

import (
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

// reinstall runs FirstConfig under the lock, for a former member of the cluster.
func (a *Actor) reinstall(ctx context.Context, j Job, d step.Act, t Target) error {
	if err := a.checkPermitAndLock(ctx, j.Lock, d, t); err != nil {
		return err
	}
	return a.FirstConfig(ctx, j.Object, j.Clients, j.Install)
}
