package machineconfig

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// inDocuments makes an input one of a cluster that began with Talos 1.14.
func inDocuments(change func(*Input)) func(*Input) {
	return func(in *Input) {
		in.Bundle, in.TalosVersion, in.ContractVersion = in.Bundle.WithHistory("v1.14.1"), "v1.14.1", "v1.14.1"
		if change != nil {
			change(in)
		}
	}
}

// TestDocumentsMatchSpec is TestRenderMatchesSpec for clusters that began with Talos 1.14.
func TestDocumentsMatchSpec(t *testing.T) {
	const role = `KubeNodeConfig.taints["node-role.kubernetes.io/control-plane"]`
	for _, tc := range []struct {
		reason string
		change func(*Input)
		want   map[string]any
	}{
		{"a control plane with defaults", nil, map[string]any{
			"machine.type": "controlplane", "machine.install.disk": nil, "UnattendedInstallConfig.installer.image": "installer.example.org/talos:v1.13.9",
			"UnattendedInstallConfig.provisioning.diskSelector.match": `disk.dev_path == "/dev/sda"`, "KubeClusterConfig.endpoint": "https://192.0.2.10:6443",
			"KubeletConfig.image": "ghcr.io/siderolabs/kubelet:v1.35.4", "machine.kubelet.image": nil, "HostnameConfig.hostname": "cp-1",
			"KubeFlannelCNIConfig.backendType": "vxlan", role: "NoSchedule", "KubeServiceAccountConfig.issuer.issuerURL": "https://192.0.2.10:6443",
		}},
		{"a disk by a link to it", func(in *Input) { in.InstallDisk = "/dev/disk/by-id/wwn-1" }, map[string]any{
			"UnattendedInstallConfig.provisioning.diskSelector.match": `"/dev/disk/by-id/wwn-1" in disk.symlinks`,
		}},
		{"a disk by what is known of it", func(in *Input) {
			in.InstallDisk, in.InstallDiskSelector = "", &DiskSelector{Size: ">= 100GB", Model: "X*"}
		}, map[string]any{"UnattendedInstallConfig.provisioning.diskSelector.match": `disk.size >= 100000000000u && glob("X*", disk.model) && disk.transport != "" &&` +
			"\n!disk.readonly && !disk.cdrom"}},
		{"a CNI of one's own", func(in *Input) { in.Network = Network{CNI: "none", DNSDomain: "k8s.example"} }, map[string]any{
			"KubeFlannelCNIConfig.backendType": nil, "KubeNetworkConfig.dnsDomain": "k8s.example",
		}},
		{"a Node of a control plane", func(in *Input) {
			in.NodeLabels, in.NodeAnnotations = map[string]string{"rack": "7"}, map[string]string{"who": "me"}
			in.NodeTaints = []Taint{{"a", "b", "NoSchedule"}}
		}, map[string]any{
			"KubeNodeConfig.labels.rack": "7", "KubeNodeConfig.annotations.who": "me", "KubeNodeConfig.taints.a": "b:NoSchedule", role: "NoSchedule",
		}},
		{"a Node of a worker, which sets taints only when it registers", func(in *Input) {
			in.Role, in.NodeTaints = RoleWorker, []Taint{{"a", "b", "NoSchedule"}}
		}, map[string]any{"KubeNodeConfig.taints.a": nil, "KubeletConfig.config.registerWithTaints[0].key": "a", role: nil}},
		{"another endpoint", func(in *Input) {
			in.Bundle = in.Bundle.WithHistory("v1.14.1", "https://192.0.2.9:6443", "https://192.0.2.10:6443")
		}, map[string]any{
			"KubeServiceAccountConfig.issuer.issuerURL": "https://192.0.2.9:6443", "KubeAPIServerConfig.certExtraSANs[0]": "192.0.2.9",
			"KubeClusterConfig.endpoint": "https://192.0.2.10:6443",
		}},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			all := values(t, render(t, inDocuments(tc.change)))
			got := map[string]any{}
			for k := range tc.want {
				got[k] = all[k]
			}
			if d := cmp.Diff(tc.want, got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}

// TestDocumentsAreRead: what one reads from a configuration does not depend on its form.
func TestDocumentsAreRead(t *testing.T) {
	running := parse(t, render(t, inDocuments(func(in *Input) { in.KubernetesVersion = "v1.36.0" })))
	if got := running.KubernetesVersions(); !cmp.Equal(got, []string{"v1.36.0"}) {
		t.Errorf("it runs Kubernetes %q", got)
	}
	if got := running.Identity; got != (Identity{testBundle(t).ClusterID(), "cp-1", RoleControlPlane}) {
		t.Errorf("it is %v", got)
	}
	kept := values(t, render(t, inDocuments(func(in *Input) { in.Running = running })))
	for _, component := range []string{"KubeletConfig", "KubeAPIServerConfig", "KubeControllerManagerConfig", "KubeSchedulerConfig", "KubeProxyConfig"} {
		if image, _ := kept[component+".image"].(string); !strings.HasSuffix(image, ":v1.36.0") {
			t.Errorf("%s is turned back to %q", component, image)
		}
	}
	for patch, want := range map[string]Tristate{
		"apiVersion: v1alpha1\nkind: KubeletConfig\nextraArgs: {max-pods: '200'}\n":                   No,
		"apiVersion: v1alpha1\nkind: SecurityProfileConfig\nworkloadIsolation: false\n":               Yes,
		"apiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nmount: {secure: false}\n":         Yes,
		"apiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nprovisioning: {maxSize: 100GB}\n": No,
		"cluster: {etcd: {extraArgs: {election-timeout: '5000'}}}":                                    Yes,
	} {
		changed := render(t, inDocuments(func(in *Input) { in.Patches = patches(patch) }))
		if c := compare(t, changed, render(t, inDocuments(nil))); c.Equal || c.NeedsReboot != want {
			t.Errorf("%q needs a reboot: %s, want %s", patch, c.NeedsReboot, want)
		}
	}
}

// TestDocumentsKeepProtectedFields: a patch must not change it in its new place either.
func TestDocumentsKeepProtectedFields(t *testing.T) {
	const document = "apiVersion: v1alpha1\nkind: "
	for patch, want := range map[string]string{
		document + "DiscoveryIdentityConfig\nclusterID: AAAA\n":             "it must not change DiscoveryIdentityConfig",
		document + "KubeClusterConfig\nendpoint: https://192.0.2.99:6443\n": "it must not change KubeClusterConfig (set endpoint instead)",
		document + "KubeEtcdEncryptionConfig\n$patch: delete\n":             "etcd encryption config is required",
		document + "KubeServiceAccountConfig\n$patch: delete\n":             "it must not change cluster.serviceAccount",
		document + "KubeAPIServerCAConfig\n$patch: delete\n":                "it must not change cluster.ca",
		"machine: {kubelet: {extraArgs: {max-pods: '200'}}}":                "kubelet config is already set",
		"cluster: {apiServer: {extraArgs: {a: b}}}":                         "kube-apiserver config is already set",
	} {
		_, err := Render(testInput(t, inDocuments(func(in *Input) { in.Patches = patches(patch) })))
		var pe *PatchError
		if !errors.As(err, &pe) || !strings.Contains(pe.Problem, want) {
			t.Errorf("%q: %v, want %q", patch, err, want)
		}
	}
}

// TestOldSecretsStayReadable: the API servers of a cluster from before Talos 1.3 could read none of its Secrets with the documents that the
// machinery makes of its key.
func TestOldSecretsStayReadable(t *testing.T) {
	b := cloneBundle(t)
	b.Secrets().Secrets.AESCBCEncryptionSecret, b.Secrets().Secrets.SecretboxEncryptionSecret = "b2xkZXI=", ""
	got := values(t, render(t, inDocuments(func(in *Input) { in.Bundle = b.WithHistory("v1.14.1") })))
	if got["cluster.aescbcEncryptionSecret"] != "b2xkZXI=" {
		t.Errorf("aescbc %v", got["cluster.aescbcEncryptionSecret"])
	}
	for at := range got {
		if strings.HasPrefix(at, "KubeEtcdEncryptionConfig") {
			t.Errorf("%s is set", at)
		}
	}
}

func TestEncryptionKeyRotation(t *testing.T) {
	original := "{name: key2, secret: " + testBundle(t).Secrets().Secrets.SecretboxEncryptionSecret + "}"
	const next = "{name: key3, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}"
	input := func(provider, keys string, running *Config, retired ...string) Input {
		const kind = "apiVersion: v1alpha1\nkind: KubeEtcdEncryptionConfig\n"
		return testInput(t, inDocuments(func(in *Input) {
			in.Running, in.RetiredKeys, in.Patches = running, retired, patches(kind+"$patch: delete\n",
				kind+"config: {resources: [{resources: [secrets], providers: [{"+provider+": {keys: ["+keys+"]}}, {identity: {}}]}]}")
		}))
	}
	build := func(in Input) *Config {
		c, err := Build(in)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	first := build(testInput(t, inDocuments(func(*Input) {})))
	added := build(input("secretbox", original+", "+next, first))
	promoted := build(input("secretbox", next+", "+original, added))
	retired := build(input("secretbox", next, promoted, "key2"))
	build(input("secretbox", next, nil, "key2")) // A new control plane.
	withoutPatches := input("secretbox", next, retired, "key2")
	withoutPatches.Patches = nil
	for want, in := range map[string]Input{
		"key2 has another name or provider":     input("secretbox", strings.Replace(original, "key2", "key1", 1), nil, "key2"),
		"has another name or provider":          input("aescbc", original, first),
		"the first key is new":                  input("secretbox", next+", "+original, first),
		"add its name to retiredEncryptionKeys": input("secretbox", next, promoted),
		"still encrypts new Secrets":            input("secretbox", next, added, "key2"),
		"key3 is missing or has another value":  withoutPatches,
	} {
		if _, err := Build(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestNodeSettingsThatRestartTheKubelet covers the fields of KubeNodeConfig that Talos copies into the kubelet's own configuration.
func TestNodeSettingsThatRestartTheKubelet(t *testing.T) {
	for field, want := range map[string][]string{
		"nodeIP: {validSubnets: [192.0.2.0/24]}": {"kubelet"},
		"taints: {a: NoSchedule}":                {"kubelet"},
		"labels: {a: b}":                         nil,
	} {
		changed := func(in *Input) { in.Patches = patches("{apiVersion: v1alpha1, kind: KubeNodeConfig, " + field + "}") }
		if diff := cmp.Diff(want, compare(t, render(t, inDocuments(changed)), render(t, inDocuments(nil))).Restarts); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", field, diff)
		}
	}
}
