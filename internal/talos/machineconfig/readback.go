package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
)

// errUnreadable replaces errors from the configuration loader, which may quote the configuration.
var errUnreadable = errors.New("cannot read the machine configuration: it contains settings that this provider version does not " +
	"support")

// BundleOf extracts the cluster secrets from the configuration of a control plane node. A worker's configuration lacks most of them.
func BundleOf(config []byte) (*Bundle, error) {
	c, err := configloader.NewFromBytes(config)
	if err != nil {
		return nil, errUnreadable
	}
	found, err := secrets.NewBundleFromConfig(secrets.NewClock(), c)
	if err != nil {
		return nil, errors.New("cannot extract the cluster secrets from the machine configuration")
	}
	data, err := (&Bundle{secrets: found}).Marshal()
	if err != nil {
		return nil, err
	}
	return ParseBundle(data)
}

// ReadBack is the inverse of Render: it returns the Input that reproduces as much of a configuration as possible. The result has no
// secrets, no patches and no Talos version, which a configuration does not record. AdaptTo computes the remaining differences.
func ReadBack(config []byte) (Input, error) {
	c, err := configloader.NewFromBytes(config)
	if err != nil {
		return Input{}, errUnreadable
	}
	all, err := parseDocuments(config)
	if err != nil {
		return Input{}, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	main := findDocument(all, mainDocument)
	is := identityOf(all, main)
	in := Input{Role: is.Role, Hostname: is.Hostname, OmitsHostname: is.Hostname == "", Endpoint: endpointOf(c), Running: config}
	if in.Role != RoleWorker {
		in.Role = RoleControlPlane // Very old clusters have one machine of type init.
	}
	if k := c.K8sClusterConfig(); k != nil {
		in.ClusterName = k.ClusterName()
	}
	if n := c.K8sNetworkConfig(); n != nil {
		in.Network = Network{PodCIDRs: prefixStrings(n.PodCIDRs()), ServiceCIDRs: prefixStrings(n.ServiceCIDRs()), DNSDomain: n.DNSDomain()}
	}
	if m := c.Machine(); m != nil {
		in.CertSANs = m.Security().CertSANs()
	}
	if in.Network.CNI = stringAt(main, "cluster", "network", "cni", "name"); in.Network.CNI != "none" && in.Network.CNI != "flannel" {
		in.Network.CNI = "" // Any other CNI is expressed as a patch.
	}
	if findDocument(all, "KubeNetworkConfig") != nil && c.K8sFlannelCNIConfig() == nil {
		in.Network.CNI = "none"
	}
	in.readInstallation(all, main)
	return in, nil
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
func (in *Input) readInstallation(all []document, main map[string]any) {
	own := findDocument(all, runtime.UnattendedInstallConfigKind)
	in.InstallImage = cmp.Or(stringAt(main, "machine", "install", "image"), stringAt(own, "installer", "image"))
	in.InstallDisk = stringAt(main, "machine", "install", "disk")
	if at := diskPath.FindStringSubmatch(stringAt(own, "provisioning", "diskSelector", "match")); at != nil {
		in.InstallDisk = cmp.Or(at[1], at[2])
	}
	if s, ok := mapAt(main, "machine", "install", "diskSelector"); ok {
		selector := DiskSelector{
			Size: stringAt(s, "size"), Model: stringAt(s, "model"), Serial: stringAt(s, "serial"), WWID: stringAt(s, "wwid"),
			BusPath: stringAt(s, "busPath"), Type: stringAt(s, "type"),
		}
		if selector != (DiskSelector{}) {
			in.InstallDisk, in.InstallDiskSelector = "", &selector
		}
	}
}
