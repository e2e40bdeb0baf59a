package contract

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	missingImage = "ghcr.io/siderolabs/installer:v1.99.0"
	kubeletImage = "ghcr.io/siderolabs/kubelet:" + KubernetesVersion
)

const (
	// livePatch takes effect without a reboot, and rebootPatch does not.
	livePatch    = `machine: {sysctls: {vm.max_map_count: "262144"}}`
	rebootPatch  = "machine: {files: [{op: create, path: /var/contract, permissions: 0o644, content: contract}]}"
	invalidPatch = "cluster: {network: {cni: {name: unknown}}}"
)

// configs are the credentials and machine configurations of one cluster.
type configs struct {
	credentials talos.Credentials
	// These are for the first machine. liveChange and invalid are based on controlPlane, and rebootChange is based on liveChange.
	controlPlane, liveChange, rebootChange, invalid []byte
	// These are for the second machine.
	worker, secondControlPlane []byte
}

func generateConfigs(env Environment) (*configs, error) {
	// The certificates start in the past, because a guest's clock may lag.
	bundle, err := secrets.NewBundle(secrets.NewFixedClock(time.Now().Add(-time.Hour)), env.Release.contract)
	if err != nil {
		return nil, err
	}
	admin, err := bundle.GenerateTalosAPIClientCertificate(role.MakeSet(role.Admin))
	if err != nil {
		return nil, err
	}
	input, err := generate.NewInput("contract", env.Endpoint, strings.TrimPrefix(KubernetesVersion, "v"),
		generate.WithSecretsBundle(bundle), generate.WithVersionContract(env.Release.contract),
		generate.WithInstallDisk(Disk), generate.WithInstallImage(installerOf(env.Release.Version)))
	if err != nil {
		return nil, err
	}
	c := &configs{credentials: talos.Credentials{CA: bundle.Certs.OS.Crt, Cert: admin.Crt, Key: admin.Key}}
	first, second := hostnamePatch("first"), hostnamePatch("second")
	if c.worker, err = render(input, machinetype.TypeWorker, append([]string{second}, env.Patches...)...); err != nil {
		return nil, err
	}
	base := append([]string{env.Release.noCNIPatch, env.Release.MinimalControlPlanePatch, env.ControlPlanePatch}, env.Patches...)
	for into, patches := range map[*[]byte][]string{
		&c.controlPlane: {first}, &c.liveChange: {first, livePatch}, &c.rebootChange: {first, livePatch, rebootPatch},
		&c.invalid: {first, invalidPatch}, &c.secondControlPlane: {second},
	} {
		if *into, err = render(input, machinetype.TypeControlPlane, slices.Concat(base, patches)...); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// hostnamePatch sets a hostname, as the provider does. With a generated hostname, Talos serves no API during the installation, because it
// derives that name from the STATE volume.
func hostnamePatch(name string) string {
	return "{apiVersion: v1alpha1, kind: HostnameConfig, auto: 'off', hostname: " + name + "}"
}

func render(input *generate.Input, kind machinetype.Type, patches ...string) ([]byte, error) {
	generated, err := input.Config(kind)
	if err != nil {
		return nil, err
	}
	var loaded []configpatcher.Patch
	for _, text := range patches {
		if text == "" {
			continue
		}
		patch, err := configpatcher.LoadPatch([]byte(text))
		if err != nil {
			return nil, err
		}
		loaded = append(loaded, patch)
	}
	patched, err := configpatcher.Apply(configpatcher.WithConfig(generated), loaded)
	if err != nil {
		return nil, err
	}
	return patched.Bytes()
}

// name identifies a configuration that a machine returned. It matches only if every byte is unchanged.
func (c *configs) name(data []byte) string {
	for name, known := range map[string][]byte{
		"none": nil, "controlPlane": c.controlPlane, "liveChange": c.liveChange, "rebootChange": c.rebootChange,
		"worker": c.worker, "secondControlPlane": c.secondControlPlane,
	} {
		if bytes.Equal(data, known) {
			return name
		}
	}
	return "other"
}
