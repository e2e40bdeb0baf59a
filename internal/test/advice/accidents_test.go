package advice

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// responseOf returns the refusal of a webhook that the API server selects by its own rules, or an empty string.
func responseOf(path, name string) func(*world) string {
	return func(w *world) string {
		if err := w.review(path, &admissionv1.AdmissionRequest{UID: "request", Name: name}); err != nil {
			return err.Error()
		}
		return ""
	}
}

var accidentStories = []story{
	{
		name: "NamespaceWithCluster", begin: func(w *world) { w.grown(1, "cp-1", "w-1") }, told: responseOf("/namespace-deletion", namespace),
		ends: func(w *world) bool { return responseOf("/namespace-deletion", namespace)(w) == "" },
		ways: []follow{{words: "Delete the cluster first", do: func(w *world, _ string) { w.takeDown() }}},
	},
	{
		name: "HoldUnderFlux", begin: worker(func(w *world) { w.blockDrain("w-1") }), told: responseOf("/edit-that-flux-reverts", "w-1"),
		ends: removalIs("w-1", "Held"),
		ways: []follow{{words: "Add --field-manager=ichorctl to the command", do: func(w *world, _ string) {
			w.annotate("w-1", holding, "rebuilding")
			w.deletePod("bare")
		}}},
	},
	{
		name: "NoDiskMatches", told: configOf(cluster + "-w-2"), ends: ready(cluster + "-w-2"),
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			m := w.listed("w-2")
			m.Install = &v1alpha1.MachineInstall{Disk: "/dev/nvme0n1"}
			w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, m)
			if w.wait(4); w.box("w-2").Active != nil {
				w.t.Error("the machine has received a configuration")
			}
		},
		ways: []follow{{words: "Correct install.disk or install.diskSelector", do: func(w *world, told string) {
			if !strings.Contains(told, "/dev/sda") {
				w.t.Errorf("the message does not name the disk of the machine: %s", told)
			}
			w.topology.Spec.Pools[0].Machines[1].Install = nil
		}}},
	},
}

// TestSharedPatchReachesControlPlanesFirst reconciles the worker first after an edit of a ConfigMap, which changes no generation.
func TestSharedPatchReachesControlPlanesFirst(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	patch := &corev1.ConfigMap{
		Namespace: namespace, Name: "shared", Data: map[string]string{"patch": "machine: {sysctls: {a.b: '1'}}"},
	}
	composing(1, func(s *topologyv1.TalosTopologySpec) {
		w.must(w.Create(t.Context(), patch))
		shared := []v1alpha1.ConfigPatch{{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "shared", Key: "patch"}}}
		s.ControlPlanes.ConfigPatches, s.Pools[0].ConfigPatches = shared, shared
	}, "cp-1")(w)
	w.await("both machines have the patch", func(w *world) bool {
		return strings.Contains(string(w.box("w-1").Active), "a.b") && applied(poolWorker)(w) && applied(cluster+"-cp-1")(w)
	})
	w.wait(4)
	patch.Data["patch"], w.Writes = "machine: {sysctls: {c.d: '1'}}", nil
	w.must(w.Update(t.Context(), patch))
	for range 3 {
		w.pass("talosmachine", w.machine(poolWorker))
	}
	if slices.ContainsFunc(w.Writes, func(write string) bool { return strings.HasPrefix(write, "w-1: ") }) {
		t.Errorf("the worker was changed before the control plane: %q", w.Writes)
	}
	w.await("the worker has the edit", func(w *world) bool { return strings.Contains(string(w.box("w-1").Active), "c.d") })
}

func TestWorkersWaitForARejectedControlPlane(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, func(s *topologyv1.TalosTopologySpec) {
		s.ControlPlanes.ConfigPatches = []v1alpha1.ConfigPatch{{SecretKeyRef: &xpv2.LocalSecretKeySelector{Key: "patch"}}}
		s.ControlPlanes.ConfigPatches[0].SecretKeyRef.Name = "missing"
		withPatch(v1alpha1.PatchScopeAll, "machine: {sysctls: {a.b: '1'}}")(s)
	}, "cp-1")(w)
	w.expectNoChange("w-1")
	w.topology.Spec.ControlPlanes.ConfigPatches = nil
	w.await("both machines have the patch", allRun("a.b", "cp-1", "w-1"))
}

// TestControlPlaneJoinsWhileWorkersDropTheOldCA adds a control plane while a worker still has a certificate of the old Kubernetes CA.
func TestControlPlaneJoinsWhileWorkersDropTheOldCA(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, unchanged, "cp-1")(w)
	w.rotatesKubernetesCA()
	w.await("the last phase has started", func(w *world) bool {
		return w.cluster().Annotations[v1alpha1.AnnotationRotation] == connect.KubernetesDrop
	})
	w.annotate(poolWorker, holding, "rebuilding")
	w.listControlPlane("cp-2")
	w.removals("cp-1")
	w.await("cp-2 has its configuration", func(w *world) bool { return w.box("cp-2").Active != nil })
	if !w.runs("cp-2", base64.StdEncoding.EncodeToString(w.bundle.Secrets().Certs.K8s.Crt)) {
		t.Fatal("the new API server rejects the kubelet of w-1")
	}
	w.await("cp-1 is removed", gone(cluster+"-cp-1"))
	w.editMachine(poolWorker, func(m *v1alpha1.TalosMachine) { delete(m.Annotations, holding) })
	w.await("the rotation is complete", succeeded("authority"))
}

// TestNewerEtcdJoinsAfterASnapshot replaces a control plane with one that has the next Talos minor version on its disk.
func TestNewerEtcdJoinsAfterASnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	composing(1, unchanged, "cp-1")(w)
	w.keepSnapshots(t.TempDir())
	w.wait(8)
	w.clock.Step(2 * time.Hour)
	before := len(w.storedSnapshots())
	w.topology.Spec.Versions.Talos = "v1.14.1"
	w.listControlPlane("cp-2")
	w.box("cp-2").Talos, w.box("cp-2").SystemDisk = "v1.14.1", "/dev/sda"
	w.removals("cp-1")
	w.await("cp-2 has its configuration", func(w *world) bool { return w.box("cp-2").Active != nil })
	if len(w.storedSnapshots()) == before {
		t.Error("etcd was upgraded without a current snapshot")
	}
}
