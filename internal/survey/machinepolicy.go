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

// PolicyInputs returns the machine policies, and the attributes of m that they are checked against, including the dialed address. The
// reader must be uncached; see Policies.
func PolicyInputs(ctx context.Context, r client.Reader, m *v1alpha1.TalosMachine) ([]machinepolicy.Policy, machinepolicy.Machine, error) {
	policies, err := Policies(ctx, r)
	if err != nil {
		return nil, machinepolicy.Machine{}, err
	}
	p := m.Spec.ForProvider
	return policies, PolicyMachine(m.Address(), p.MaintenanceAddress, p.UUID, p.MaintenanceFingerprint), nil
}

// Policies reads the machine policies of all ClusterProviderConfigs. The reader must be uncached, because a policy that is missing from
// the cache would allow every machine.
func Policies(ctx context.Context, r client.Reader) ([]machinepolicy.Policy, error) {
	l := &v1alpha1.ClusterProviderConfigList{}
	if err := r.List(ctx, l); err != nil {
		return nil, fmt.Errorf("cannot read the machine policies: %w", err)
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

// PolicyMachine returns the attributes of a machine that machine policies are checked against.
func PolicyMachine(at, maintenanceAt, uuid, fingerprint string) machinepolicy.Machine {
	a, _ := address.Parse(at) // An invalid address has no IP or port, so any policy that restricts either rejects it.
	m := machinepolicy.Machine{Address: at, IP: a.IP(), Port: a.Port(), UUID: uuid, Fingerprint: fingerprint}
	if maintenanceAt != "" {
		maintenance := PolicyMachine(maintenanceAt, "", uuid, fingerprint)
		m.Maintenance = &maintenance
	}
	return m
}
