package talosoperation

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

func rotatesCA(of v1alpha1.Authority) v1alpha1.TalosOperationSpec {
	return v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRotateCA, Authority: of}
}

// withPKI gives the cluster one, made as for an old Talos, which takes no time. It returns the authorities of both APIs.
func withPKI(t *testing.T, w *world) (talosCA, kubernetesCA []byte) {
	t.Helper()
	b, err := pki.Sample()
	w.must(err)
	data, err := b.Marshal()
	w.must(err)
	w.create(&corev1.Secret{
		Namespace: namespace, Name: connect.PKISecretName(clusterName),
		Data: map[string][]byte{connect.PKISecretKey: data},
	})
	w.Writes = nil
	return b.OSCA(), b.K8sCA()
}

func (w *world) declared() []v1alpha1.TalosMachine {
	l := &v1alpha1.TalosMachineList{}
	w.must(w.mgmt.List(context.Background(), l))
	return l.Items
}

// takeOn has one machine take on the phase that is written down, as its own controller has it do.
func (w *world) takeOn() {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{}
	w.must(w.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	w.restartPods()
	for _, m := range w.declared() {
		if is := &m.Status.AtProvider.Config; is.Rotation != c.GetAnnotations()[v1alpha1.AnnotationRotation] {
			is.Rotation = c.GetAnnotations()[v1alpha1.AnnotationRotation]
			data := w.render(clients{w: w}.Bundle(), m.GetName())
			w.Machine(m.GetName()).Active, w.Machine(m.GetName()).Persistent = data, data
			w.elsewhere(func() { w.must(w.mgmt.Status().Update(context.Background(), &m)) })
			return
		}
	}
}

// publishCA publishes the issuing CA to pods, as the controller manager does.
func (w *world) publishCA() {
	root := &corev1.ConfigMap{
		Namespace: metav1.NamespaceSystem, Name: "kube-root-ca.crt",
		Data: map[string]string{"ca.crt": string(clients{w: w}.Bundle().Secrets().Certs.K8s.Crt)},
	}
	if w.Kube.Tracker().Add(root) != nil {
		w.must(w.Kube.Tracker().Update(corev1.SchemeGroupVersion.WithResource("configmaps"), root, root.Namespace))
	}
}

// restartPods does what the controller manager and the user do for a rotation of the Kubernetes CA.
func (w *world) restartPods() {
	w.publishCA()
	if r, _ := w.operation().OperationRecord(); r.Rotation == v1alpha1.RotationRestarted && w.operation().Spec.Confirm == "" {
		w.elsewhere(func() { w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Confirm = string(op.GetUID()) }) })
	}
}

// render returns a machine configuration with the CAs of a bundle.
func (w *world) render(b *pki.Bundle, name string) []byte {
	w.t.Helper()
	const version = "v1.13.9"
	data, err := machineconfig.Render(machineconfig.Input{
		Bundle: b.WithHistory(version), ClusterName: clusterName, Endpoint: "https://192.0.2.10:6443", KubernetesVersion: "v1.35.4",
		TalosVersion: version, Role: machineconfig.RoleWorker, Hostname: name, InstallDisk: "/dev/sda",
		InstallImage: installer.Spec{Version: version}.Default(),
	})
	w.must(err)
	return data
}

// rotated passes until the rotation is over, and returns the phases that it had.
func (w *world) rotated() []pki.RotationPhase {
	w.t.Helper()
	var phases []pki.RotationPhase
	w.until("it is over", func(op *v1alpha1.TalosOperation) bool {
		if r := (clients{w: w}).Bundle().Rotation(); r != nil && !slices.Contains(phases, r.Phase) {
			phases = append(phases, r.Phase)
		}
		w.takeOn()
		return op.Status.Phase == v1alpha1.OperationSucceeded
	})
	return phases
}

// TestRotationWaits: who does not answer is not left behind, and nobody rotates what Talos does not.
func TestRotationWaits(t *testing.T) {
	w := newWorld(t, 3, rotatesCA("Talos"))
	withPKI(t, w)
	w.Machine("w-1").Unreachable = true
	for range 5 {
		w.pass()
	}
	if r, plan := (clients{w: w}).Bundle().Rotation(), w.operation().Status.Plan; r != nil || plan.Reason != reasons.MachineUnreachable {
		t.Errorf("it has begun: %v; it plans %+v", r, plan)
	}
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true })
	w.until("it is called off", w.is(v1alpha1.OperationCancelled))

	w = newWorld(t, 3, rotatesCA("Etcd"))
	withPKI(t, w)
	w.pass()
	if plan := w.operation().Status.Plan; plan.Verdict != v1alpha1.PlanBlocked || plan.Reason != reasons.NotOffered {
		t.Errorf("it plans %+v", plan)
	}
}

func TestRotationCanBeCanceledUntilTheSwap(t *testing.T) {
	for phase, want := range map[pki.RotationPhase]v1alpha1.OperationPhase{
		pki.RotationAccept: v1alpha1.OperationCancelled, pki.RotationSwap: v1alpha1.OperationSucceeded,
	} {
		w := newWorld(t, 3, rotatesCA("Talos"))
		before, _ := withPKI(t, w)
		w.reachPhase(phase)
		w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Cancel = true })
		w.until("it has ended", func(op *v1alpha1.TalosOperation) bool { w.takeOn(); return op.Status.Phase == want })
		b, label := (clients{w: w}).Bundle(), w.cluster().GetAnnotations()[v1alpha1.AnnotationRotation]
		if bytes.Equal(b.OSCA(), before) != (want == v1alpha1.OperationCancelled) || b.Rotation() != nil || label != "" {
			t.Errorf("a cancellation in phase %s left the wrong CA, or the rotation %v with the label %q", phase, b.Rotation(), label)
		}
	}
}

func TestKubernetesRotationRestartsPodsBeforeTheDrop(t *testing.T) {
	w := newWorld(t, 3, rotatesCA("Kubernetes"))
	withPKI(t, w)
	w.change(func(op *v1alpha1.TalosOperation) { op.Spec.Confirm = "" })
	w.must(w.Kube.Tracker().Add(&appsv1.DaemonSet{Namespace: metav1.NamespaceSystem, Name: "cilium"}))
	w.reachPhase(pki.RotationSwap)
	w.must(w.Kube.Tracker().Delete(corev1.SchemeGroupVersion.WithResource("configmaps"), metav1.NamespaceSystem, "kube-root-ca.crt"))
	want := func(isRestarted bool, message string) {
		t.Helper()
		for range 5 {
			w.pass()
		}
		d, err := w.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(t.Context(), "cilium", metav1.GetOptions{})
		w.must(err)
		status, phase := fmt.Sprintf("%+v", w.operation().Status), clients{w: w}.Bundle().Rotation().Phase
		if (len(d.Spec.Template.Annotations) > 0) != isRestarted || phase != pki.RotationSwap || !strings.Contains(status, message) {
			t.Fatalf("got phase %s, the annotations %v and %s, want %q", phase, d.Spec.Template.Annotations, status, message)
		}
	}
	want(false, "until the ConfigMap kube-root-ca.crt has the new CA")
	w.publishCA()
	want(true, "set spec.confirm")
	w.rotated()
}

// reachPhase runs a rotation until the PKI is in a phase, and then gives that phase to every machine.
func (w *world) reachPhase(phase pki.RotationPhase) {
	w.t.Helper()
	w.until("phase "+string(phase)+" has started", func(*v1alpha1.TalosOperation) bool {
		if strings.HasSuffix(w.cluster().GetAnnotations()[v1alpha1.AnnotationRotation], "/"+string(phase)) {
			return true
		}
		w.takeOn()
		return false
	})
	for range w.Machines {
		w.takeOn()
	}
}

// TestRotationWaitsForEveryDisk checks that no phase ends, and the old CA stays in the PKI, while one disk is not proven to have the phase.
// The status of every TalosMachine reports the phase as applied.
func TestRotationWaitsForEveryDisk(t *testing.T) {
	bootFrom := func(m *fakecluster.Machine, config []byte) {
		m.Persistent = config
		m.PowerCycle()
	}
	cases := map[string]struct {
		change func(w *world, m *fakecluster.Machine, original []byte)
		want   string
	}{
		"UnconfirmedTry": {want: "on its disk is unknown", change: func(w *world, m *fakecluster.Machine, original []byte) {
			tried := m.Active
			bootFrom(m, original)
			w.must(w.API(m.Address, false).TryConfig(w.t.Context(), tried, time.Minute))
		}},
		"OriginalOnDisk": {want: "its disk has a configuration without", change: func(w *world, m *fakecluster.Machine, original []byte) {
			err := w.API(m.Address, false).ApplyConfig(w.t.Context(), original, talos.Staged)
			w.must(err)
		}},
		"BootedWithOriginal": {want: "it runs a configuration without", change: func(_ *world, m *fakecluster.Machine, original []byte) {
			bootFrom(m, original)
		}},
		"OtherMachine": {want: "has UUID other", change: func(_ *world, m *fakecluster.Machine, _ []byte) { m.UUID = "other" }},
	}
	phases := []pki.RotationPhase{pki.RotationAccept, pki.RotationSwap, pki.RotationDrop}
	for name, tc := range cases {
		for _, phase := range phases {
			t.Run(name+"/"+string(phase), func(t *testing.T) {
				w := newWorld(t, 1, rotatesCA("Talos"))
				oldCA, _ := withPKI(t, w)
				original := w.render(clients{w: w}.Bundle(), "w-1")
				w.reachPhase(phase)
				m := w.Machine("w-1")
				applied, uuid := m.Active, m.UUID
				tc.change(w, m, original)
				for range 5 {
					w.pass()
				}
				b, message := clients{w: w}.Bundle(), w.operation().Status.Message
				if b.Rotation().Label() != "Talos/"+string(phase) || !bytes.Contains(b.OSCA(), oldCA) || !strings.Contains(message, tc.want) {
					t.Fatalf("the PKI is in %q and the message is %q, want phase %s and %q", b.Rotation().Label(), message, phase, tc.want)
				}
				m.UUID = uuid
				bootFrom(m, applied) // An unmodified boot proves the disk, although Talos reports no persistent configuration.
				w.rotated()
			})
		}
	}
}

// inheritsDrop is a rotation that a migration has returned from phase Drop to Swap, after a power cut has restored the original
// configuration on every machine. The rotation must go through all phases again.
func inheritsDrop(t *testing.T) ordeal {
	t.Helper()
	w := newWorld(t, 1, rotatesCA("Talos"))
	withPKI(t, w)
	original := w.render(clients{w: w}.Bundle(), "w-1")
	w.reachPhase(pki.RotationSwap)
	pki := &corev1.Secret{}
	w.must(w.mgmt.Get(t.Context(), types.NamespacedName{Namespace: namespace, Name: connect.PKISecretName(clusterName)}, pki))
	pki.Data[connect.PKIRotationKey] = bytes.Replace(pki.Data[connect.PKIRotationKey], []byte("verified: true"), []byte("verified: false"), 1)
	w.must(w.mgmt.Update(t.Context(), pki))
	for _, m := range w.Machines {
		m.Persistent = original
		m.PowerCycle()
	}
	newCA := clients{w: w}.Bundle().Rotation().CA.Crt
	w.Writes = nil

	var phases []string
	follow := func() {
		r := clients{w: w}.Bundle().Rotation()
		phases = slices.Compact(append(phases, r.Label()))
		if r != nil && !r.IsUnverified() {
			w.takeOn()
		}
	}
	return ordeal{world: w, besides: follow, holds: func() {
		if diff := cmp.Diff([]string{"Talos/Swap", "Talos/Accept", "Talos/Swap", "Talos/Drop", ""}, phases); diff != "" {
			t.Errorf("phases: -want, +got:\n%s", diff)
		}
		if !bytes.Equal(clients{w: w}.Bundle().OSCA(), newCA) {
			t.Error("the rotation did not end with the CA that it started with")
		}
	}}
}

// TestInheritedRotationSurvivesCrashes ends the process after each write of an inherited rotation.
func TestInheritedRotationSurvivesCrashes(t *testing.T) {
	survives(t, inheritsDrop)
}
