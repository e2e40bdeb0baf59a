package advice

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// TakenOn is what a machine shows to clients of either authority of the Talos API, by the configuration that it runs.
func (a machineClients) TakenOn(_ context.Context, machine string) error {
	state, err := a.w.API(machine, false).Ask("TakenOn")
	if err != nil {
		return err
	}
	phase, err := a.Bundle().PhaseOf(state.Config.Active)
	if err != nil {
		return err
	}
	if r := a.Bundle().Rotation(); r.Of == pki.TalosCA && phase != r.Phase {
		return errors.New("certificate signed by unknown authority")
	}
	return nil
}

// rotates asks for another authority.
func (w *world) rotates(name string, of v1alpha1.Authority) {
	w.t.Helper()
	w.operate(name, v1alpha1.OperationRotateCA, func(s *v1alpha1.TalosOperationSpec) {
		s.Targets, s.Authority = v1alpha1.OperationTargets{}, of
	})
}

// rotating begins to replace the authority of the Talos API, and something else happens.
func rotating(but func(w *world)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		but(w)
		w.rotates("authority", "Talos")
	}
}

func frozen(policies xpv2.ManagementPolicies) func(w *world) {
	return func(w *world) {
		w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.SetManagementPolicies(policies) })
	}
}

// credentials are what the provider reaches machines with.
func (w *world) credentials(c v1alpha1.ProviderCredentials) {
	w.t.Helper()
	site := &v1alpha1.ClusterProviderConfig{}
	w.must(w.Get(w.t.Context(), client.ObjectKey{Name: "default"}, site))
	site.Spec.Credentials = c
	site.Generation++ // as a real API server does
	w.must(w.Update(w.t.Context(), site))
}

func resumeCluster(w *world, _ string) { w.isClusterStalled = false }

// half replaces the authority of the Talos API by half: whoever did that is gone, and the authority of the Kubernetes API is to be
// replaced.
func half(w *world) {
	rotating(func(*world) {})(w)
	w.await("it has begun", func(w *world) bool { return len(w.pki().Data["rotation.yaml"]) > 0 })
	edit(w, w.operation("authority"), func(op *v1alpha1.TalosOperation) { op.SetFinalizers(nil) })
	w.must(w.Delete(w.t.Context(), w.operation("authority")))
	w.rotates("authority", "Kubernetes")
}

// publishRootCA starts the controller manager, which publishes the issuing CA to pods.
func (w *world) publishRootCA() {
	w.controllers = append(w.controllers, func() {
		bundle, err := pki.ParseBundle(w.pki().Data[connect.PKISecretKey])
		w.must(err)
		bundle, err = bundle.WithRotation(w.pki().Data[connect.PKIRotationKey])
		w.must(err)
		root := &corev1.ConfigMap{
			Namespace: metav1.NamespaceSystem, Name: "kube-root-ca.crt",
			Data: map[string]string{"ca.crt": string(bundle.Secrets().Certs.K8s.Crt)},
		}
		if w.Kube.Tracker().Add(root) != nil {
			w.must(w.Kube.Tracker().Update(corev1.SchemeGroupVersion.WithResource("configmaps"), root, root.Namespace))
		}
	})
}

func confirmRestarts(w *world, _ string) {
	w.editOperation("authority", func(s *v1alpha1.TalosOperationSpec) { s.Confirm = string(w.operation("authority").GetUID()) })
}

// rotatesKubernetesCA starts a rotation that needs no further action.
func (w *world) rotatesKubernetesCA() {
	w.rotates("authority", "Kubernetes")
	w.publishRootCA()
	confirmRestarts(w, "")
}

// swapsKubernetesCA starts an unconfirmed rotation in a topology whose controller manager does not run.
func swapsKubernetesCA(w *world) {
	composing(1, unchanged, "cp-1")(w)
	w.must(w.Kube.Tracker().Add(&corev1.ConfigMap{Namespace: metav1.NamespaceSystem, Name: "kube-root-ca.crt"}))
	w.rotates("authority", "Kubernetes")
	w.editOperation("authority", func(s *v1alpha1.TalosOperationSpec) { s.Confirm = "" })
	w.await("phase Swap has started", isInPhase("Kubernetes/Swap"))
}

// TestKubernetesCAIsSwappedDespiteFailingCheck has a check that depends on a pod, which loses the API with the first control plane.
func TestKubernetesCAIsSwappedDespiteFailingCheck(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1")
	w.rotatesKubernetesCA()
	w.await("phase Swap has started", isInPhase("Kubernetes/Swap"))
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Rollout.Checks = []v1alpha1.RolloutCheck{{APIVersion: "v1", Kind: "ConfigMap", Name: "absent", Expression: "true"}}
	})
	w.await("phase Drop has started", isInPhase("Kubernetes/Drop"))
}

// isInPhase reports whether the TalosCluster shows a rotation phase, such as Talos/Swap.
func isInPhase(label string) func(w *world) bool {
	return func(w *world) bool { return w.cluster().GetAnnotations()[v1alpha1.AnnotationRotation] == label }
}

// holdWorkerInDrop starts a Kubernetes CA rotation, and puts a hold on the worker when the PKI enters phase Drop.
func holdWorkerInDrop(w *world) {
	w.grown(1, "cp-1", "w-1")
	w.rotatesKubernetesCA()
	w.await("phase Swap has started", isInPhase("Kubernetes/Swap"))
	w.await("the PKI is in phase Drop", func(w *world) bool {
		w.pass("talosoperation", w.operation("authority"))
		return strings.Contains(string(w.pki().Data["rotation.yaml"]), "phase: Drop")
	})
	w.annotate("w-1", v1alpha1.AnnotationHoldPrefix+"backup", "it runs")

	// The TalosCluster still shows phase Swap, as it does after a crash between the two writes. The lock of the operation expires.
	before := w.box("cp-1").Active
	w.clock.Step(10 * time.Minute)
	w.pass("talosmachine", w.machine("cp-1"))
	if !bytes.Equal(w.box("cp-1").Active, before) {
		w.t.Fatal("the control plane dropped the old CA before the worker")
	}
}

// rotationStories follow what people are told who replace an authority.
var rotationStories = []story{
	{
		name: "RootCAIsNotPublished", begin: swapsKubernetesCA, told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{
			words: "waiting until the ConfigMap kube-root-ca.crt has the new CA (it still has the old one). If this persists, " +
				"check the logs of kube-controller-manager",
			do: func(w *world, told string) { w.publishRootCA(); confirmRestarts(w, told) },
		}},
	},
	{
		name: "RestartsAreNotConfirmed", begin: func(w *world) { swapsKubernetesCA(w); w.publishRootCA() },
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{words: "Restart the other pods that use the Kubernetes API, and set spec.confirm to", do: confirmRestarts}},
	},
	{
		name: "BindingsAreRefused", ends: clusterHas(v1alpha1.TypeAccessGranted),
		begin: func(w *world) {
			w.Kube.PrependReactor("create", "clusterrolebindings", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, errors.New("denied by a webhook")
			})
			composing(1, unchanged, "cp-1")(w)
		},
		told: func(w *world) string { return w.cluster().GetCondition(v1alpha1.TypeAccessGranted).Message },
		ways: []follow{{words: "Until this is corrected, use talosctl kubeconfig", do: func(w *world, _ string) {
			w.Kube.PrependReactor("create", "clusterrolebindings", clienttesting.ObjectReaction(w.Kube.Tracker()))
		}}},
	},
	{
		name: "RotationOfSilentMachine", begin: rotating(func(w *world) { w.box("w-1").Down = "no route to host" }),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{
			{words: "Bring it back online, or remove it", do: func(w *world, _ string) { w.box("w-1").Down = "" }},
			{words: "or remove it", do: func(w *world, _ string) {
				w.box("w-1").Down = ""
				w.remove("w-1")
			}},
		},
	},
	{
		name: "RotationOfFrozenMachine", begin: rotating(frozen(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{words: "Add Update to its spec.managementPolicies", do: func(w *world, _ string) {
			frozen(xpv2.ManagementPolicies{xpv2.ManagementActionObserve, xpv2.ManagementActionUpdate})(w)
		}}},
	},
	{
		name: "RotationOfPausedMachine", begin: rotating(func(w *world) { w.annotate("w-1", meta.AnnotationKeyReconciliationPaused, "true") }),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{words: "remove the annotation crossplane.io/paused", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, meta.AnnotationKeyReconciliationPaused) })
		}}},
	},
	{
		name: "RotationBeforeRollout",
		begin: rotating(func(w *world) {
			w.pause("it is Friday")
			w.patchAll("7")
		}),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{
			{words: "Check the ConfigApplied condition of its TalosMachine", do: func(w *world, _ string) { w.pause("") }},
			{words: "Resumes automatically when the machine is up to date", do: func(w *world, _ string) { w.pause("") }},
		},
	},
	{
		name: "RotationOfEtcd",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.rotates("authority", "Etcd")
		},
		told: saidBy("authority"), ends: func(w *world) bool { return w.operation("authority").Status.Phase == v1alpha1.OperationRejected },
		ways: []follow{{words: "Create a new cluster if you need a different etcd CA"}},
	},
	{
		name: "RotationWithGivenCredentials",
		begin: rotating(func(w *world) {
			talosconfig, err := w.bundle.Talosconfig(cluster, nil, time.Hour, w.clock.Now())
			w.must(err)
			w.must(w.Create(w.t.Context(), &corev1.Secret{
				Namespace: namespace, Name: "given", Data: map[string][]byte{"talosconfig": talosconfig},
			}))
			w.credentials(v1alpha1.ProviderCredentials{
				Source: xpv2.CredentialsSourceSecret, SecretRef: &xpv2.SecretKeySelector{
					Namespace: namespace, Name: "given", Key: "talosconfig",
				},
			})
		}),
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{words: "Set spec.credentials.source of the ProviderConfig to None", do: func(w *world, _ string) {
			w.credentials(v1alpha1.ProviderCredentials{Source: xpv2.CredentialsSourceNone})
		}}},
	},
	{
		name: "HalfRotation", begin: half, told: saidBy("authority"), ends: succeeded("again"),
		ways: []follow{{words: "Set spec.cancel of this operation to true, and create a new operation to rotate the Talos CA",
			do: func(w *world, _ string) {
				w.editOperation("authority", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
				w.await("it is called off", func(w *world) bool { return w.operation("authority").Status.FinishedAt != nil })
				w.rotates("again", "Talos")
			}}},
	},
	{
		name: "SilentInItsMidst",
		begin: func(w *world) {
			rotating(func(*world) {})(w)
			w.await("it has begun", func(w *world) bool { return len(w.pki().Data["rotation.yaml"]) > 0 })
			w.box("w-1").Down = "no route to host"
		},
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{
			{words: "waiting until w-1 runs this phase and has it on disk", do: func(w *world, _ string) { w.box("w-1").Down = "" }},
			{
				words: "If this persists, check the ConfigApplied condition of its TalosMachine",
				do:    func(w *world, _ string) { w.box("w-1").Down = "" },
			},
		},
	},
	{
		name: "MachinePausedDuringRotation",
		begin: func(w *world) {
			rotating(func(*world) {})(w)
			w.await("phase Accept has started", isInPhase("Talos/Accept"))
			w.annotate("w-1", meta.AnnotationKeyReconciliationPaused, "true")
		},
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{{
			words: "Add Update to its spec.managementPolicies, and remove the annotation crossplane.io/paused",
			do: func(w *world, _ string) {
				w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, meta.AnnotationKeyReconciliationPaused) })
			},
		}},
	},
	{
		name: "HeldWorkerInPhaseDrop", begin: holdWorkerInDrop,
		told: condition("cp-1", v1alpha1.TypeConfigApplied), ends: succeeded("authority"),
		ways: []follow{{words: "Check the conditions of TalosMachine w-1", do: func(w *world, _ string) {
			w.await("w-1 names its hold", func(w *world) bool {
				return strings.Contains(condition("w-1", v1alpha1.TypeConfigApplied)(w), "w-1 is on hold")
			})
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, v1alpha1.AnnotationHoldPrefix+"backup") })
		}}},
	},
	{
		name: "UnpublishedCredentials",
		begin: func(w *world) {
			rotating(func(w *world) {
				w.editCluster(func(c *v1alpha1.TalosCluster) {
					c.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "connection"})
				})
			})(w)
			w.await("machines know the new one", func(w *world) bool { return len(w.pki().Data["rotation.yaml"]) > 0 })
			w.isClusterStalled = true
		},
		told: saidBy("authority"), ends: succeeded("authority"),
		ways: []follow{
			{words: "waiting until the connection Secret has the credentials for this phase", do: resumeCluster},
			{words: "If the Secret is not updated, check the conditions of TalosCluster prod", do: resumeCluster},
		},
	},
}
