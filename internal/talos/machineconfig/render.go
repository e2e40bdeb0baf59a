package machineconfig

import (
	"cmp"
	"errors"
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
	"github.com/siderolabs/talos/pkg/machinery/config/validation"
	"go.yaml.in/yaml/v4"
)

// Render returns the configuration of a machine. The same input gives the same bytes. Errors are of type *FieldError or
// *PatchError where a person can mend them, and hold no secret.
func Render(in Input) ([]byte, error) {
	if in.Bundle == nil {
		return nil, bad("secrets bundle", "", "there is none")
	}
	if err := cmp.Or(in.Check(), in.checkStep()); err != nil {
		return nil, err
	}
	generated, err := in.generate()
	if err != nil {
		return nil, err
	}
	if err := validate(generated); err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	patched, err := in.patch(generated)
	if err != nil {
		return nil, err
	}
	if patched, err = in.keepNewer(patched); err != nil {
		return nil, err
	}
	return encode(patched)
}

func encode(c coreconfig.Encoder) ([]byte, error) {
	data, err := c.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if err != nil {
		return nil, fmt.Errorf("cannot encode a machine configuration%s", where(err))
	}
	return data, nil
}

// generate makes the configuration without patches.
func (in *Input) generate() (coreconfig.Provider, error) {
	contract, err := in.contract()
	if err != nil {
		return nil, err
	}
	options := []generate.Option{
		generate.WithSecretsBundle(in.Bundle.current()),
		generate.WithVersionContract(contract),
		generate.WithInstallDisk(in.InstallDisk),
		generate.WithInstallImage(in.InstallImage),
		generate.WithAdditionalSubjectAltNames(in.CertSANs),
		generate.WithSkipUnattendedInstallConfig(true), // It cannot select a disk by more than its path.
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
	made, err := g.Config(in.machineType())
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	if made, err = in.Bundle.accept(made); err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	return in.complete(made)
}

func (in *Input) machineType() machine.Type {
	if in.Role == RoleControlPlane {
		return machine.TypeControlPlane
	}
	return machine.TypeWorker
}

// complete sets what the generator has no option for.
func (in *Input) complete(c coreconfig.Provider) (coreconfig.Provider, error) {
	var documents []config.Document
	named := false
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
			d.ConfigAuto, d.ConfigHostname = nil, in.Hostname
			named = true
		default:
			wanted = in.completeDocument(d)
		}
		if wanted {
			documents = append(documents, d)
		}
	}
	if err := in.holdKubelet(documents); err != nil {
		return nil, err
	}
	whole, err := container.New(documents...)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	if named {
		return whole, nil
	}
	// Before version 1.12 the hostname is part of the main document.
	return whole.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		if c.MachineConfig.MachineNetwork == nil {
			c.MachineConfig.MachineNetwork = &v1alpha1.NetworkConfig{}
		}
		c.MachineConfig.MachineNetwork.NetworkHostname = in.Hostname
		return nil
	})
}

// completeMain sets in the main document what the generator has no option for. It returns the documents that say so instead, where the
// main document has no place for the installation.
func (in *Input) completeMain(c *v1alpha1.Config) ([]config.Document, error) {
	m := c.MachineConfig
	if m.MachineInstall == nil {
		d, err := in.installation()
		return []config.Document{d}, err
	}
	selector, err := in.diskSelector()
	if err != nil {
		return nil, err
	}
	m.MachineInstall.InstallDiskSelector = selector
	m.MachineNodeLabels = joined(m.MachineNodeLabels, in.NodeLabels)
	m.MachineNodeAnnotations = joined(m.MachineNodeAnnotations, in.NodeAnnotations)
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
	// The generator writes no encryption secret at all if a cluster that began with an older Talos has the older kind.
	if s := in.Bundle.secrets.Secrets; s.SecretboxEncryptionSecret == "" {
		c.ClusterConfig.ClusterAESCBCEncryptionSecret = s.AESCBCEncryptionSecret
	} else {
		c.ClusterConfig.ClusterSecretboxEncryptionSecret = s.SecretboxEncryptionSecret
	}
	return nil, nil
}

// diskSelector is the declared one as Talos has it; nil if there is none.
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

// keepEndpoints keeps tokens and clients of earlier endpoints valid. Talos names the declared one as the issuer of all tokens, so that with
// another one no pod could use its own any more; the first one stays the issuer. It need not lead anywhere.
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

func joined(a, b map[string]string) map[string]string {
	if len(a)+len(b) == 0 {
		return nil
	}
	all := map[string]string{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	return all
}

// metal is how Talos judges a configuration for a machine that it is installed on.
type metal struct{}

func (metal) String() string        { return "metal" }
func (metal) RequiresInstall() bool { return true }
func (metal) InContainer() bool     { return false }

// validate returns an error unless Talos would accept the configuration, as far as can be told without the machine. Its
// text is raw: it may hold what the configuration holds. Talos also judges the version of Kubernetes, by its own version: that is not
// the machinery's here, and versions knows it for each.
func validate(c coreconfig.Provider) error {
	if _, err := c.ValidateAsClient(metal{}, validation.WithLocal()); err != nil {
		return errors.New(oneLine(err))
	}
	return nil
}
