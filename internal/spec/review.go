package spec

import (
	"bytes"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// Describe returns the input of the validation rules for a configuration. in has the patches of the machine.
func Describe(
	c *v1alpha1.TalosCluster,
	m *v1alpha1.TalosMachine,
	in machineconfig.Input,
	config *machineconfig.Config,
) (rules.Machine, error) {
	settings, err := config.Settings()
	d := rules.Machine{
		Settings: settings, Name: m.GetName(), IsWorker: m.Spec.ForProvider.Role == v1alpha1.RoleWorker, Address: addressOf(m),
		TalosVersion: in.TalosVersion, IsApproved: m.Spec.ForProvider.Approved, Installer: Installer(c, m, "").Image,
		KubernetesVersion: in.KubernetesVersion,
	}
	if endpoint, err := url.Parse(c.Spec.ForProvider.Endpoint); err == nil {
		d.Endpoint, _ = netip.ParseAddr(endpoint.Hostname())
		d.EndpointPort, _ = strconv.Atoi(endpoint.Port())
	}
	shared, own := c.Spec.ForProvider.Installer, m.Spec.ForProvider.Installer
	d.KeepsImage = shared == nil && own == nil
	if merged := shared.Merge(own); merged.IsCustomized() {
		d.Extensions = ptr.Deref(merged.Extensions, nil)
		d.DropsSchematic = shared != nil && (shared.Image != "" || !installer.IsPlain(shared.Schematic))
	}
	if err != nil || len(in.Patches) == 0 {
		return d, err
	}
	d.References, d.Variables = machineconfig.References(in.Patches, config.Bytes), slices.Collect(maps.Keys(variables(c, m)))
	d.RestrictedLabels = slices.DeleteFunc(slices.Clone(d.Labels), func(key string) bool { return !isRestrictedLabel(key) })
	d.PatchesImage, d.PinnedImages = in.PatchedImage(config) != "", in.PinnedImages(config)
	if disk, err := config.InstallDisk(); err == nil && !in.SelectsDisk(disk) {
		d.PatchedDisk = disk.String()
	}
	return d, nil
}

// UsesAddress reports whether a patch depends on the address of its machine.
func UsesAddress(patches []machineconfig.Patch) bool {
	return slices.ContainsFunc(patches, func(p machineconfig.Patch) bool {
		return p.Vars != nil && bytes.Contains(p.Data, []byte("${address}"))
	})
}

// Redescribe returns the description of machine m from that of a machine with the same patches, without rendering again.
func Redescribe(d rules.Machine, m *v1alpha1.TalosMachine, usesAddress bool) rules.Machine {
	from := d.Address
	if d.Name, d.Address, d.IsApproved = m.GetName(), addressOf(m), m.Spec.ForProvider.Approved; d.Hostname != "" {
		d.Hostname = m.Hostname()
	}
	if !usesAddress {
		return d
	}
	d.Network.Links = slices.Clone(d.Network.Links)
	for i := range d.Network.Links {
		l := &d.Network.Links[i]
		if k := slices.Index(l.Addresses, from); k >= 0 {
			l.Addresses = slices.Replace(slices.Clone(l.Addresses), k, k+1, d.Address)
		}
	}
	return d
}

// AllowsNetworkChange reports whether the user has confirmed a change of the cluster networks or of KubePrism.
func AllowsNetworkChange(c *v1alpha1.TalosCluster) bool {
	return c.GetAnnotations()[v1alpha1.AnnotationAllowNetworkChange] == "true"
}

// addressOf returns an invalid address for a DNS name.
func addressOf(m *v1alpha1.TalosMachine) netip.Addr {
	ip, _ := netip.ParseAddr(address.Host(m.Spec.ForProvider.Address))
	return ip
}
