package wiring

import (
	"context"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// Clients give access to the machines and the settings of one cluster. They connect on the first call.
type Clients interface {
	act.Clients
	// Look queries the state and the configuration of one machine.
	Look(ctx context.Context, mg *v1alpha1.TalosMachine) (survey.Observation, error)
	// Watch reports the state of a machine and each change, until the context or the connection ends.
	Watch(ctx context.Context, address string, notify func(talos.StateDigest), ended func(error))
	// Bundle returns the PKI of the cluster, or nil if the provider does not have it.
	Bundle() *pki.Bundle
	// GivenCredentials reports whether the clients use credentials from the ProviderConfig.
	GivenCredentials() bool
	// TakenOn returns an error unless a machine serves clients as the current phase of a CA rotation requires.
	TakenOn(ctx context.Context, address string) error
	// Drain returns the default drain settings.
	Drain() v1alpha1.MachineDrain
	// ImageFactory returns the default image factory host.
	ImageFactory() string
	// IntermediateVersions returns the patch versions for upgrade paths.
	IntermediateVersions() v1alpha1.IntermediateVersions
	// KeepsSnapshots reports whether a snapshot store is configured.
	KeepsSnapshots() bool
}

// An Opener returns the clients of a cluster, or *connect.NotReadyError if the cluster has no credentials yet. For a removal, it tolerates
// a missing ProviderConfig.
type Opener func(ctx context.Context, cluster *v1alpha1.TalosCluster, removal bool) (Clients, error)

// NewOpener returns an Opener that connects over the network.
func NewOpener(c *connect.Connector, s *survey.Surveyor) Opener {
	return func(ctx context.Context, cluster *v1alpha1.TalosCluster, removal bool) (Clients, error) {
		open := c.Cluster
		if removal {
			open = c.ForRemoval
		}
		a, err := open(ctx, cluster)
		if err != nil {
			return nil, err
		}
		return clients{Access: a, survey: s}, nil
	}
}

type clients struct {
	act.Connected
	survey *survey.Surveyor
}

func (c clients) IntermediateVersions() v1alpha1.IntermediateVersions {
	return c.Settings.IntermediateVersions
}

func (c clients) Look(ctx context.Context, mg *v1alpha1.TalosMachine) (survey.Observation, error) {
	return c.survey.Machine(ctx, mg, c.Access)
}
