package machineconfig

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// The configuration of a machine has one of two forms, for as long as its cluster lives. Where the cluster began with a Talos before 1.14,
// nearly all of it is in the main document. Else Kubernetes, the installation and the identity of the cluster have documents of their own,
// and Talos refuses a configuration that says the same in both places. Which form one has is told by what it holds, and by no version: a
// machine that was upgraded to 1.14 keeps the old one.

// completeDocument sets in a document of its own what the generator has no option for. It reports whether the document is wanted at all.
func (in *Input) completeDocument(d config.Document) (wanted bool) {
	switch d := d.(type) {
	case *k8s.KubeNodeConfigV1Alpha1:
		d.LabelsConfig = joined(d.LabelsConfig, in.NodeLabels)
		d.AnnotationsConfig = joined(d.AnnotationsConfig, in.NodeAnnotations)
		if in.Role == RoleControlPlane {
			d.TaintsConfig = joined(d.TaintsConfig, in.ownTaints())
		}
	case *k8s.KubeletConfigV1Alpha1:
		if taints := in.registerTaints(); taints != nil {
			d.KubeletConfig.Object = map[string]any{"registerWithTaints": taints}
		}
	case *k8s.KubeServiceAccountConfigV1Alpha1:
		if first, err := url.Parse(in.firstEndpoint()); err == nil {
			d.ServiceIssuer.IssuerURL.URL = first
		}
	case *k8s.KubeAPIServerConfigV1Alpha1:
		d.PodCertExtraSANs = in.withEarlierHosts(d.PodCertExtraSANs)
	case *k8s.KubeFlannelCNIConfigV1Alpha1:
		return in.Network.CNI != "none"
	}
	return true
}

// installation is the document that has a blank machine install itself.
func (in *Input) installation() (config.Document, error) {
	disk, err := in.installDisk()
	if err != nil {
		return nil, err
	}
	d := runtime.NewUnattendedInstallConfigV1Alpha1()
	d.Installer.Image, d.ProvisioningSpec.Wipe, d.ProvisioningSpec.DiskSelector.Match = in.InstallImage, new(false), *disk
	return d, nil
}

// installDisk is an expression that is true of the disk that Talos is installed on.
func (in *Input) installDisk() (*cel.Expression, error) {
	if in.InstallDiskSelector != nil {
		selector, err := in.diskSelector()
		if err != nil {
			return nil, err
		}
		return (&v1alpha1.InstallConfig{InstallDiskSelector: selector}).DiskMatchExpression()
	}
	text := fmt.Sprintf("disk.dev_path == %q", in.InstallDisk)
	if strings.HasPrefix(in.InstallDisk, "/dev/disk/") { // Such a path is a link, which Talos follows no more.
		text = fmt.Sprintf("%q in disk.symlinks", in.InstallDisk)
	}
	match, err := cel.ParseBooleanExpression(text, celenv.DiskLocator())
	if err != nil {
		return nil, bad("install.disk", in.InstallDisk, "it must be the path of a device, such as /dev/sda")
	}
	return &match, nil
}

// firstEndpoint is the one that the cluster began with, as far as that is known.
func (in *Input) firstEndpoint() string {
	if len(in.Bundle.endpoints) > 0 {
		return in.Bundle.endpoints[0]
	}
	return in.Endpoint
}

// withEarlierHosts adds the hosts of earlier endpoints to the names of the API server.
func (in *Input) withEarlierHosts(names []string) []string {
	for _, endpoint := range in.Bundle.endpoints {
		if u, err := url.Parse(endpoint); err == nil && endpoint != in.Endpoint && !slices.Contains(names, u.Hostname()) {
			names = append(names, u.Hostname())
		}
	}
	return names
}

// ownTaints are those that a control plane sets on its own Node; nil if there are none.
func (in *Input) ownTaints() map[string]string {
	if len(in.NodeTaints) == 0 {
		return nil
	}
	all := map[string]string{}
	for _, t := range in.NodeTaints {
		all[t.Key] = t.Value + ":" + t.Effect
	}
	return all
}

// registerTaints are those that a worker registers its Node with: Kubernetes lets it set them only then.
func (in *Input) registerTaints() []any {
	if in.Role != RoleWorker {
		return nil
	}
	var all []any
	for _, t := range in.NodeTaints {
		all = append(all, map[string]any{"key": t.Key, "value": t.Value, "effect": t.Effect})
	}
	return all
}
