package survey

import (
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// Sighting returns the identity that the machine has reported.
func (o Observation) Sighting() identity.Sighting {
	return identity.Sighting{
		UUID: v1alpha1.PlainUUID(
			o.Live.UUID,
		),
		Qualified:       strings.ToLower(o.Live.UUID),
		LacksPin:        strings.HasSuffix(o.Live.UUID, talos.OtherHardware),
		IsInMaintenance: o.Live.Mode == facts.Maintenance,
		Hardware:        o.HardwareAddresses,
	}
}

// Membership returns the cluster, role and hostname in the running configuration.
func (o Observation) Membership() facts.Known[identity.Membership] {
	config, ok := o.Config.Get()
	if !ok {
		return facts.Unknown[identity.Membership]("cannot read its configuration: " + o.Config.Why())
	}
	c, err := machineconfig.Parse(config.Active)
	if err != nil {
		return facts.Unknown[identity.Membership](err.Error())
	}
	if !c.HasMain {
		return facts.Unknown[identity.Membership]("its configuration lacks the v1alpha1 document with the machine and cluster sections")
	}
	return facts.Of(identity.Membership{ClusterID: c.Identity.ClusterID, Role: c.Identity.Role, Hostname: c.Identity.Hostname})
}
