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

	"github.com/maesh/provider-ichor/internal/compat"
)

// A machine configuration has one of two layouts. In a cluster that was created before Talos 1.14 and not converted, almost
// all settings are in the main document. In newer clusters, Kubernetes, the installation and the cluster identity have separate
// documents. Talos rejects a configuration that has the same setting in both places. The layout is detected from the contents and not
// from the version, because a machine that is upgraded to 1.14 keeps the old layout.

// completeDocument sets the fields of a separate document for which the generator has no option. It reports whether to keep the document.
func (in *Input) completeDocument(d config.Document) (wanted bool) {
	switch d := d.(type) {
	case *k8s.KubeNodeConfigV1Alpha1:
		d.LabelsConfig = mergeMaps(d.LabelsConfig, in.NodeLabels)
		d.AnnotationsConfig = mergeMaps(d.AnnotationsConfig, in.NodeAnnotations)
		if in.Role == RoleControlPlane {
			d.TaintsConfig = mergeMaps(d.TaintsConfig, in.ownTaints())
		}
	case *k8s.KubeletConfigV1Alpha1:
		if taints := in.registerTaints(); taints != nil {
			d.KubeletConfig.Object = map[string]any{"registerWithTaints": taints}
		}
	case *k8s.KubeServiceAccountConfigV1Alpha1:
		if first, err := url.Parse(in.firstEndpoint()); err == nil {
			d.ServiceIssuer.IssuerURL.URL = first
		}
	case *k8s.KubeEtcdEncryptionConfigV1Alpha1:
		// The generator renders an AES-CBC key for another cipher, and omits the provider for plain text that the earlier form has.
		isConverted := compat.HasNewerMinor(DocumentForm, in.Bundle.Contract())
		if s := in.Bundle.Secrets().Secrets; s.AESCBCEncryptionSecret != "" || isConverted {
			d.Config.Object = encryptionConfig(mainKeys(s.SecretboxEncryptionSecret, s.AESCBCEncryptionSecret))
		}
	case *k8s.KubeAPIServerConfigV1Alpha1:
		d.PodCertExtraSANs = in.withEarlierHosts(d.PodCertExtraSANs)
	case *k8s.KubeFlannelCNIConfigV1Alpha1:
		return in.Network.CNI != "none"
	}
	return true
}

// installDocument returns the document that makes a machine in maintenance mode install Talos.
func (in *Input) installDocument() (config.Document, error) {
	disk, err := in.installDisk()
	if err != nil {
		return nil, err
	}
	d := runtime.NewUnattendedInstallConfigV1Alpha1()
	d.Installer.Image, d.ProvisioningSpec.Wipe, d.ProvisioningSpec.DiskSelector.Match = in.InstallImage, new(false), *disk
	return d, nil
}

// installDisk returns a CEL expression that matches the install disk.
func (in *Input) installDisk() (*cel.Expression, error) {
	if in.InstallDiskSelector != nil {
		selector, err := in.diskSelector()
		if err != nil {
			return nil, err
		}
		return (&v1alpha1.InstallConfig{InstallDiskSelector: selector}).DiskMatchExpression()
	}
	text := fmt.Sprintf(matchDevice, in.InstallDisk)
	if strings.HasPrefix(in.InstallDisk, "/dev/disk/") { // These paths are symlinks, which Talos no longer follows.
		text = fmt.Sprintf(matchSymlink, in.InstallDisk)
	}
	match, err := cel.ParseBooleanExpression(text, celenv.DiskLocator())
	if err != nil {
		return nil, newFieldError("install.disk", in.InstallDisk, "it must be a device path, such as /dev/sda")
	}
	return &match, nil
}

// firstEndpoint returns the endpoint that the cluster was created with, or the current endpoint if that is unknown.
func (in *Input) firstEndpoint() string {
	if len(in.Bundle.Endpoints()) > 0 {
		return in.Bundle.Endpoints()[0]
	}
	return in.Endpoint
}

// withEarlierHosts adds the hosts of previous endpoints to the SANs of the API server certificate.
func (in *Input) withEarlierHosts(names []string) []string {
	for _, endpoint := range in.Bundle.Endpoints() {
		if u, err := url.Parse(endpoint); err == nil && endpoint != in.Endpoint && !slices.Contains(names, u.Hostname()) {
			names = append(names, u.Hostname())
		}
	}
	return names
}

// ownTaints returns the taints that a control plane node sets on its own Node, or nil if there are none.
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

// registerTaints returns the taints with which a worker registers its Node. Kubernetes lets a worker set taints only at registration.
func (in *Input) registerTaints() []any {
	var taints []Taint
	if in.Role == RoleWorker {
		taints = append(taints, in.NodeTaints...)
	}
	if in.JoinTaint != nil {
		taints = append(taints, *in.JoinTaint)
	}
	var all []any
	for _, t := range taints {
		all = append(all, map[string]any{"key": t.Key, "value": t.Value, "effect": t.Effect})
	}
	return all
}
