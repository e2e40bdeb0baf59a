package machineconfig

import (
	"cmp"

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

func identityOf(all []doctree.Document, main map[string]any) Identity {
	is := Identity{
		ClusterID: cmp.Or(doctree.StringAt(main, "cluster", "id"), doctree.StringAt(doctree.Find(all, "DiscoveryIdentityConfig"), "clusterID")),
		Role:      doctree.StringAt(main, "machine", "type"),
		Hostname:  doctree.StringAt(main, "machine", "network", "hostname"),
	}
	is.Hostname = cmp.Or(doctree.StringAt(doctree.Find(all, "HostnameConfig"), "hostname"), is.Hostname)
	return is
}
