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

// errUnreadable is why nothing can be read back. What the loader says of a configuration may quote it.
var errUnreadable = errors.New("cannot read the machine configuration: it holds what this version of the provider does not know")

// BundleOf returns the secrets of a cluster as the configuration of one of its control planes holds them. That of a worker lacks most.
func BundleOf(config []byte) (*Bundle, error) {
	c, err := configloader.NewFromBytes(config)
	if err != nil {
		return nil, errUnreadable
	}
	found, err := secrets.NewBundleFromConfig(secrets.NewClock(), c)
	if err != nil {
		return nil, errors.New("cannot read the secrets of the cluster out of the machine configuration")
	}
	data, err := (&Bundle{secrets: found}).Marshal()
	if err != nil {
		return nil, err
	}
	return ParseBundle(data)
}

// ReadBack is the way back from Render: the input that says most of a configuration. It has neither secrets nor patches, and no
// version of Talos, which a configuration does not tell. AdaptTo finds out what is left.
func ReadBack(config []byte) (Input, error) {
	c, err := configloader.NewFromBytes(config)
	if err != nil {
		return Input{}, errUnreadable
	}
	all, err := parse(config)
	if err != nil {
		return Input{}, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	main := find(all, mainDocument)
	is := identityOf(all, main)
	in := Input{Role: is.Role, Hostname: is.Hostname, Endpoint: endpointOf(c), Running: config}
	if in.Role != RoleWorker {
		in.Role = RoleControlPlane // Very old clusters have one of type init.
	}
	if k := c.K8sClusterConfig(); k != nil {
		in.ClusterName = k.ClusterName()
	}
	if n := c.K8sNetworkConfig(); n != nil {
		in.Network = Network{PodCIDRs: texts(n.PodCIDRs()), ServiceCIDRs: texts(n.ServiceCIDRs()), DNSDomain: n.DNSDomain()}
	}
	if m := c.Machine(); m != nil {
		in.CertSANs = m.Security().CertSANs()
	}
	if in.Network.CNI = text(main, "cluster", "network", "cni", "name"); in.Network.CNI != "none" && in.Network.CNI != "flannel" {
		in.Network.CNI = "" // Another one is said in a patch.
	}
	if find(all, "KubeNetworkConfig") != nil && c.K8sFlannelCNIConfig() == nil {
		in.Network.CNI = "none"
	}
	in.readInstallation(all, main)
	return in, nil
}

func texts(prefixes []netip.Prefix) []string {
	var all []string
	for _, p := range prefixes {
		all = append(all, p.String())
	}
	return all
}

// diskPath finds the device in an expression that selects a disk by nothing else.
var diskPath = regexp.MustCompile(`^(?:disk\.dev_path == "([^"]+)"|"([^"]+)" in disk\.symlinks)$`)

// readInstallation reads which disk the configuration names for Talos, if it does, and the image.
func (in *Input) readInstallation(all []document, main map[string]any) {
	own := find(all, runtime.UnattendedInstallConfigKind)
	in.InstallImage = cmp.Or(text(main, "machine", "install", "image"), text(own, "installer", "image"))
	in.InstallDisk = text(main, "machine", "install", "disk")
	if at := diskPath.FindStringSubmatch(text(own, "provisioning", "diskSelector", "match")); at != nil {
		in.InstallDisk = cmp.Or(at[1], at[2])
	}
	if s, ok := branch(main, "machine", "install", "diskSelector"); ok {
		selector := DiskSelector{
			Size: text(s, "size"), Model: text(s, "model"), Serial: text(s, "serial"), WWID: text(s, "wwid"),
			BusPath: text(s, "busPath"), Type: text(s, "type"),
		}
		if selector != (DiskSelector{}) {
			in.InstallDisk, in.InstallDiskSelector = "", &selector
		}
	}
}
