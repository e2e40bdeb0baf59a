package act

import (
	"context"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A Resetter wipes a machine. *talos.Client implements it.
type Resetter interface {
	SystemReader
	Reset(ctx context.Context, o talos.ResetOptions) error
}

// reset wipes the target. The call returns immediately, and success proves nothing, because Talos also returns OK for a reset that it
// refuses. The reset is confirmed when the machine responds in maintenance mode.
func (a *Actor) reset(ctx context.Context, lock Lock, d step.Act, t Target, m Resetter, o talos.ResetOptions) error {
	if err := a.prepareIrreversible(ctx, lock, d, t, m); err != nil {
		return err
	}
	if err := m.Reset(ctx, o); err != nil {
		return fmt.Errorf("cannot reset %q: %w", t.Name, err)
	}
	return nil
}

// WipeLabels returns the volumes that a reset wipes, without duplicates. STATE and EPHEMERAL are always included, because they hold keys
// and old etcd data. The result also has the dedicated volumes of the machine's Talos version and the volumes from the spec. Talos
// rejects unknown labels, so no dedicated volume is added if the version is unknown.
func WipeLabels(role facts.Role, talosVersion facts.Known[string], declared []string) []string {
	labels := []string{"STATE", "EPHEMERAL"}
	if version, _ := talosVersion.Get(); talos.HasDedicatedVolumes(version) {
		labels = append(labels, "CRI", "KUBELET", "LOG")
		if role == facts.ControlPlane {
			labels = append(labels, "ETCD")
		}
	}
	for _, l := range declared {
		if !slices.Contains(labels, l) {
			labels = append(labels, l)
		}
	}
	return labels
}
