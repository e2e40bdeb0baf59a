package machineconfig

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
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
	all, err := doctree.Parse(data)
	if err != nil {
		return Identity{}, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	m := doctree.Find(all, doctree.Main)
	if m == nil {
		return Identity{}, errors.New("cannot read the machine configuration: the v1alpha1 document with the machine and cluster " +
			"sections is missing")
	}
	return identityOf(all, m), nil
}

func identityOf(all []doctree.Document, main map[string]any) Identity {
	is := Identity{
		ClusterID: cmp.Or(doctree.StringAt(main, "cluster", "id"), doctree.StringAt(doctree.Find(all, "DiscoveryIdentityConfig"), "clusterID")),
		Role:      doctree.StringAt(main, "machine", "type"),
		Hostname:  doctree.StringAt(main, "machine", "network", "hostname"),
	}
	if h := doctree.StringAt(doctree.Find(all, "HostnameConfig"), "hostname"); h != "" {
		is.Hostname = h
	}
	return is
}
