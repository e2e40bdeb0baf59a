package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
	"github.com/maesh/provider-ichor/internal/test/simulator/workload"
)

// apps is the namespace of what runs on the machines.
const apps = "default"

// worker is the way out of a worker, past everything that can be in it.
func worker(w *world) {
	k, node := w.kubernetes(), hostname("w-1")
	// The machine violates this policy, so the provider does not correct a wrong address automatically.
	strict := &v1alpha1.ClusterProviderConfig{Name: "strict"}
	strict.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	strict.Spec.MachinePolicy = &v1alpha1.MachinePolicy{RequiredPins: []v1alpha1.MachinePin{v1alpha1.PinMaintenanceFingerprint}}
	w.create(strict)
	defer func() { must(w.t, w.Delete(context.Background(), strict)) }() // It would also refuse the machines of later subtests.
	before := w.now()
	untouched := func(w *world) { w.nothingSent(before) }
	w.endure("w-1", []stage{
		{
			fault:  "the Kubernetes API is down before a drain",
			reason: reasons.NodeUnknown,
			words:  "Kubernetes API of the workload cluster",
			then:   untouched,
			begin: func(w *world) {
				w.runPod("bare", func(p *corev1.Pod) { p.OwnerReferences = nil })
				w.fault("cp-1", true, simulator.FaultKubernetesDown)
				w.remove("w-1")
			},
			end: off("cp-1", simulator.FaultKubernetesDown),
		},
		{
			fault: "a bare pod", reason: reasons.DrainBlocked, words: "bare", then: untouched,
			begin: func(*world) {},
			end:   func(w *world) { w.endPod("bare") },
		},
		{
			fault: "a pod with an emptyDir", reason: reasons.DrainBlocked, words: "scratch", then: untouched,
			begin: func(w *world) {
				w.runPod("scratch", func(p *corev1.Pod) {
					p.Spec.Volumes = []corev1.Volume{{Name: "scratch", EmptyDir: &corev1.EmptyDirVolumeSource{}}}
				})
			},
			end: func(w *world) { w.endPod("scratch") },
		},
		{
			fault: "a PodDisruptionBudget that never allows", reason: reasons.DrainBlocked, words: "PodDisruptionBudget \"web\"", then: untouched,
			begin: func(w *world) {
				// The pod web blocks the drain only while it is Ready and its budget exists. The pod of the next stage covers both gaps.
				w.runStuckPod("stuck")
				w.runPod("web", func(p *corev1.Pod) { p.Labels = map[string]string{"app": "web"} })
				_, err := k.PolicyV1().PodDisruptionBudgets(apps).Create(context.Background(), &policyv1.PodDisruptionBudget{
					Name: "web",
					Spec: policyv1.PodDisruptionBudgetSpec{
						MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}},
					},
				}, metav1.CreateOptions{})
				must(w.t, err)
			},
			end: func(w *world) {
				must(w.t, k.PolicyV1().PodDisruptionBudgets(apps).Delete(context.Background(), "web", metav1.DeleteOptions{}))
			},
		},
		{
			fault: "a pod that does not end", reason: reasons.Drain, words: "longer than 1s", then: untouched,
			begin: func(w *world) {
				w.change("w-1", func(m *v1alpha1.TalosMachine) {
					m.Spec.ForProvider.Drain.Timeout = &metav1.Duration{Duration: time.Second}
				})
			},
			end: func(w *world) { w.letGo("stuck") },
		},
		{
			fault: "a volume that is never detached", reason: reasons.WaitingForVolumes, words: "data-1", then: untouched,
			begin: func(w *world) {
				_, err := k.StorageV1().VolumeAttachments().Create(context.Background(), &storagev1.VolumeAttachment{
					Name: "csi-1",
					Spec: storagev1.VolumeAttachmentSpec{
						Attacher: "csi.example.org", NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("data-1")},
					},
				}, metav1.CreateOptions{})
				must(w.t, err)
			},
			end: func(w *world) {
				must(w.t, k.StorageV1().VolumeAttachments().Delete(context.Background(), "csi-1", metav1.DeleteOptions{}))
			},
		},
		{
			fault: simulator.FaultAPIBlackhole, reason: reasons.MachineUnreachable, words: "no response", then: untouched,
			begin: func(w *world) {
				w.fault("w-1", true, simulator.FaultAPIBlackhole)
				// A survey could otherwise read the machine before this fault begins, and the volumes after the previous fault ends.
				w.await("the removal reports the unreachable machine", func() bool {
					m, err := w.machine(w.t.Context(), "w-1")
					return err == nil && m != nil && m.GetCondition(v1alpha1.TypeRemoval).Reason == reasons.MachineUnreachable
				})
			},
			end: off("w-1", simulator.FaultAPIBlackhole),
		},
		{
			fault: simulator.FaultAPIDown, reason: reasons.MachineUnreachable, words: "connection refused", then: untouched,
			begin: on("w-1", simulator.FaultAPIDown), end: off("w-1", simulator.FaultAPIDown),
		},
		{
			fault: "an address that the machine has no more", reason: reasons.MachineUnreachable, words: "If it has moved", then: untouched,
			begin: func(w *world) { w.moveTo("w-1", w.nobody) }, end: func(w *world) { w.moveTo("w-1", w.box("w-1").Address().String()) },
		},
		{
			fault: simulator.FaultOtherCluster, reason: reasons.MachineUnreachable, words: "PKI of another cluster", then: untouched,
			begin: on("w-1", simulator.FaultOtherCluster), end: off("w-1", simulator.FaultOtherCluster),
		},
		{
			fault:  "the Kubernetes API is down after a drain",
			reason: reasons.NodeUnknown,
			words:  "Kubernetes API of the workload cluster",
			then:   untouched,
			begin:  on("cp-1", simulator.FaultKubernetesDown),
			end:    off("cp-1", simulator.FaultKubernetesDown),
		},
		{
			fault: simulator.FaultDuplicateUUID, reason: "IdentityMismatch", words: "address of w-1 has SMBIOS UUID", then: untouched,
			begin: on("w-1", simulator.FaultDuplicateUUID), end: off("w-1", simulator.FaultDuplicateUUID),
		},
		{
			fault: "the address of another machine", reason: "DuplicateMachine", words: "address as cp-2", then: untouched,
			begin: func(w *world) { w.moveTo("w-1", w.box("cp-2").Address().String()) },
			end:   func(w *world) { w.moveTo("w-1", w.box("w-1").Address().String()) },
		},
		{
			fault: "a Node of an earlier name", reason: reasons.NodeUnknown, words: "which Node is stale", then: untouched,
			begin: func(w *world) { w.leftoverNode("w-1", "earlier") },
			end: func(*world) {
				must(w.t, k.CoreV1().Nodes().Delete(context.Background(), "earlier", metav1.DeleteOptions{}))
			},
		},
		{
			fault: simulator.FaultResetLocked, reason: reasons.Reset, words: "did not start",
			begin: func(w *world) {
				must(w.t, k.CoreV1().Nodes().Delete(context.Background(), node, metav1.DeleteOptions{})) // somebody was faster
				w.fault("w-1", true, simulator.FaultResetLocked)
			},
			then: func(w *world) { w.awaitSent(before, "w-1", "Reset", 2) },
			end:  off("w-1", simulator.FaultResetLocked),
		},
		{
			fault: simulator.FaultResetHangs, reason: reasons.WaitingForReset, words: "stage \"resetting\"",
			begin: func(w *world) {
				w.fault("w-1", true, simulator.FaultResetHangs)
				w.awaitSent(w.now(), "w-1", "Reset", 1) // one that is past the phase that hangs would wipe once it may
			},
			end: func(w *world) {
				w.fault("w-1", false, simulator.FaultResetHangs)
				w.powerCycle("w-1") // a reboot ends a reset, and the machine is as it was
			},
		},
		{
			fault: "a reboot that cancels a reset", reason: reasons.Reset, words: "again: it still has its configuration",
			begin: on("w-1", simulator.FaultResetLocked), end: off("w-1", simulator.FaultResetLocked), // or the next one would do
		},
		{
			fault: simulator.FaultBootHangs, long: true, reason: reasons.WaitingForReset, words: "responds in maintenance mode",
			begin: on("w-1", simulator.FaultBootHangs, simulator.FaultKubeletSlowStop),
			then:  func(w *world) { w.await("w-1 is dark", func() bool { return w.box("w-1").Stage() == "" }) },
			end: func(w *world) {
				w.fault("w-1", false, simulator.FaultBootHangs, simulator.FaultKubeletSlowStop)
				w.powerCycle("w-1")
			},
		},
		{
			fault:  "the Kubernetes API is down after a reset",
			long:   true,
			reason: reasons.NodeUnknown,
			words:  "Kubernetes API of the workload cluster",
			begin:  on("cp-1", simulator.FaultKubernetesDown),
			end:    off("cp-1", simulator.FaultKubernetesDown),
		},
	})
	w.removed("w-1")
}

// failedResets gives each fault its own worker, because the provider resets a machine only twice.
func failedResets(w *world) {
	for _, fault := range []string{simulator.FaultResetFatal, simulator.FaultWipeFails, simulator.FaultPlatformConfig} {
		name := "w-" + fault
		w.declare(name, v1alpha1.RoleWorker)
		w.ready(name)
		before := w.now()
		w.fault(name, true, fault)
		w.remove(name)
		w.removalTells(fault, name, reasons.KeptOut, "after 2 resets")
		w.awaitSent(before, name, "Reset", 2)
		w.box(name).PowerOff()
		w.change(name, func(m *v1alpha1.TalosMachine) {
			metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationAcceptUnwipedDisk, w.box(name).UUID())
		})
		w.await(name+" is gone", func() bool {
			m, err := w.machine(w.t.Context(), name)
			return m == nil && err == nil
		})
	}
}

// moveTo gives the object of a machine another address.
func (w *world) moveTo(name, address string) {
	w.t.Helper()
	w.change(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = address })
}

// runPod has a pod run on the worker. It belongs to something, or a drain would not touch it.
func (w *world) runPod(name string, change func(*corev1.Pod)) {
	w.t.Helper()
	ctx, k := context.Background(), w.kubernetes()
	owner, err := k.CoreV1().ConfigMaps(apps).Get(ctx, "owner", metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		owner, err = k.CoreV1().ConfigMaps(
			apps,
		).Create(
			ctx,
			&corev1.ConfigMap{Name: "owner"},
			metav1.CreateOptions{},
		)
	}
	must(w.t, err)
	pod := &corev1.Pod{
		Name: name, OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "v1", Kind: "ConfigMap", Name: owner.Name, UID: owner.UID, Controller: new(true),
		}},
		Spec: corev1.PodSpec{
			NodeName: hostname("w-1"), Containers: []corev1.Container{{Name: "main", Image: "registry.example.org/main"}},
			Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute}},
		},
	}
	change(pod)
	_, err = k.CoreV1().Pods(apps).Create(ctx, pod, metav1.CreateOptions{})
	must(w.t, err)
	w.eventually("pod "+name+" runs", func(ctx context.Context) error {
		p, err := k.CoreV1().Pods(apps).Get(ctx, name, metav1.GetOptions{})
		if err == nil && p.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("it is %s", p.Status.Phase)
		}
		return err
	})
}

// runStuckPod runs a pod on the worker that a drain evicts, and that never terminates.
func (w *world) runStuckPod(name string) {
	w.t.Helper()
	w.runPod(name, func(p *corev1.Pod) { p.Annotations = map[string]string{workload.StopAnnotation: workload.StopNever} })
	// A pod that sets spec.nodeName after the cordon is not evicted. Without managed fields, it looks like a scheduled pod.
	_, err := w.kubernetes().CoreV1().Pods(apps).Patch(context.Background(), name, types.MergePatchType,
		[]byte(`{"metadata":{"managedFields":[{}]}}`), metav1.PatchOptions{})
	must(w.t, err)
}

// endPod deletes a pod and waits until it is gone: what is told next must not tell of it.
func (w *world) endPod(name string) {
	w.t.Helper()
	pods := w.kubernetes().CoreV1().Pods(apps)
	must(w.t, pods.Delete(context.Background(), name, metav1.DeleteOptions{}))
	w.eventually("pod "+name+" is gone", func(ctx context.Context) error {
		_, err := pods.Get(ctx, name, metav1.GetOptions{})
		if kerrors.IsNotFound(err) {
			return nil
		}
		return cmp.Or(err, errors.New("it is still there"))
	})
}

// leftoverNode makes a Node as it is left behind by a machine that had another hostname before.
func (w *world) leftoverNode(machine, name string) {
	w.t.Helper()
	ctx, nodes := context.Background(), w.kubernetes().CoreV1().Nodes()
	_, err := nodes.Create(ctx, &corev1.Node{Name: name}, metav1.CreateOptions{})
	must(w.t, err)
	status := []byte(`{"status":{"nodeInfo":{"systemUUID":"` + w.box(machine).UUID() + `"}}}`)
	_, err = nodes.Patch(ctx, name, types.MergePatchType, status, metav1.PatchOptions{}, "status") // Kubernetes writes to it as well.
	must(w.t, err)
}

// letGo ends what keeps a pod from ending.
func (w *world) letGo(name string) {
	w.t.Helper()
	patch := []byte(`{"metadata":{"annotations":{"` + workload.StopAnnotation + `":null}}}`)
	_, err := w.kubernetes().CoreV1().Pods(apps).Patch(context.Background(), name, types.MergePatchType, patch, metav1.PatchOptions{})
	must(w.t, err)
}
