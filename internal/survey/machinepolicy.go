package survey

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// Site reads which machines the site allows, and a machine as it is judged by that: by the address that is dialled. The reader
// must not be cached: see Policies.
func Site(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]machinepolicy.Policy, machinepolicy.Machine, error) {
	policies, err := Policies(ctx, r)
	if err != nil {
		return nil, machinepolicy.Machine{}, err
	}
	p := m.Spec.ForProvider
	return policies, Declared(p.Address, p.UUID, p.MaintenanceFingerprint), nil
}

// Policies reads which machines the site allows. The reader must not be cached: a policy that is not known yet would allow everything.
func Policies(ctx context.Context, r client.Reader) ([]machinepolicy.Policy, error) {
	l := &v1alpha1.ClusterProviderConfigList{}
	if err := r.List(ctx, l); err != nil {
		return nil, fmt.Errorf("cannot read which machines the site allows: %w", err)
	}
	var policies []machinepolicy.Policy
	for i := range l.Items {
		if p := l.Items[i].Spec.MachinePolicy; p != nil {
			policies = append(policies, machinepolicy.Policy{
				Name: l.Items[i].GetName(), Addresses: p.Addresses, Ports: p.Ports,
				UUID:        slices.Contains(p.RequiredPins, v1alpha1.PinUUID),
				Fingerprint: slices.Contains(p.RequiredPins, v1alpha1.PinMaintenanceFingerprint),
			})
		}
	}
	return policies, nil
}

// Declared is a machine as the policies of a site judge it.
func Declared(at, uuid, fingerprint string) machinepolicy.Machine {
	a, _ := address.Parse(at) // What is no address has neither IP nor port, and no policy that asks for those allows it.
	return machinepolicy.Machine{Address: at, IP: a.IP(), Port: a.Port(), UUID: uuid, Fingerprint: fingerprint}
}
