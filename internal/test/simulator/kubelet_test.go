package simulator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	corev1 "k8s.io/api/core/v1"
)

// under puts text under one key of a configuration, which is there once with that indentation.
func under(t *testing.T, data []byte, key, text string) []byte {
	t.Helper()
	before, after, ok := strings.Cut(string(data), "\n"+key+"\n")
	if !ok {
		t.Fatalf("the configuration has no %q", key)
	}
	return []byte(before + "\n" + key + "\n" + text + after)
}

func apply(t *testing.T, c *client.Client, data []byte) {
	t.Helper()
	request := &machine.ApplyConfigurationRequest{Data: data, Mode: modeNoReboot}
	if _, err := c.ApplyConfiguration(testContext(t), request); err != nil {
		t.Fatal(err)
	}
}

// unmet reports whether MachineStatus lists a condition with this text.
func unmet(name, text string) func(*Machine) bool {
	return func(m *Machine) bool {
		s := m.system()
		if s == nil {
			return false
		}
		for _, c := range s.unmetConditions() {
			if c.Name == name && strings.Contains(c.Reason, text) {
				return true
			}
		}
		return false
	}
}

func TestConfigurationThatBreaksTheKubelet(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	admin, base := c.client(t, m), m.InstalledConfig()
	for _, tc := range []struct {
		reason, text    string
		state, says     string
		onlyAfterReboot bool
	}{
		{
			"an unknown flag", "        extraArgs: {no-such-flag: \"true\"}\n", svcWaiting,
			`Error running Containerd(kubelet), going to restart forever: task "kubelet" failed: exit code 1`, false,
		},
		{"an argument that is Talos's", "        extraArgs: {kubeconfig: /tmp/x}\n", "", "", true},
		{"an unknown setting", "        extraConfig: {maxPodz: 7}\n", "", "", true},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			awaitStaticPods(t, m)
			broken := under(t, base, "    kubelet:", tc.text)
			apply(t, admin, broken)
			if tc.onlyAfterReboot {
				await(t, m, "the configuration on disk", func(m *Machine) bool { return string(m.InstalledConfig()) == string(broken) })
				if !m.Ready() {
					t.Error("the kubelet took notice")
				}
				m.PowerOff()
				m.PowerOn()
			}
			await(t, m, "a kubelet that does not run", unmet("services", "kubelet not running"))
			await(t, m, "what the service says: "+tc.says, func(m *Machine) bool {
				svc, _ := m.system().services.get(kubeletID)
				return svc.state == tc.state && svc.message == tc.says
			})
			await(t, m, "the API", (*Machine).APIUp)
			apply(t, admin, base)
			awaitReady(t, m)
		})
	}

	t.Run("an image that is not there", func(t *testing.T) {
		apply(t, admin, []byte(strings.Replace(string(base), "kubelet:v1.35.4", "kubelet:v1.35.99", 1)))
		await(t, m, "a service that failed", func(m *Machine) bool {
			svc, _ := m.system().services.get(kubeletID)
			return svc.state == svcFailed && strings.HasSuffix(svc.message, "kubelet:v1.35.99\": not found")
		})
		apply(t, admin, base)
		awaitReady(t, m)
	})
}

// TestKubeletSpecFollowsTheConfiguration reads the resource as talosctl does.
func TestKubeletSpecFollowsTheConfiguration(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	admin, base := c.client(t, m), m.InstalledConfig()
	id := k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID).Metadata()
	awaitSpec := func(what string, is func(k8s.KubeletSpecSpec) bool) k8s.KubeletSpecSpec {
		t.Helper()
		r, err := admin.COSI.WatchFor(testContext(t), id, state.WithCondition(func(r resource.Resource) (bool, error) {
			spec, ok := r.(*k8s.KubeletSpec)
			return ok && is(*spec.TypedSpec()), nil
		}))
		if err != nil {
			t.Fatalf("the kubelet never had %s: %v", what, err)
		}
		return *r.(*k8s.KubeletSpec).TypedSpec()
	}
	verbose := func(s k8s.KubeletSpecSpec) bool { return slices.Contains(s.Args, "--v=4") }
	before := awaitSpec("its own arguments", func(s k8s.KubeletSpecSpec) bool { return !verbose(s) })
	if before.ExpectedNodename != m.Hostname() || !strings.HasSuffix(before.Image, "/kubelet:v1.35.4") || before.Config["maxPods"] != nil {
		t.Errorf("at first it is %+v", before)
	}

	changed := under(t, base, "    kubelet:", "        extraArgs: {v: \"4\"}\n        extraConfig: {maxPods: 42}\n")
	apply(t, admin, []byte(strings.Replace(string(changed), "kubelet:v1.35.4", "kubelet:v1.35.3", 1)))
	now := awaitSpec("another argument", verbose)
	if !strings.HasSuffix(now.Image, "/kubelet:v1.35.3") || fmt.Sprint(now.Config["maxPods"]) != "42" {
		t.Errorf("after the change it is %+v", now)
	}

	apply(t, admin, base)
	again := awaitSpec("its own arguments again", func(s k8s.KubeletSpecSpec) bool { return !verbose(s) })
	if diff := cmp.Diff(before, again); diff != "" {
		t.Errorf("the change left something behind: -before, +after:\n%s", diff)
	}
}

func TestConfigurationThatBreaksTheControlPlane(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	admin, base := c.client(t, m), m.InstalledConfig()
	pod := func(id string) *corev1.Pod {
		t.Helper()
		r, err := safe.StateGetByID[*k8s.StaticPod](testContext(t), admin.COSI, id)
		if err != nil {
			t.Fatal(err)
		}
		out := &corev1.Pod{}
		if err := restructured(r.TypedSpec().Pod, out); err != nil {
			t.Fatal(err)
		}
		return out
	}
	answers := func(m *Machine) bool {
		server, runs := m.system().apiServer()
		return runs && len(server.Addresses) > 0
	}
	await(t, m, "an API server that answers", answers)
	before := pod(k8s.APIServerID)

	for _, tc := range []struct{ reason, id, key string }{
		{"an API server's", k8s.APIServerID, "    apiServer:"},
		{"a scheduler's", k8s.SchedulerID, "    scheduler:"},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			apply(t, admin, under(t, base, tc.key, "        extraArgs: {no-such-flag: \"true\"}\n"))
			await(t, m, "a pod that crashes", unmet("staticPods", "kube-system/"+tc.id+"-"+m.Hostname()+" not ready"))
			if command := pod(tc.id).Spec.Containers[0].Command; !strings.Contains(strings.Join(command, " "), "--no-such-flag=true") {
				t.Errorf("the command is %q", command)
			}
			apply(t, admin, base)
			awaitReady(t, m)
		})
	}

	image := strings.Replace(string(base), "kube-controller-manager:v1.35.4", "kube-controller-manager:v1.35.99", 1)
	apply(t, admin, []byte(image))
	await(t, m, "a pod without its image", unmet("staticPods", "kube-controller-manager-"+m.Hostname()+" pending"))
	apply(t, admin, base)
	awaitReady(t, m)

	await(t, m, "an API server that answers again", answers)
	after := pod(k8s.APIServerID)
	for _, key := range []string{constants.AnnotationStaticPodConfigVersion, constants.AnnotationStaticPodConfigFileVersion} {
		if before.Annotations[key] == after.Annotations[key] {
			t.Errorf("%s is still %q", key, after.Annotations[key])
		}
	}
}

func TestImageExists(t *testing.T) {
	for image, want := range map[string]bool{
		"ghcr.io/siderolabs/kubelet:v1.35.4":            true,
		"ghcr.io/siderolabs/kubelet:v1.35.4-fat":        true,
		"localhost:5000/kubelet:v1.36.0-rc.1@sha256:00": true,
		"ghcr.io/siderolabs/kubelet:v1.35.99":           false,
		"ghcr.io/siderolabs/kubelet:v1.35":              false,
		"ghcr.io/siderolabs/kubelet:v1.35.4-typo":       false,
		"ghcr.io/siderolabs/kublet:v1.35.4":             false,
		"localhost:5000/kubelet":                        false,
	} {
		if got := imageExists(kubeletID, image); got != want {
			t.Errorf("%s exists: %t, want %t", image, got, want)
		}
	}
}
