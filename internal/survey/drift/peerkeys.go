package drift

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// checkPeerKeys refuses keys for the encryption of Secrets that do not fit those of the other control planes. An unreachable control
// plane blocks a change, but not a first configuration, which may be that of its replacement. A control plane that is being
// removed counts while it responds, because it may still write Secrets.
func (s Subject) checkPeerKeys(ctx context.Context, servers []facts.Machine, desired, running *machineconfig.Config) error {
	if s.Machine.Spec.ForProvider.Role != v1alpha1.RoleControlPlane || !desired.DependsOnPeerKeys(running) {
		return nil
	}
	for _, m := range servers {
		if m.ID == facts.MachineID(s.Machine.GetUID()) || m.Joined == "" {
			continue
		}
		peer, err := s.readPeer(ctx, m)
		switch {
		case err == nil:
			err = desired.CheckPeerKeys(peer)
		case running == nil, m.Deleting:
			continue
		}
		if err != nil {
			return RefusedError{fmt.Errorf("the keys for the encryption of Secrets must fit those of %s: %w", m.Name, err)}
		}
	}
	return nil
}

func (s Subject) readPeer(ctx context.Context, m facts.Machine) (*machineconfig.Config, error) {
	config, err := s.ReadConfig(ctx, m.Address)
	if err != nil {
		return nil, fmt.Errorf("%w. Bring it back online, or remove it", err)
	}
	return machineconfig.Parse(config.Active)
}
