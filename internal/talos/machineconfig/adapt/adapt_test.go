package adapt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// adopted is what would be declared for a machine that runs this configuration, of which nothing else is known.
func adopted(t *testing.T, running []byte, talos string) machineconfig.Input {
	t.Helper()
	in, err := ReadBack(parse(t, running))
	if err != nil {
		t.Fatal(err)
	}
	in.Bundle, in.TalosVersion, in.ContractVersion, in.KubernetesVersion = testBundle(t).WithHistory(talos), talos, talos, "v1.35.4"
	return in
}

// oldForm and newForm are patches of users, for clusters that began before Talos 1.14 and for others.
var (
	oldForm = []string{`
machine:
  sysctls: {net.core.somaxconn: "65535"}
  certSANs: [machine.example.org]
  kubelet:
    extraArgs: {node-ip: 192.0.2.11}
  registries:
    mirrors:
      docker.io: {endpoints: ["https://mirror.example.org"]}
cluster:
  allowSchedulingOnControlPlanes: true
  network:
    cni: {name: custom, urls: ["https://example.org/cni.yaml"]}
`, `
apiVersion: v1alpha1
kind: ExtensionServiceConfig
name: ups
environment: [UPS_PASSWORD=hunter2hunter2]
`}
	newForm = []string{`
apiVersion: v1alpha1
kind: SysctlConfig
params: {net.core.somaxconn: "65535"}
`, `
apiVersion: v1alpha1
kind: KubeNodeConfig
taints: {$patch: delete}
`, oldForm[1]}
)

// TestTo checks that the generated patches preserve a patched configuration.
func TestTo(t *testing.T) {
	for _, tc := range []struct {
		talos, role string
		patches     []string
	}{
		{"v1.13.9", machineconfig.RoleControlPlane, nil},
		{"v1.13.9", machineconfig.RoleControlPlane, oldForm},
		{"v1.13.9", machineconfig.RoleWorker, oldForm},
		{"v1.14.1", machineconfig.RoleControlPlane, nil},
		{"v1.14.1", machineconfig.RoleControlPlane, newForm},
		{"v1.14.1", machineconfig.RoleWorker, newForm[:1]},
	} {
		t.Run(fmt.Sprintf("%s %s with %d patches", tc.talos, tc.role, len(tc.patches)), func(t *testing.T) {
			running := render(t, func(in *machineconfig.Input) {
				in.Bundle, in.TalosVersion, in.ContractVersion = testBundle(t).WithHistory(tc.talos), tc.talos, tc.talos
				in.Role, in.Patches = tc.role, patches(tc.patches...)
			})
			in := adopted(t, running, tc.talos)
			in.CertSANs = nil // They are declared for the cluster.
			a, err := To(in)
			if err != nil {
				t.Fatal(err)
			}
			if tc.patches == nil && len(a.Patches()) > 0 {
				t.Errorf("an unpatched configuration has patches: %s", a.Patches()[0].Data)
			}
			for _, p := range a.Patches() {
				in.Patches = append(in.Patches, machineconfig.Patch{Name: "patch", Data: p.Data})
				if !p.Secret && strings.Contains(string(p.Data), "hunter2") {
					t.Errorf("a secret is in a public patch:\n%s", p.Data)
				}
			}
			declared, err := machineconfig.Build(in)
			if err != nil {
				t.Fatal(err)
			}
			if c := machineconfig.Compare(declared, parse(t, running)); !c.Equal {
				t.Errorf("it would change:\n%s", c.Diff)
			}
		})
	}
}

// TestToOmitsForbiddenFields leaves out what would be refused, and keeps the rest.
func TestToOmitsForbiddenFields(t *testing.T) {
	running := render(t, func(in *machineconfig.Input) {
		in.Patches = patches("machine: {sysctls: {vm.overcommit_memory: \"1\"}}")
	})
	running = []byte(strings.Replace(string(running), "hostname: cp-1", "hostname: other", 1))
	in := adopted(t, running, "v1.13.9")
	in.Hostname = "cp-1"
	a, err := To(in)
	if err != nil {
		t.Fatal(err)
	}
	if want, got := "machine:\n  sysctls:\n    vm.overcommit_memory: \"1\"\n", string(
		a.Patches()[0].Data,
	); got != want ||
		len(a.Patches()) != 1 {
		t.Errorf("%d patches, -want, +got:\n%s", len(a.Patches()), cmp.Diff(want, got))
	}
}

func TestDropRejected(t *testing.T) {
	in := testInput(t, nil)
	bad := Adaptation{{doctree.Main: map[string]any{"machine": map[string]any{
		"token": "another", "sysctls": map[string]any{"a.b": "1"},
	}}, "Nonsense": map[string]any{"kind": "Nonsense", "apiVersion": "v1alpha1"}}}
	want := map[string]any{doctree.Main: map[string]any{"machine": map[string]any{"sysctls": map[string]any{"a.b": "1"}}}}
	if diff := cmp.Diff(want, dropRejected(&in, bad)[0]); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestExtractCommon(t *testing.T) {
	machine := func(of map[string]any) Adaptation {
		return Adaptation{{doctree.Main: map[string]any{"machine": of}}}
	}
	sysctls := map[string]any{"a": "1", "b": "2"}
	common, rest := ExtractCommon([]Adaptation{
		machine(
			map[string]any{"sysctls": sysctls, "certSANs": []any{"x"}},
		),
		machine(map[string]any{"sysctls": map[string]any{"a": "1"}, "certSANs": []any{"y"}}),
	})
	if diff := cmp.Diff(
		map[string]any{doctree.Main: map[string]any{"machine": map[string]any{"sysctls": map[string]any{"a": "1"}}}},
		common[0],
	); diff != "" {
		t.Errorf("common: -want, +got:\n%s", diff)
	}
	want := []Adaptation{
		machine(map[string]any{"sysctls": map[string]any{"b": "2"}, "certSANs": []any{"x"}}),
		machine(map[string]any{"certSANs": []any{"y"}}),
	}
	if diff := cmp.Diff(want, rest); diff != "" {
		t.Errorf("rest: -want, +got:\n%s", diff)
	}
}
