package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
)

// Identity identifies the cluster and the machine that a configuration belongs to. Fields that the configuration does not set are empty.
type Identity struct {
	// ClusterID is the Talos cluster ID.
	ClusterID string
	// Hostname is the hostname of the machine.
	Hostname string
	// Role is controlplane or worker. In old clusters it can also be init.
	Role string
}

// Identify reads the identity from a machine configuration of any Talos version. Errors never include configuration contents.
func Identify(data []byte) (Identity, error) {
	all, err := parse(data)
	if err != nil {
		return Identity{}, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	m := find(all, mainDocument)
	if m == nil {
		return Identity{}, errors.New("cannot read the machine configuration: the v1alpha1 document with the machine and cluster " +
			"sections is missing")
	}
	return identityOf(all, m), nil
}

func identityOf(all []document, main map[string]any) Identity {
	is := Identity{
		ClusterID: cmp.Or(text(main, "cluster", "id"), text(find(all, "DiscoveryIdentityConfig"), "clusterID")),
		Role:      text(main, "machine", "type"),
		Hostname:  text(main, "machine", "network", "hostname"),
	}
	if h := text(find(all, "HostnameConfig"), "hostname"); h != "" {
		is.Hostname = h
	}
	return is
}
