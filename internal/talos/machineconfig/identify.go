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
	all, err := parseDocuments(data)
	if err != nil {
		return Identity{}, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	m := findDocument(all, mainDocument)
	if m == nil {
		return Identity{}, errors.New("cannot read the machine configuration: the v1alpha1 document with the machine and cluster " +
			"sections is missing")
	}
	return identityOf(all, m), nil
}

func identityOf(all []document, main map[string]any) Identity {
	is := Identity{
		ClusterID: cmp.Or(stringAt(main, "cluster", "id"), stringAt(findDocument(all, "DiscoveryIdentityConfig"), "clusterID")),
		Role:      stringAt(main, "machine", "type"),
		Hostname:  stringAt(main, "machine", "network", "hostname"),
	}
	if h := stringAt(findDocument(all, "HostnameConfig"), "hostname"); h != "" {
		is.Hostname = h
	}
	return is
}
