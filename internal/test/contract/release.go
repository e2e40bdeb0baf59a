package contract

import (
	"embed"
	"fmt"
	"path"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// A Release is a Talos version that has a recording.
type Release struct {
	// Version is installed first, and NextPatch is the target of the upgrades.
	Version, NextPatch string
	// MinimalControlPlanePatch disables the scheduler, kube-proxy and CoreDNS, in the configuration form of this release.
	MinimalControlPlanePatch string

	contract *config.VersionContract
	// noCNIPatch is for control plane nodes.
	noCNIPatch string
}

// The recorded releases. Only Current must have an observation for each call of the product.
var (
	Current = Release{
		Version: "v1.14.1", NextPatch: "v1.14.2", contract: config.TalosVersion1_14,
		noCNIPatch: "{apiVersion: v1alpha1, kind: KubeFlannelCNIConfig, $patch: delete}",
		MinimalControlPlanePatch: `{apiVersion: v1alpha1, kind: KubeSchedulerConfig, enabled: false}
---
{apiVersion: v1alpha1, kind: KubeProxyConfig, enabled: false}
---
{apiVersion: v1alpha1, kind: KubeCoreDNSConfig, enabled: false}
`,
	}
	Previous = Release{
		Version: "v1.13.9", NextPatch: "v1.13.10", contract: config.TalosVersion1_13,
		noCNIPatch: "cluster: {network: {cni: {name: none}}}",
		MinimalControlPlanePatch: `machine: {controlPlane: {scheduler: {disabled: true}}}
cluster: {proxy: {disabled: true}, coreDNS: {disabled: true}}
`,
	}
)

//go:embed testdata
var recordings embed.FS

func (r Release) file() string { return fmt.Sprintf("testdata/talos-1.%d.txt", r.contract.Minor) }

// RecordingPath returns the location of the stored recording, relative to the root of the source tree.
func (r Release) RecordingPath() string { return path.Join("internal/test/contract", r.file()) }

// Recording returns the stored observations of real Talos.
func (r Release) Recording() (Recording, error) {
	text, err := recordings.ReadFile(r.file())
	if err != nil {
		return nil, err
	}
	return Parse(string(text))
}

// installerOf returns an image in a private registry, because Talos 1.14 has no installer outside the Image Factory.
func installerOf(version string) string { return "registry.example.org/installer:" + version }
