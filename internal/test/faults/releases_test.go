//go:build slow

package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestKubernetesMinor upgrades three control planes, each with the real API server and scheduler of its image. The scheduler of 1.34 does
// not become ready with an API server of 1.33, which lacks resource.k8s.io/v1.
func TestKubernetesMinor(t *testing.T) {
	const from, to = "v1.33.4", talosimage.NextKubernetes
	releases, err := talosimage.KubernetesReleases(t.Context(), os.Stderr, from, to)
	must(t, err)
	w := newWorld(t, withReleases(releases), func(o *simulator.Options) {
		o.Binaries.ControllerManager = filepath.Join(releases[from], "kube-controller-manager")
	})
	w.startWithKubernetes(from)
	w.upgradeThrough(to)
}

// TestKubernetesPath takes two minor steps with one edit. The programs of 1.36 emulate 1.35, and the other versions are real releases.
func TestKubernetesPath(t *testing.T) {
	const from, through, to = "v1.35.4", "v1.36.3", "v1.37.4"
	w := newWorld(t, withReleases(map[string]string{
		through: buildRelease(t, tools.KubeAPIServer, tools.KubeScheduler),
		to:      buildRelease(t, tools.Kubernetes137("kube-apiserver"), tools.Kubernetes137("kube-scheduler")),
	}))
	w.talosVersion = "v1.14.1"
	w.startWithKubernetes(from)
	must(t, w.Patch(t.Context(), &v1alpha1.ClusterProviderConfig{Name: "default"},
		client.RawPatch(types.MergePatchType, []byte(`{"spec":{"intermediateVersions":{"kubernetes":["`+through+`"]}}}`))))
	w.upgradeThrough(through, to)
}

func withReleases(releases map[string]string) func(*simulator.Options) {
	return func(o *simulator.Options) {
		o.Scale, o.SharedAPIServer = 10, false // A try must outlast the start of an API server.
		o.Binaries.Releases = releases
	}
}

// buildRelease returns a directory with the programs.
func buildRelease(t *testing.T, programs ...tools.Tool) string {
	t.Helper()
	paths, err := tools.Ensure(t.Context(), os.Stderr, programs...)
	must(t, err)
	dir := t.TempDir()
	for name, path := range paths {
		must(t, os.Symlink(path, filepath.Join(dir, name)))
	}
	return dir
}

func (w *world) startWithKubernetes(version string) {
	w.t.Helper()
	w.kubernetesVersion = version
	w.declareCluster(declared)
	names := []string{"cp-1", "cp-2", "cp-3"}
	for _, name := range names {
		w.declare(name, v1alpha1.RoleControlPlane)
	}
	w.declare("w-1", v1alpha1.RoleWorker)
	w.ready(append(names, "w-1")...)
	w.rolledOut()
	w.watchEtcd()
	w.schedulesWith(version)
}

// upgradeThrough sets the last of the Kubernetes versions. An API server must report each of them, within the version skew policy.
func (w *world) upgradeThrough(steps ...string) {
	w.t.Helper()
	kube, to, served := w.kubernetes(), steps[len(steps)-1], map[string]bool{}
	w.declareKubernetes(to)
	must(w.t, lab.Poll(w.t.Context(), "the upgrade is complete", 15*time.Minute, 500*time.Millisecond, func(ctx context.Context) error {
		c, err := w.cluster(ctx)
		must(w.t, err)
		if probe.RolledOut(c, corev1.ConditionFalse, reasons.Reverted) == nil {
			w.t.Fatal(c.GetCondition(v1alpha1.TypeRolledOut).Message)
		}
		must(w.t, probe.VersionSkew(ctx, kube))
		if server, err := kube.Discovery().ServerVersion(); err == nil {
			served[server.GitVersion+" "+server.EmulationMinor] = true
		}
		if running := c.Status.AtProvider.Versions.Kubernetes; len(running) != 1 || running[0] != to {
			return fmt.Errorf("the cluster runs %q: %s", running, c.GetCondition(v1alpha1.TypeRolledOut).Message)
		}
		return probe.RolledOut(c, corev1.ConditionTrue, reasons.AllUpdated)
	}))
	for _, step := range steps {
		if !served[step+" "+minorOf(step)] {
			w.t.Errorf("no API server has reported %s, only %v", step, served)
		}
	}
	w.schedulesWith(to)
	w.checkInvariants()
}

func minorOf(version string) string { return strings.Split(version, ".")[1] }

// schedulesWith checks the version that an API server reports, and waits until a scheduler has placed a new pod.
func (w *world) schedulesWith(version string) {
	w.t.Helper()
	kube := w.kubernetes()
	server, err := kube.Discovery().ServerVersion()
	must(w.t, err)
	if server.EmulationMinor != minorOf(version) {
		w.t.Fatalf("the API server serves 1.%s, want %s", server.EmulationMinor, version)
	}
	pods := kube.CoreV1().Pods(metav1.NamespaceDefault)
	pod, err := pods.Create(w.t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "probe-"},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "pause", Image: "pause"}}},
	}, metav1.CreateOptions{})
	must(w.t, err)
	w.await("a new pod has a Node", func() bool {
		placed, err := pods.Get(w.t.Context(), pod.Name, metav1.GetOptions{})
		return err == nil && placed.Spec.NodeName != ""
	})
	must(w.t, pods.Delete(w.t.Context(), pod.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
}
