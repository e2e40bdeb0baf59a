package machineconfig

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

// Render returns the configuration of a machine. The same input always produces the same bytes. Errors that a user can fix have the type
// *FieldError or *PatchError. No error contains a secret.
func Render(in Input) ([]byte, error) {
	if in.Bundle == nil {
		return nil, newFieldError("secrets bundle", "", "it is missing")
	}
	if err := cmp.Or(in.Check(), in.checkVersionStep()); err != nil {
		return nil, err
	}
	generated, err := in.generate()
	if err != nil {
		return nil, err
	}
	patched, err := in.applyPatches(generated)
	if err != nil {
		return nil, in.withScopeHint(in.withSubstituteHint(err))
	}
	err = cmp.Or(in.checkFirewall(patched), in.checkEtcdArgs(patched), in.checkEncryptionKeys(generated, patched), in.checkIssuer(patched))
	if err != nil {
		return nil, err
	}
	documents := patched.Clone().Documents()
	in.retagPatchedImages(generated, documents)
	in.keepNewerImages(documents)
	if patched, err = container.New(documents...); err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	return encode(patched)
}

// Build renders and parses the configuration of a machine.
func Build(in Input) (*Config, error) {
	data, err := Render(in)
	if err != nil {
		return nil, err
	}
	return Parse(data)
}

func encode(c coreconfig.Encoder) ([]byte, error) {
	data, err := c.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if err != nil {
		return nil, fmt.Errorf("cannot encode a machine configuration%s", redact.LineSuffix(err))
	}
	return data, nil
}

// generate returns the base configuration, before patches are applied.
func (in *Input) generate() (coreconfig.Provider, error) {
	contract, err := in.contract()
	if err != nil {
		return nil, err
	}
	options := []generate.Option{
		generate.WithSecretsBundle(in.Bundle.Secrets()),
		generate.WithVersionContract(contract),
		generate.WithInstallDisk(in.InstallDisk),
		generate.WithInstallImage(in.InstallImage),
		generate.WithAdditionalSubjectAltNames(in.CertSANs),
		generate.WithAllowSchedulingOnControlPlanes(in.AllowsScheduling),
		generate.WithSkipUnattendedInstallConfig(true), // The generated document can select a disk only by its path.
	}
	if in.Network.DNSDomain != "" {
		options = append(options, generate.WithDNSDomain(in.Network.DNSDomain))
	}
	g, err := generate.NewInput(in.ClusterName, in.Endpoint, strings.TrimPrefix(in.KubernetesVersion, "v"), options...)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	if len(in.Network.PodCIDRs) > 0 {
		g.PodNet = in.Network.PodCIDRs
	}
	if len(in.Network.ServiceCIDRs) > 0 {
		g.ServiceNet = in.Network.ServiceCIDRs
	}
	role, _ := machine.ParseType(in.Role) // Check has validated the role.
	made, err := g.Config(role)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	if made, err = in.Bundle.AddAcceptedCA(made); err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	return in.complete(made)
}

// complete sets the fields for which the generator has no option.
func (in *Input) complete(c coreconfig.Provider) (coreconfig.Provider, error) {
	var documents []config.Document
	named := in.OmitsHostname
	for _, d := range c.Clone().Documents() {
		wanted := true
		switch d := d.(type) {
		case *v1alpha1.Config:
			more, err := in.completeMain(d)
			if err != nil {
				return nil, err
			}
			documents = append(documents, more...)
		case *network.HostnameConfigV1Alpha1:
			if !in.OmitsHostname {
				d.ConfigAuto, d.ConfigHostname = nil, in.Hostname
			}
			named = true
		default:
			wanted = in.completeDocument(d)
		}
		if wanted {
			documents = append(documents, d)
		}
	}
	in.holdAPIClients(documents)
	whole, err := container.New(documents...)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	if named {
		return whole, nil
	}
	// Before Talos 1.12, the hostname is part of the main document.
	return whole.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		if c.MachineConfig.MachineNetwork == nil {
			c.MachineConfig.MachineNetwork = &v1alpha1.NetworkConfig{}
		}
		c.MachineConfig.MachineNetwork.NetworkHostname = in.Hostname
		return nil
	})
}

// completeMain sets the fields of the main document for which the generator has no option. If the main document has no install section,
// it returns a separate install document instead.
func (in *Input) completeMain(c *v1alpha1.Config) ([]config.Document, error) {
	m := c.MachineConfig
	if m.MachineInstall == nil {
		d, err := in.installDocument()
		return []config.Document{d}, err
	}
	selector, err := in.diskSelector()
	if err != nil {
		return nil, err
	}
	m.MachineInstall.InstallDiskSelector = selector
	m.MachineNodeLabels = mergeMaps(m.MachineNodeLabels, in.NodeLabels)
	m.MachineNodeAnnotations = mergeMaps(m.MachineNodeAnnotations, in.NodeAnnotations)
	if taints := in.registerTaints(); taints != nil {
		m.MachineKubelet.KubeletExtraConfig = meta.Unstructured{Object: map[string]any{"registerWithTaints": taints}}
	}
	if in.Network.CNI != "" {
		c.ClusterConfig.ClusterNetwork.CNI = &v1alpha1.CNIConfig{CNIName: in.Network.CNI}
	}
	if in.Role != RoleControlPlane {
		return nil, nil
	}
	m.MachineNodeTaints = in.ownTaints()
	in.keepEndpoints(c.ClusterConfig.APIServerConfig)
	// The generator sets only one kind of encryption secret, but an older cluster can have the other kind or both.
	s := in.Bundle.Secrets().Secrets
	c.ClusterConfig.ClusterAESCBCEncryptionSecret = s.AESCBCEncryptionSecret
	c.ClusterConfig.ClusterSecretboxEncryptionSecret = s.SecretboxEncryptionSecret
	return nil, nil
}

// diskSelector converts the disk selector in the spec to the Talos type. It returns nil if there is no selector.
func (in *Input) diskSelector() (*v1alpha1.InstallDiskSelector, error) {
	s := in.InstallDiskSelector
	if s == nil {
		return nil, nil
	}
	selector := &v1alpha1.InstallDiskSelector{
		Model: s.Model, Serial: s.Serial, WWID: s.WWID, BusPath: s.BusPath, Type: v1alpha1.InstallDiskType(s.Type),
	}
	if s.Size != "" {
		selector.Size = &v1alpha1.InstallDiskSizeMatcher{}
		if err := yaml.Unmarshal([]byte(fmt.Sprintf("%q", s.Size)), selector.Size); err != nil {
			return nil, &FieldError{Field: "install.diskSelector.size", Value: s.Size, Problem: "it must be a condition such as >= 100GB"}
		}
	}
	return selector, nil
}

// keepEndpoints keeps tokens and clients of previous endpoints valid. Talos uses the current endpoint as the service account issuer, so
// changing the endpoint would invalidate the tokens of all pods. The first endpoint therefore remains the issuer. It does not need to be
// reachable.
func (in *Input) keepEndpoints(api *v1alpha1.APIServerConfig) {
	if first := in.firstEndpoint(); first != in.Endpoint {
		if api.ExtraArgsConfig == nil {
			api.ExtraArgsConfig = meta.Args{}
		}
		api.ExtraArgsConfig["service-account-issuer"] = meta.NewArgValue(first, nil)
		api.ExtraArgsConfig["api-audiences"] = meta.NewArgValue(first, nil)
	}
	api.ExtraCertSANs = in.withEarlierHosts(api.ExtraCertSANs)
}

func mergeMaps(a, b map[string]string) map[string]string {
	if len(a)+len(b) == 0 {
		return nil
	}
	all := map[string]string{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}
