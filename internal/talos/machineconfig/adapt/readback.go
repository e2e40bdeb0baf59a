package adapt

import (
	"cmp"
	"net/netip"
	"regexp"

	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// ReadBack is the inverse of Render: it returns the Input that reproduces as much of a configuration as possible. The result has no
// secrets, no patches and no Talos version, which a configuration does not record. To computes the remaining differences.
func ReadBack(config *machineconfig.Config) (machineconfig.Input, error) {
	c, err := config.Typed()
	if err != nil {
		return machineconfig.Input{}, err
	}
	all, err := doctree.Parse(config.Bytes)
	main, is := doctree.Find(all, doctree.Main), config.Identity
	in := machineconfig.Input{
		Role: is.Role, Hostname: is.Hostname, OmitsHostname: is.Hostname == "", Endpoint: machineconfig.EndpointOf(c), Running: config,
	}
	if in.Role != machineconfig.RoleWorker {
		in.Role = machineconfig.RoleControlPlane // Very old clusters have one machine of type init.
	}
	if k := c.K8sClusterConfig(); k != nil {
		in.ClusterName = k.ClusterName()
	}
	if n := c.K8sNetworkConfig(); n != nil {
		in.Network = machineconfig.Network{
			PodCIDRs:     prefixStrings(n.PodCIDRs()),
			ServiceCIDRs: prefixStrings(n.ServiceCIDRs()),
			DNSDomain:    n.DNSDomain(),
		}
	}
	if m := c.Machine(); m != nil {
		in.CertSANs = m.Security().CertSANs()
	}
	if in.Network.CNI = doctree.StringAt(main, "cluster", "network", "cni", "name"); in.Network.CNI != "none" && in.Network.CNI != "flannel" {
		in.Network.CNI = "" // Any other CNI is expressed as a patch.
	}
	if doctree.Find(all, "KubeNetworkConfig") != nil && c.K8sFlannelCNIConfig() == nil {
		in.Network.CNI = "none"
	}
	readInstallation(&in, all, main)
	return in, err
}

func prefixStrings(prefixes []netip.Prefix) []string {
	var all []string
	for _, p := range prefixes {
		all = append(all, p.String())
	}
	return all
}

// diskPath matches the device in an expression that selects a disk only by its path.
var diskPath = regexp.MustCompile(`^(?:disk\.dev_path == "([^"]+)"|"([^"]+)" in disk\.symlinks)$`)

// readInstallation reads the installer image and, if the configuration specifies one, the install disk.
func readInstallation(in *machineconfig.Input, all []doctree.Document, main map[string]any) {
	own := doctree.Find(all, runtime.UnattendedInstallConfigKind)
	in.InstallImage = in.Running.InstallImage
	in.InstallDisk = doctree.StringAt(main, "machine", "install", "disk")
	if at := diskPath.FindStringSubmatch(doctree.StringAt(own, "provisioning", "diskSelector", "match")); at != nil {
		in.InstallDisk = cmp.Or(at[1], at[2])
	}
	if s, ok := doctree.MapAt(main, "machine", "install", "diskSelector"); ok {
		selector := machineconfig.DiskSelector{
			Size: doctree.StringAt(
				s,
				"size",
			),
			Model:   doctree.StringAt(s, "model"),
			Serial:  doctree.StringAt(s, "serial"),
			WWID:    doctree.StringAt(s, "wwid"),
			BusPath: doctree.StringAt(s, "busPath"),
			Type:    doctree.StringAt(s, "type"),
		}
		if selector != (machineconfig.DiskSelector{}) {
			in.InstallDisk, in.InstallDiskSelector = "", &selector
		}
	}
}
