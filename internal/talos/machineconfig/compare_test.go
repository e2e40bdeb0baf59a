package machineconfig

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

func compare(t *testing.T, desired, actual []byte) Comparison {
	t.Helper()
	return Compare(parse(t, desired), parse(t, actual))
}

func patched(t *testing.T, all ...string) []byte {
	t.Helper()
	return render(t, func(in *Input) { in.Patches = patches(all...) })
}

func TestCompare(t *testing.T) {
	plain := render(t, nil)
	for _, tc := range []struct {
		reason          string
		desired, actual []byte
		want            Comparison
	}{
		{"the same bytes", plain, plain, Comparison{Equal: true, NeedsReboot: No}},
		{"comments and order do not matter", plain, append([]byte("# comment\n"), plain...), Comparison{Equal: true, NeedsReboot: No}},
		{"nothing is the same as empty", plain, []byte(strings.Replace(string(plain), "machine:\n", "machine:\n    env: {}\n    pods: []\n", 1)), Comparison{Equal: true, NeedsReboot: No}},
		{"the same time in other words", patched(t, "cluster:\n  adminKubeconfig:\n    certLifetime: 60m\n"), patched(t, "cluster:\n  "+
			"adminKubeconfig:\n    certLifetime: 1h\n"), Comparison{Equal: true, NeedsReboot: No}},
		{"a value added", patched(t, "machine:\n  sysctls:\n    vm.x: '1'\n"), plain, Comparison{NeedsReboot: No, Diff: `+ machine.sysctls["vm.x"]: "1"`}},
		{"a value removed", plain, patched(t, "machine:\n  sysctls:\n    vm.x: '1'\n"), Comparison{NeedsReboot: No, Diff: `- machine.sysctls["vm.x"]: "1"`}},
		{"a value changed", render(t, func(in *Input) { in.KubernetesVersion = "v1.35.5" }), plain, Comparison{NeedsReboot: No, Diff: strings.Join([]string{
			`~ cluster.apiServer.image: "registry.k8s.io/kube-apiserver:v1.35.4" -> "registry.k8s.io/kube-apiserver:v1.35.5"`,
			`~ cluster.controllerManager.image: "registry.k8s.io/kube-controller-manager:v1.35.4" -> "registry.k8s.io/kube-controller-manager:v1.35.5"`,
			`~ cluster.proxy.image: "registry.k8s.io/kube-proxy:v1.35.4" -> "registry.k8s.io/kube-proxy:v1.35.5"`,
			`~ cluster.scheduler.image: "registry.k8s.io/kube-scheduler:v1.35.4" -> "registry.k8s.io/kube-scheduler:v1.35.5"`,
			`~ machine.kubelet.image: "ghcr.io/siderolabs/kubelet:v1.35.4" -> "ghcr.io/siderolabs/kubelet:v1.35.5"`,
		}, "\n"), Restarts: []string{"API server", "controller manager", "kubelet", "scheduler"}}},
		{"the installer's image means nothing to a machine that runs", render(t, func(in *Input) { in.InstallImage = "i.example/x:y" }), plain,
			Comparison{Equal: true, NeedsReboot: No}},
		{"a document added", patched(t, "apiVersion: v1alpha1\nkind: KmsgLogConfig\nname: remote\nurl: tcp://192.0.2.9:1\n"), plain, Comparison{NeedsReboot: No, Diff: strings.Join([]string{
			`+ ["KmsgLogConfig/remote"].apiVersion: "v1alpha1"`, `+ ["KmsgLogConfig/remote"].kind: "KmsgLogConfig"`, `+ ["KmsgLogConfig/remote"].name: "remote"`, `+ ["KmsgLogConfig/remote"].url: "tcp://192.0.2.9:1"`,
		}, "\n")}},
		{"a reboot", patched(t, "machine:\n  udev:\n    rules: [a]\n"), plain, Comparison{NeedsReboot: Yes, Diff: `+ machine.udev.rules[0]: "a"`}},
		{"what etcd starts with", patched(t, "cluster:\n  etcd:\n    extraArgs: {quota-backend-bytes: '1'}\n"), plain,
			Comparison{NeedsReboot: Yes, Diff: `+ cluster.etcd.extraArgs.quota-backend-bytes: "1"`}},
		{"what only a newer Talos knows", plain, append(plain, "---\napiVersion: v1alpha1\nkind: FutureConfig\nsecretless: x\n"...), Comparison{NeedsReboot: Unknown, Diff: strings.Join([]string{
			`- FutureConfig.apiVersion: (hidden)`, `- FutureConfig.kind: (hidden)`, `- FutureConfig.secretless: (hidden)`,
		}, "\n")}},
		{"a field that only a newer Talos knows", plain, []byte(strings.Replace(string(plain), "machine:\n", "machine:\n    future: x\n", 1)), Comparison{NeedsReboot: Unknown, Diff: `- machine.future: (hidden)`}},
		{"nothing is the same as empty to a newer Talos, too", future(plain, "a: {b: [], 1: 2}"), future(plain, "a: {1: 2}\nc: {d: {}}"), Comparison{Equal: true, NeedsReboot: No}},
		{"another kind of value", future(plain, "a: {b: 1}"), future(plain, "a: [1]"), Comparison{NeedsReboot: Unknown, Diff: "- FutureConfig.a[0]: (hidden)\n+ FutureConfig.a.b: (hidden)"}},
		{"no main document", plain, []byte("apiVersion: v1alpha1\nkind: HostnameConfig\nhostname: cp-1\n"), Comparison{NeedsReboot: Yes}},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			got := compare(t, tc.desired, tc.actual)
			if tc.want.Diff == "" && !tc.want.Equal {
				got.Diff, got.Restarts, got.Deferred = "", nil, nil // Whole documents: their number of lines is not what this is about.
			}
			if d := cmp.Diff(tc.want, got, cmpopts.IgnoreUnexported(Comparison{}), cmpopts.IgnoreFields(got, "Fields")); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}

// TestChangeName: a worker is changed together with others only once another one works with the same change.
func TestChangeName(t *testing.T) {
	machine := func(name, role string, patch ...string) []byte {
		return render(t, func(in *Input) { in.Hostname, in.Role, in.Patches = name, role, patches(patch...) })
	}
	change := func(desired, actual []byte) string { return compare(t, desired, actual).Name(testBundle(t)) }
	password := func(p string) string {
		return "machine:\n  registries:\n    config:\n      r.example.org:\n        auth: {username: u, password: " + p + "}\n"
	}
	const sysctl, other = "machine:\n  sysctls:\n    vm.x: '1'\n", "machine:\n  sysctls:\n    vm.x: '2'\n"
	name := change(machine("w-1", RoleWorker, sysctl), machine("w-1", RoleWorker))
	if name == "" || strings.Contains(name, "1") && len(name) < 16 {
		t.Fatalf("a change has the name %q", name)
	}
	for reason, got := range map[string]bool{
		"another machine that changes in the same way": change(machine("w-2", RoleWorker, sysctl), machine("w-2", RoleWorker)) == name,
		"another value":      change(machine("w-1", RoleWorker, other), machine("w-1", RoleWorker)) != name,
		"another one before": change(machine("w-1", RoleWorker, sysctl), machine("w-1", RoleWorker, other)) != name,
		"nothing differs":    change(machine("w-1", RoleWorker), machine("w-1", RoleWorker)) == "",
		"a secret that is redacted in the difference": change(machine("w-1", RoleWorker, password("a")), machine("w-1", RoleWorker)) !=
			change(machine("w-1", RoleWorker, password("b")), machine("w-1", RoleWorker)),
	} {
		if !got {
			t.Errorf("%s: the name of the change is wrong", reason)
		}
	}
	if another, err := pki.NewBundle(
		"v1.6.0",
	); err != nil ||
		compare(t, machine("w-1", RoleWorker, sysctl), machine("w-1", RoleWorker)).Name(another) == name {
		t.Errorf("who knows the name could guess the value (%v)", err)
	}
}

// future appends a document that this machinery does not know.
func future(config []byte, body string) []byte {
	return append(slices.Clone(config), "---\napiVersion: v1alpha1\nkind: FutureConfig\n"+body+"\n"...)
}

func TestParseErrorsContainNoSecrets(t *testing.T) {
	for _, bad := range []string{"machine:\n\ttoken: " + sesame, "- " + sesame, "version: v1alpha1\n---\nversion: " + sesame} {
		if _, err := Parse([]byte(bad)); err == nil || strings.Contains(err.Error(), sesame[:4]) {
			t.Errorf("Parse: %v", err)
		}
	}
}

func TestDiffIsBounded(t *testing.T) {
	for value, most := range map[string]int{strings.Repeat("1", 150): maxDiffBytes + 100, "1": maxDiffLines * 40} {
		var b strings.Builder
		for i := range 400 {
			fmt.Fprintf(&b, "    vm.x%03d: '%s'\n", i, value)
		}
		got := compare(t, patched(t, "machine:\n  sysctls:\n"+b.String()), render(t, nil))
		if len(got.Diff) > most || !strings.HasSuffix(got.Diff, fmt.Sprintf("(and %d more)", 400-strings.Count(got.Diff, "\n"))) {
			t.Errorf("%d bytes, ends with %q", len(got.Diff), got.Diff[len(got.Diff)-40:])
		}
	}
}

func TestNeedsReboot(t *testing.T) {
	main := func(machine string) []byte { return []byte("version: v1alpha1\nmachine: {" + machine + "}\n") }
	for _, tc := range []struct {
		reason, have, want string
		answer             Tristate
	}{
		{"an environment", "env: {A: b}", "env: {A: c}", Yes},
		{"a feature that can change", "features: {hostDNS: {enabled: true}}", "features: {hostDNS: {enabled: false}}", No},
		{"a feature that cannot", "features: {rbac: true}", "features: {rbac: false}", Yes},
		{"a feature nobody knows", "features: {future: true}", "features: {future: false}", Unknown},
		{"a section that nobody knows", "future: 1", "future: 2", Unknown},
		{"what is known to need it outweighs what is not known", "future: 1, env: {A: b}, zfuture: 1", "future: 2, env: {A: c}, zfuture: 2", Yes},
		{"a role", "type: worker", "type: controlplane", Yes},
		{"keys of the network", "network: {hostname: a}", "network: {hostname: b}", No},
		{"the whole of features", "features: {rbac: true}", "", Yes},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			if got := compare(t, main(tc.want), main(tc.have)).NeedsReboot; got != tc.answer {
				t.Errorf("got %s, want %s", got, tc.answer)
			}
		})
	}
}

func TestIdentify(t *testing.T) {
	b := testBundle(t)
	for _, tc := range []struct {
		reason string
		data   []byte
		want   Identity
	}{
		{"a control plane", render(t, nil), Identity{b.ClusterID(), "cp-1", RoleControlPlane}},
		{"a worker of an older Talos", render(t, func(in *Input) { in.Role, in.Hostname, in.ContractVersion = RoleWorker, "w-1", "v1.11.0" }), Identity{b.ClusterID(), "w-1", RoleWorker}},
		{"a newer Talos", []byte("machine: {type: worker, future: {a: b}}\ncluster: {id: x}\n---\napiVersion: v9\nkind: " +
			"Future\n---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: w-1\nfuture: 1\n"), Identity{"x", "w-1", RoleWorker}},
		{"fields of another kind than they should be", []byte("machine: {type: [worker]}\ncluster: x\n"), Identity{}},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			if d := cmp.Diff(tc.want, parse(t, tc.data).Identity); d != "" {
				t.Error(d)
			}
		})
	}
	for _, empty := range []string{"", "apiVersion: v1alpha1\nkind: HostnameConfig\nhostname: a\n"} {
		if is := parse(t, []byte(empty)); is.HasMain {
			t.Errorf("%q is %v", empty, is)
		}
	}
}

func TestTristateString(t *testing.T) {
	for a, want := range map[Tristate]string{Yes: "yes", No: "no", Unknown: "unknown", 0: "unknown"} {
		if a.String() != want {
			t.Errorf("%d is %q", a, a)
		}
	}
}

func TestCompareRunningConfigWithDate(t *testing.T) {
	desired := render(t, func(in *Input) { in.Patches = patches("machine: {pods: [{metadata: {name: placeholder}}]}") })
	running := strings.Replace(string(desired), "placeholder", "2026-01-01", 1)
	if compare(t, desired, []byte(running)).Equal {
		t.Error("the configurations are equal")
	}
}
