package convert_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig/convert"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

func build(t *testing.T, role, form string, patches ...string) *machineconfig.Config {
	t.Helper()
	bundle, err := pki.Sample()
	if err != nil {
		t.Fatal(err)
	}
	in := machineconfig.Input{
		Bundle: bundle, ClusterName: "one", Endpoint: "https://192.0.2.10:6443", KubernetesVersion: "v1.35.4", TalosVersion: "v1.14.1",
		ConfigVersion: form, Role: role, Hostname: "m-1", InstallDisk: "/dev/sda", InstallImage: "example.org/installer:v1.14.1",
	}
	for _, p := range patches {
		if p != "" {
			in.Patches = append(in.Patches, machineconfig.Patch{Name: p, Data: []byte(p)})
		}
	}
	c, err := machineconfig.Build(in)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// effects returns the values that the controllers of Talos read, which do not depend on the form.
func effects(t *testing.T, c *machineconfig.Config) map[string]string {
	t.Helper()
	typed, err := c.Typed()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	var walk func(path string, v reflect.Value)
	walk = func(path string, v reflect.Value) {
		switch isOwn := strings.HasSuffix(v.Type().PkgPath(), "config/config"); {
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Interface:
			for i := range v.Len() {
				walk(fmt.Sprint(path, i), v.Index(i))
			}
		case v.Kind() != reflect.Interface || !isOwn:
			all[path] = fmt.Sprint(v)
		case !v.IsNil():
			for m := range v.Type().Methods() {
				isRead := path != "" || strings.HasPrefix(m.Name, "K8s") || strings.HasPrefix(m.Name, "Network") ||
					strings.HasPrefix(m.Name, "Discovery")
				if isRead && m.Type.NumIn() == 0 && m.Type.NumOut() == 1 {
					walk(path+"."+m.Name, v.MethodByName(m.Name).Call(nil)[0])
				}
			}
		}
	}
	walk("", reflect.ValueOf(new(config.Config(typed))).Elem())
	return all
}

// TestPatchKeepsItsEffect compares what a patch changes in the earlier form with the result of its conversion.
func TestPatchKeepsItsEffect(t *testing.T) {
	for _, patch := range []string{
		"machine: {nodeLabels: {rack: r1, node.kubernetes.io/exclude-from-external-load-balancers: {$patch: delete}}}",
		"machine: {nodeAnnotations: {a.org/b: c}, nodeTaints: {a.org/b: 'c:NoSchedule'}}",
		"machine: {kubelet: {nodeIP: {validSubnets: [192.0.2.0/24]}, registerWithFQDN: true, skipNodeRegistration: true}}",
		"machine: {kubelet: {image: 'a.org/kubelet:v1.35.4', extraArgs: {v: '2'}, extraConfig: {maxPods: 200}, clusterDNS: [10.96.0.11]}}",
		"machine: {kubelet: {defaultRuntimeSeccompProfileEnabled: false, disableManifestsDirectory: true}}",
		"machine: {features: {kubePrism: {enabled: true, port: 7446}, hostDNS: {forwardKubeDNSToHost: false}}}",
		"machine: {features: {kubePrism: {enabled: false, port: 7446}}}",
		"machine: {network: {nameservers: [192.0.2.53], searchDomains: [a.org], disableSearchDomain: true}}",
		"machine: {controlPlane: {scheduler: {disabled: true}, controllerManager: {disabled: true}}}",
		"cluster: {allowSchedulingOnControlPlanes: true, clusterName: two, controlPlane: {localAPIServerPort: 7443}}",
		"cluster: {apiServer: {extraArgs: {v: '2'}, env: {A: b}, certSANs: [a.org], resources: {requests: {cpu: 1}}}}",
		"cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}}",
		"cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {exemptions: {namespaces: [a]}}}]}}",
		"cluster: {apiServer: {admissionControl: {$patch: delete}}}",
		"cluster: {controllerManager: {extraArgs: {bind-address: 0.0.0.0}}, scheduler: {extraArgs: {v: '2'}, config: {parallelism: 2}}}",
		"cluster: {proxy: {disabled: true}, coreDNS: {disabled: true}, network: {cni: {name: none}}}",
		"cluster: {proxy: {mode: ipvs}, network: {dnsDomain: a.local, podSubnets: [10.1.0.0/16], serviceSubnets: [10.2.0.0/16]}}",
		"cluster: {network: {cni: {name: flannel, flannel: {extraArgs: [--iface=eth1]}}}}",
		"cluster: {discovery: {enabled: false}}",
		"cluster: {discovery: {registries: {service: {endpoint: 'https://a.org/'}, kubernetes: {disabled: true}}}}",
	} {
		r := convert.Patch(patch, convert.Options{})
		if !r.IsChanged || len(r.Manual) > 0 {
			t.Errorf("%s: %+v", patch, r)
			continue
		}
		const role = machineconfig.RoleControlPlane
		plain, patched := effects(t, build(t, role, "v1.13")), effects(t, build(t, role, "v1.13", patch))
		got := effects(t, build(t, role, machineconfig.DocumentForm, r.Common, r.ControlPlane))
		changed := 0
		for _, values := range []map[string]string{plain, patched} {
			for path := range values {
				if plain[path] == patched[path] || strings.Contains(patched[path], "0x") {
					continue
				}
				if changed++; got[path] != patched[path] {
					t.Errorf("%s: %s is %q, want %q", patch, path, got[path], patched[path])
				}
			}
		}
		if changed == 0 {
			t.Errorf("%s has no effect", patch)
		}
		if !strings.Contains(patch, "$patch") && !strings.Contains(patch, "nodeTaints") {
			build(t, machineconfig.RoleWorker, machineconfig.DocumentForm, r.Common)
		}
	}
}

func TestPatch(t *testing.T) {
	for name, tc := range map[string]struct {
		patch   string
		options convert.Options
		want    convert.Result
	}{
		"KeepsCommentsAndVariables": {
			patch: "machine:\n  sysctls: {a: '1'}\n  kubelet:\n    # For large nodes.\n    extraConfig:\n      maxPods: ${pods} # Per pool.\n",
			want: convert.Result{IsChanged: true, Common: "machine:\n  sysctls: {a: '1'}\n---\napiVersion: v1alpha1\nkind: KubeletConfig\n" +
				"# For large nodes.\nconfig:\n  maxPods: ${pods} # Per pool.\n"},
		},
		"Unchanged": {patch: "machine:   {sysctls: {a: '1'}}", want: convert.Result{Common: "machine:   {sysctls: {a: '1'}}"}},
		"Invalid":   {patch: "machine: {", want: convert.Result{Common: "machine: {"}},
		"LacksFlannel": {
			patch: "cluster: {network: {cni: {name: none}}}", options: convert.Options{LacksFlannel: true},
			want: convert.Result{IsChanged: true, Deleting: []string{"cluster.network.cni.name"}},
		},
		"Restoring": {
			patch: "cluster: {discovery: {enabled: true}}", want: convert.Result{IsChanged: true, Restoring: []string{"cluster.discovery.enabled"}},
		},
		"Manual": {
			patch: "machine: {install: {disk: /dev/sdb}}",
			want:  convert.Result{Common: "machine: {install: {disk: /dev/sdb}}", Manual: []string{"machine.install.disk: set install.disk in the spec"}},
		},
	} {
		if diff := cmp.Diff(tc.want, convert.Patch(tc.patch, tc.options)); diff != "" {
			t.Errorf("%s: -want +got:\n%s", name, diff)
		}
	}
	for _, patch := range []string{
		"[{op: remove, path: /cluster/apiServer/admissionControl}]", "machine: {nodeLabels: &a {b: c}, nodeAnnotations: *a}",
		"cluster: {proxy: {disabled: '${off}'}}", "cluster: {proxy: {$patch: delete}}", "cluster: {network: {cni: {name: custom}}}",
		"machine: {nodeLabels: {$patch: delete}}", "machine: {nodeTaints: {$patch: delete}}",
		"cluster: {apiServer: {extraArgs: {v: '2', oidc-client-id: a}}}",
	} {
		if r := convert.Patch(patch, convert.Options{}); len(r.Manual) == 0 || r.Common != patch {
			t.Errorf("%s: %+v", patch, r)
		}
	}
}

// TestEarlierDefaults checks that each explained default differs.
func TestEarlierDefaults(t *testing.T) {
	const role = machineconfig.RoleControlPlane
	c := machineconfig.Compare(
		build(t, role, machineconfig.DocumentForm),
		build(t, role, machineconfig.DocumentForm, convert.EarlierDefaults, convert.ControlPlaneDefaults),
	)
	for _, e := range convert.Effects {
		if !slices.Contains(c.Fields, e.Field) {
			t.Errorf("%s is not in %q", e.Field, c.Fields)
		}
	}
}
