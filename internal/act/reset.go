package act

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

// dedicatedVolumes is the first Talos version with dedicated volumes for data that earlier versions store on EPHEMERAL.
var dedicatedVolumes = version.MustParseSemantic("v1.14.0-beta.1")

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
	if text, ok := talosVersion.Get(); ok {
		if v, err := version.ParseSemantic(text); err == nil && v.AtLeast(dedicatedVolumes) {
			labels = append(labels, "CRI", "KUBELET", "LOG")
			if role == facts.ControlPlane {
				labels = append(labels, "ETCD")
			}
		}
	}
	for _, l := range declared {
		if !slices.Contains(labels, l) {
			labels = append(labels, l)
		}
	}
	return labels
}
