package survey

import (
	"context"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// New returns a Surveyor that connects to clusters through c. The reader must be uncached; see NewWith.
func New(reader client.Reader, cached CachedReader, c *connect.Connector, clk clock.PassiveClock) *Surveyor {
	s := NewWith(reader, cached, opener{c}, clk)
	s.Maintenance = func(ctx context.Context, m *v1alpha1.TalosMachine, fingerprint string) (Machine, error) {
		return c.Maintenance(ctx, m, fingerprint)
	}
	return s
}

// Machine reads the identity and the state of one machine. See Observe.
func (s *Surveyor) Machine(ctx context.Context, m *v1alpha1.TalosMachine, a *connect.Access) (Observation, error) {
	return s.Observe(ctx, m, access{a})
}

type opener struct{ *connect.Connector }

// Open tolerates a deleted ProviderConfig, because a survey is read-only and a removal must not be blocked by the missing object.
func (o opener) Open(ctx context.Context, c *v1alpha1.TalosCluster) (Access, error) {
	a, err := o.ForRemoval(ctx, c)
	if err != nil {
		return nil, err
	}
	return access{a}, nil
}

// access restricts the Talos clients of a connect.Access to read-only calls.
type access struct{ *connect.Access }

func (a access) Drain() v1alpha1.MachineDrain { return a.Settings.Drain }

func (a access) Machine(address string) Machine { return a.Access.Machine(address) }

func (a access) Maintenance(address, fingerprint string) Machine {
	return a.Access.Maintenance(address, fingerprint)
}
