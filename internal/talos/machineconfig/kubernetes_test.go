package machineconfig

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestKubernetesIsNeverDowngraded(t *testing.T) {
	older := render(t, func(in *Input) { in.KubernetesVersion = "v1.34.2" })
	newer := render(t, func(in *Input) { in.KubernetesVersion = "v1.36.0" })
	halfWay := []byte(strings.Replace(string(older), "kube-apiserver:v1.34.2", "kube-apiserver:v1.36.0", 1))
	mirrored := []byte(strings.ReplaceAll(string(newer), "registry.k8s.io/", "registry.example.org:5000/k8s/"))
	fat := func(in *Input) {
		in.Patches = patches("machine:\n  kubelet:\n    image: ghcr.io/siderolabs/kubelet:v1.35.4-fat\n")
	}
	kubelets := func(newest string) func(*Input) { return func(in *Input) { in.KubeletVersion = newest } }
	for _, tc := range []struct {
		reason           string
		running          []byte
		change           func(*Input)
		kubelet, servers string
	}{
		{"nothing runs", nil, nil, "ghcr.io/siderolabs/kubelet:v1.35.4", "registry.k8s.io/kube-apiserver:v1.35.4"},
		{"an older one runs: the kubelet follows later", older, nil, "ghcr.io/siderolabs/kubelet:v1.34.2", "registry.k8s.io/kube-apiserver:v1.35.4"},
		{"all API servers run it", older, kubelets("v1.35.4"), "ghcr.io/siderolabs/kubelet:v1.35.4", "registry.k8s.io/kube-apiserver:v1.35.4"},
		{"a blank machine joins while one is older", nil, kubelets("v1.34.2"), "ghcr.io/siderolabs/kubelet:v1.34.2", "registry.k8s.io/kube-apiserver:v1.35.4"},
		{"a newer one runs", newer, nil, "ghcr.io/siderolabs/kubelet:v1.36.0", "registry.k8s.io/kube-apiserver:v1.36.0"},
		{"an upgrade by hand is half done: no part of it is done here", halfWay, nil, "ghcr.io/siderolabs/kubelet:v1.34.2", "registry.k8s.io/kube-apiserver:v1.36.0"},
		{"a newer one runs from another registry", mirrored, nil, "ghcr.io/siderolabs/kubelet:v1.36.0", "registry.example.org:5000/k8s/kube-apiserver:v1.36.0"},
		{"a patch cannot turn it back either", newer, fat, "ghcr.io/siderolabs/kubelet:v1.36.0", "registry.k8s.io/kube-apiserver:v1.36.0"},
		{"another flavour is no older version", render(t, nil), fat, "ghcr.io/siderolabs/kubelet:v1.35.4-fat", "registry.k8s.io/kube-apiserver:v1.35.4"},
	} {
		got := values(t, render(t, func(in *Input) {
			in.Running = parse(t, tc.running)
			if tc.change != nil {
				tc.change(in)
			}
		}))
		want := []any{tc.kubelet, tc.servers}
		if diff := cmp.Diff(want, []any{got["machine.kubelet.image"], got["cluster.apiServer.image"]}); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
		}
	}
}

func TestControllersWaitForAllAPIServers(t *testing.T) {
	const before, after = "v1.34.2", "v1.35.4"
	older := render(t, func(in *Input) { in.KubernetesVersion = before })
	for name, tc := range map[string]struct {
		running       []byte
		allowed, want string
	}{
		"Held":     {older, before, before},
		"Joining":  {nil, before, before},
		"Released": {older, after, after},
		// An earlier release has upgraded them together with the API server.
		"AlreadyUpgraded": {render(t, nil), before, after},
	} {
		running := parse(t, tc.running)
		images := parse(t, render(t, func(in *Input) { in.Running, in.KubeletVersion, in.Given = running, tc.allowed, after })).images
		if versionOf(images[1]) != after || versionOf(images[2]) != tc.want || versionOf(images[3]) != tc.want {
			t.Errorf("%s: images = %q; want the controller manager and the scheduler at %s", name, images, tc.want)
		}
	}
}

func TestKubernetesUpgradesOneMinorAtATime(t *testing.T) {
	running := render(t, func(in *Input) { in.KubernetesVersion = "v1.33.2" })
	_, err := Render(testInput(t, func(in *Input) { in.Running = parse(t, running) }))
	var fe *FieldError
	if !errors.As(err, &fe) || fe.Field != "versions.kubernetes" || !strings.Contains(fe.Problem, "Set a 1.34 version next") {
		t.Errorf("error = %v", err)
	}
}

// TestKubernetesWaitsForTalos: the machine would refuse it, with a text that does not say what to declare.
func TestKubernetesWaitsForTalos(t *testing.T) {
	running := parse(t, render(t, nil))
	_, err := Render(testInput(t, func(in *Input) {
		in.Running, in.ContractVersion, in.TalosVersion, in.KubernetesVersion = running, "v1.12.11", "v1.13.9", "v1.36.2"
	}))
	var fe *FieldError
	if !errors.As(err, &fe) || fe.Field != "versions.kubernetes" || !strings.Contains(fe.Problem, "Talos v1.12.11 is still running") {
		t.Errorf("error = %v", err)
	}
}

func TestKubernetesVersions(t *testing.T) {
	got := parse(t, []byte(`
machine: {kubelet: {image: "ghcr.io/siderolabs/kubelet:v1.35.4-slim"}}
cluster:
  apiServer: {image: "registry.example.org:5000/kube-apiserver"}
  controllerManager: {image: "registry.k8s.io/kube-controller-manager:v1.36.0@sha256:00"}
  scheduler: {image: "registry.k8s.io/kube-scheduler:v1.35.4"}
`)).KubernetesVersions()
	if diff := cmp.Diff([]string{"v1.35.4", "v1.36.0"}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestPatchedImagesFollowTheVersion(t *testing.T) {
	const mirror, official = "registry.example.org:5000/mirror/kubelet", "ghcr.io/siderolabs/kubelet"
	digest := "@sha256:" + strings.Repeat("a", 64)
	for name, tc := range map[string]struct{ patched, kubelets, want string }{
		"Mirror":       {mirror + ":v1.35.4", "v1.35.5", mirror + ":v1.35.5"},
		"Flavor":       {official + ":v1.35.4-fat", "v1.35.5", official + ":v1.35.5-fat"},
		"Held":         {mirror + ":v1.35.5", "v1.35.4", mirror + ":v1.35.4"},
		"OfficialPin":  {official + ":v1.35.4", "v1.35.5", official + ":v1.35.4"},
		"DigestPin":    {mirror + ":v1.35.4" + digest, "v1.35.5", mirror + ":v1.35.4" + digest},
		"CustomTag":    {mirror + ":v1.35.4-own", "v1.35.5", mirror + ":v1.35.4-own"},
		"NewerVersion": {mirror + ":v1.35.6", "v1.35.5", mirror + ":v1.35.6"},
	} {
		images := parse(t, render(t, func(in *Input) {
			in.KubernetesVersion, in.KubeletVersion = "v1.35.5", tc.kubelets
			in.Patches = patches("machine: {kubelet: {image: '" + tc.patched + "'}}")
		})).images
		if images[0] != tc.want {
			t.Errorf("%s: images = %q; want %q", name, images, tc.want)
		}
	}
}
