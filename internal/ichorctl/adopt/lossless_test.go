package adopt

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

const document = "apiVersion: v1alpha1\nkind: "

// A setting is a patch as talosctl users write it. Each %d becomes the number of the machine.
type setting struct {
	patch string
	// minor is the only Talos minor version that accepts the patch, or 0.
	minor            int
	controlPlaneOnly bool
}

var settings = []setting{
	{patch: document + "HostnameConfig\nauto: 'off'\nhostname: m-%d.lab.example.org"},
	{patch: document + "DHCPv4Config\nname: eth0"},
	{patch: document + "DHCPv6Config\nname: eth%d"},
	{patch: document + "LinkConfig\nname: eth1\nmtu: 9000\naddresses: [{address: 198.51.100.%d/24}]"},
	{patch: document + "VolumeConfig\nname: STATE\nencryption: {provider: luks2, keys: [{slot: 0, tpm: {}}]}"},
	{patch: document + "UserVolumeConfig\nname: data\nprovisioning: {diskSelector: {match: '!system_disk'}, maxSize: 10GB}\n" +
		"encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}, {slot: 1, static: {passphrase: sesame-%d}}]}"},
	{patch: document + "RegistryAuthConfig\nname: example.org\nusername: a\npassword: sesame"},
	{patch: document + "ExtensionServiceConfig\nname: ups\nenvironment: [A=%d]"},

	{minor: 13, patch: "machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}"},
	{minor: 13, patch: "machine: {kubelet: {image: 'registry.example.org/kubelet:v1.35.4-fat', registerWithFQDN: true}}"},
	{minor: 13, patch: "machine: {kubelet: {extraConfig: {maxPods: 20%d, featureGates: {A: true}}}}"},
	{minor: 13, patch: "machine: {kernel: {modules: [{name: drbd, parameters: [usermode_helper=disabled]}]}, sysctls: {a.b: '%d'}}"},
	{minor: 13, patch: "machine: {features: {hostDNS: {forwardKubeDNSToHost: false}, kubePrism: {enabled: false}}}"},
	{minor: 13, patch: "machine: {certSANs: [m-%d.example.org], install: {wipe: true}}"},
	{minor: 13, patch: "cluster: {network: {cni: {name: none}}, proxy: {disabled: true}}"},
	{minor: 13, controlPlaneOnly: true, patch: "cluster: {aescbcEncryptionSecret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}"},
	{minor: 13, controlPlaneOnly: true, patch: "cluster: {apiServer: {image: 'registry.example.org/kube-apiserver:v1.35.4'}}"},
	{minor: 13, controlPlaneOnly: true, patch: "cluster: {apiServer: {admissionControl: [{name: PodSecurity, $patch: delete}]}}"},
	{minor: 13, controlPlaneOnly: true, patch: "cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, " +
		"omitStages: [RequestReceived], rules: [{level: None, users: [a]}, {level: Metadata}]}}}"},

	{minor: 14, patch: document + "KernelModuleConfig\nname: drbd"},
	{minor: 14, patch: document + "KubeletConfig\nimage: registry.example.org/kubelet:v1.35.4\nconfig: {maxPods: 20%d}"},
	{minor: 14, patch: document + "KubeNodeConfig\nregisterWithFQDN: true\nlabels: {rack: r%d}"},
	{minor: 14, controlPlaneOnly: true, patch: document + "KubeServiceAccountConfig\nissuer: {issuerURL: 'https://oidc.example.org'}\n" +
		"accepted: {issuers: ['https://old.example.org'], audiences: [sts.example.org]}"},
	{minor: 14, controlPlaneOnly: true, patch: document + "KubeEtcdEncryptionConfig\n$patch: delete"},
	{
		minor:            14,
		controlPlaneOnly: true,
		patch: document + "KubeEtcdEncryptionConfig\nconfig: {resources: [{resources: [secrets, configmaps], " +
			"providers: [{secretbox: {keys: [{name: rotated, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}]}}, {identity: {}}]}]}",
	},
	{minor: 14, controlPlaneOnly: true, patch: document + "KubeFlannelCNIConfig\n$patch: delete"},
	{
		minor:            14,
		controlPlaneOnly: true,
		patch: document + "KubeAuditPolicyConfig\nconfiguration: {apiVersion: audit.k8s.io/v1, kind: Policy, " +
			"omitStages: [RequestReceived], rules: [{level: None}]}",
	},
}

// talosctlCluster returns one control plane node and one worker whose configurations were generated and patched as talosctl does.
func talosctlCluster(t *testing.T, minor int, chosen []setting) []Machine {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data, err := keys(t, "v1.13.9").Marshal()
	must(err)
	bundle := &secrets.Bundle{Clock: secrets.NewClock()}
	must(yaml.Unmarshal(data, bundle))
	in, err := generate.NewInput("old", "https://192.0.2.10:6443", "1.35.4", generate.WithSecretsBundle(bundle),
		generate.WithVersionContract(&config.VersionContract{Major: 1, Minor: minor}), generate.WithInstallDisk("/dev/sda"))
	must(err)
	boxes := map[string]box{}
	for i, role := range []machine.Type{machine.TypeControlPlane, machine.TypeWorker} {
		generated, err := in.Config(role)
		must(err)
		var texts []string
		for _, s := range chosen {
			if !s.controlPlaneOnly || role == machine.TypeControlPlane {
				texts = append(texts, strings.ReplaceAll(s.patch, "%d", fmt.Sprint(i+1)))
			}
		}
		patches, err := configpatcher.LoadPatches(texts)
		must(err)
		patched, err := configpatcher.Apply(configpatcher.WithConfig(generated), patches)
		must(err)
		b := box{talos: fmt.Sprintf("v1.%d.1", minor), node: fmt.Sprint("m-", i+1), disk: "/dev/sda"}
		b.config, err = patched.Bytes()
		must(err)
		boxes[fmt.Sprint("192.0.2.1", i+1)] = b
	}
	found, errs := Read(t.Context(), func(at string) API { return boxes[at] }, []string{"192.0.2.11", "192.0.2.12"})
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	return found
}

// TestImportLosesNothing checks that import followed by render reproduces the configuration, for no settings, for all settings, and for
// seeded random combinations.
func TestImportLosesNothing(t *testing.T) {
	for seed := range 12 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random, minor := rand.New(rand.NewPCG(uint64(seed), 0)), 13+seed%2
			var chosen []setting
			for _, s := range settings {
				if (s.minor == 0 || s.minor == minor) && seed >= 2 && (seed < 4 || random.IntN(2) == 0) {
					chosen = append(chosen, s)
				}
			}
			d, err := Generate("metal", "", talosctlCluster(t, minor, chosen))
			if err != nil {
				t.Fatal(err)
			}
			if err := d.CheckLossless(); err != nil {
				t.Errorf("Talos 1.%d with %d settings: %v", minor, len(chosen), err)
			}
			files, err := d.Files(false)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				if strings.Contains(string(f.Data), "sesame") {
					t.Errorf("%s contains a secret:\n%s", f.Name, f.Data)
				}
			}
		})
	}
}

func TestImportNamesLostFields(t *testing.T) {
	found := talosctlCluster(t, 13, nil)
	found[1].config, _ = machineconfig.Parse(bytes.Replace(found[1].config.Bytes, []byte("    token: "), []byte("    token: other"), 1))
	d, err := Generate("metal", "", found)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.CheckLossless(); err == nil || !strings.Contains(err.Error(), "m-2: machine.token") {
		t.Errorf("CheckLossless() = %v, want it to name machine.token of m-2", err)
	}
}
