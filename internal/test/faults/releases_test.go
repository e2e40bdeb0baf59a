//go:build slow

package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestKubernetesMinor upgrades three control planes, each with the real API server and scheduler of its image. The scheduler of 1.34 does
// not become ready with an API server of 1.33, which lacks resource.k8s.io/v1.
func TestKubernetesMinor(t *testing.T) {
	const from, to = "v1.33.4", talosimage.NextKubernetes
	releases, err := talosimage.KubernetesReleases(t.Context(), os.Stderr, from, to)
	must(t, err)
	w := newWorld(t, func(o *simulator.Options) {
		o.Scale, o.SharedAPIServer = 10, false // A try must outlast the start of an API server.
		o.Binaries.Releases, o.Binaries.ControllerManager = releases, filepath.Join(releases[from], "kube-controller-manager")
	})
	w.kubernetesVersion = from
	w.declareCluster(declared)
	names := []string{"cp-1", "cp-2", "cp-3"}
	for _, name := range names {
		w.declare(name, v1alpha1.RoleControlPlane)
	}
	w.declare("w-1", v1alpha1.RoleWorker)
	w.ready(append(names, "w-1")...)
	w.rolledOut()
	w.watchEtcd()
	w.schedulesWith(from)

	kube := w.kubernetes()
	w.declareKubernetes(to)
	must(t, lab.Poll(t.Context(), "the upgrade is complete", 15*time.Minute, 500*time.Millisecond, func(ctx context.Context) error {
		c, err := w.cluster(ctx)
		must(t, err)
		if probe.RolledOut(c, corev1.ConditionFalse, reasons.Reverted) == nil {
			t.Fatal(c.GetCondition(v1alpha1.TypeRolledOut).Message)
		}
		must(t, probe.VersionSkew(ctx, kube, to))
		if running := c.Status.AtProvider.Versions.Kubernetes; len(running) != 1 || running[0] != to {
			return fmt.Errorf("the cluster runs %q", running)
		}
		return probe.RolledOut(c, corev1.ConditionTrue, reasons.AllUpdated)
	}))
	w.schedulesWith(to)
	w.checkInvariants()
}

// schedulesWith checks the version that an API server reports, and waits until a scheduler has placed a new pod.
func (w *world) schedulesWith(version string) {
	w.t.Helper()
	kube := w.kubernetes()
	server, err := kube.Discovery().ServerVersion()
	must(w.t, err)
	if server.GitVersion != version {
		w.t.Fatalf("the API server runs %s, want %s", server.GitVersion, version)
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
