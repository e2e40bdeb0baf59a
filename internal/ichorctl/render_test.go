package ichorctl

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

const (
	renderedTopology = `apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: edge}
spec:
  endpoint: https://198.51.100.5:6443
  versions: {talos: %s, kubernetes: v1.35.4}
  configPatches:
    - inline: "{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: example.org, username: edge, password: sesame}"
    - inline: "{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: vpn, environment: [AUTHKEY=sesame]}"
    - secretKeyRef: {name: private, key: patch}
  controlPlanes: {count: 1, install: {disk: /dev/vda}, machines: [{name: a, address: 198.51.100.6}]}
  pools: [{name: apps, install: {disk: /dev/vda}, machines: [{name: b, address: 198.51.100.7}]}]
`
	privatePatch = `---
{apiVersion: v1, kind: Secret, metadata: {name: private}, stringData: {patch: "machine: {sysctls: {vm.swappiness: '7'}}"}}
`
)

func TestRenderPrintsNoKey(t *testing.T) {
	secret := regexp.MustCompile(`sesame|swappiness|BEGIN|LS0t|[A-Za-z0-9+/]{43}=|\b[a-z0-9]{6}\.[a-z0-9]{16}\b`)
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		out := run(t, nil, fmt.Sprintf(renderedTopology, version)+privatePatch, "render", "-f", "-")
		if found := secret.FindString(out); found != "" {
			t.Errorf("%s: the output has %q", version, found)
		}
		for _, part := range []string{"# edge-a\n", "hostname: edge-b", "edge-b lacks spec.forProvider.configPatches[2]"} {
			if !strings.Contains(out, part) {
				t.Errorf("%s: the output lacks %q:\n%s", version, part, out)
			}
		}
	}
}

func TestRenderWithBundle(t *testing.T) {
	dir, topology := t.TempDir(), fmt.Sprintf(renderedTopology, "v1.13.9")
	render := func(input, to string, flags ...string) string {
		args := []string{"render", "-f", "-", "--secrets", filepath.Join(dir, "secrets.yaml"), "-o", filepath.Join(dir, to)}
		return run(t, nil, input, append(args, flags...)...)
	}
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if info, _ := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Fatalf("%s is missing or readable by others: %v", name, err)
		}
		return data
	}
	for _, step := range []struct{ got, want string }{
		{render(topology, "incomplete", "--generate-secrets"), "Add its ConfigMap or its unencrypted Secret"},
		{render(topology+privatePatch, "first", "--generate-secrets"), "talosconfig"},
		{render(topology+privatePatch, "second"), "talosconfig"},
		{render(topology+privatePatch, "third", "--generate-secrets"), "file exists"},
	} {
		if !strings.Contains(step.got, step.want) {
			t.Fatalf("the output lacks %q:\n%s", step.want, step.got)
		}
	}
	config := read("first/edge-a.yaml")
	if string(config) != string(read("second/edge-a.yaml")) || !strings.Contains(string(read("first/edge-b.yaml")), "swappiness") {
		t.Error("the same bundle gives another configuration, or the patch in the Secret is missing")
	}
	bundle, err := pki.BundleOf(config)
	if err != nil || !strings.Contains(string(read("secrets.yaml")), bundle.ClusterID()) {
		t.Errorf("the configuration does not have the generated bundle: %v", err)
	}
	if c, err := clientconfig.FromBytes(read("first/talosconfig")); err != nil || c.Contexts["edge"].Endpoints[0] != "198.51.100.6" {
		t.Errorf("the talosconfig does not lead to the control plane: %v", err)
	}
}
