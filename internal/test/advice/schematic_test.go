package advice

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const composedWorker = cluster + "-w-1"

// schematicStories follow the message about the first schematic change of a machine that an earlier release has managed.
var schematicStories = []story{
	// The earlier provider did not compare the schematic in an image of this form.
	unconfirmedSchematic("IgnoredImage", setPoolInstaller(&v1alpha1.Installer{
		Image: factoryHost + "/installer/" + schematicB + ":" + talosVersion,
	})),
	// A forced apply has dropped the value of another field manager.
	unconfirmedSchematic("LostSetting", awaitNewProvider, setPoolInstaller(quiet)),
	// The empty list arrives with the new function, which the user upgrades last.
	unconfirmedSchematic("EmptyListAfterRetry", awaitNewProvider, retryCluster("early"), awaitNewProvider, removeExtensions),
	unconfirmedSchematic("EmptyListWithRetry", awaitNewProvider, retryCluster("early"), removeExtensions),
	unconfirmedSchematic("OtherListWithRetry", setPoolInstaller(quiet), awaitStop, retryCluster("early"), removeExtensions),
	unconfirmedSchematic("EmptyListAfterTalosUpgrade", awaitNewProvider, raiseTalos, awaitComposedUpgrade, removeExtensions),
	unconfirmedSchematic("EmptyListWithTalosUpgrade", awaitNewProvider, raiseTalos, removeExtensions),
}

var removeExtensions = setPoolInstaller(&v1alpha1.Installer{Extensions: &[]string{}})

// unconfirmedSchematic returns a story in which the steps follow a provider upgrade, and change the schematic of the worker.
func unconfirmedSchematic(name string, steps ...func(*world, string)) story {
	hasSchematicA := func(w *world) bool { return w.box("w-1").Schematic == schematicA }
	return story{
		name: "UnconfirmedSchematic" + name, told: configOf(composedWorker),
		begin: func(w *world) {
			upgradeProviderOfTopology(w, "cp-1")
			inOrder(steps...)(w, "")
			awaitStop(w, "")
			w.expectUntouched("w-1")
			if posted := w.factory.Posted(); len(posted) > 0 {
				w.t.Errorf("the factory has received unconfirmed schematics: %v", posted)
			}
		},
		ways: []follow{
			{
				words: "correct the installer in the spec", do: setPoolInstaller(&v1alpha1.Installer{Schematic: schematicA}),
				ends: func(w *world) bool { return hasSchematicA(w) && isComposedWorkerUpToDate(w) },
			},
			{
				words: "set the annotation ichor.maesh.dev/retry of TalosCluster prod to a new value", do: retryCluster("confirmed"),
				ends: func(w *world) bool { return !hasSchematicA(w) && isComposedWorkerUpToDate(w) },
			},
		},
	}
}

func TestSchematicIsConfirmedOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	upgradeProviderOfTopology(w, "cp-1")
	awaitSchematic := func(id string) {
		w.await("w-1 runs "+id, func(w *world) bool { return w.box("w-1").Schematic == id && isComposedWorkerUpToDate(w) })
	}
	awaitNewProvider(w, "")
	setPoolInstaller(&v1alpha1.Installer{Schematic: schematicB})(w, "")
	awaitStop(w, "")
	retryCluster("confirmed")(w, "")
	awaitSchematic(schematicB)
	setPoolInstaller(&v1alpha1.Installer{Schematic: schematicA})(w, "")
	awaitSchematic(schematicA)
}

func TestUnconfirmedSchematicAllowsReplacement(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	upgradeProviderOfTopology(w, three...)
	awaitNewProvider(w, "")
	w.topology.Spec.ControlPlanes.Installer = &v1alpha1.Installer{Schematic: schematicB}
	awaitStop(w, "")
	w.losePower(w.box("cp-2"))
	w.await("the cluster reports the failure", healthyVoters(2))
	w.replaceListed("cp-2")
	w.await("cp-2 is replaced", func(w *world) bool {
		w.acceptUnwipedDisks()
		return gone(cluster+"-cp-2")(w) && healthyVoters(3)(w)
	})
	for _, name := range []string{"cp-1", "cp-3"} {
		w.expectUntouched(name)
		if got := w.box(name).Schematic; got != schematicA {
			t.Errorf("%s runs the schematic %s, want %s", name, got, schematicA)
		}
	}
}

func TestRotationWaitsForUnconfirmedSchematic(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	upgradeProviderOfTopology(w, "cp-1")
	awaitNewProvider(w, "")
	setPoolInstaller(&v1alpha1.Installer{Schematic: schematicB})(w, "")
	awaitStop(w, "")
	w.rotates("authority", "Talos")
	w.expectUntouched("w-1")
	if rotation := w.pki().Data["rotation.yaml"]; len(rotation) > 0 {
		t.Fatalf("the rotation has started before the confirmation:\n%s", w.state())
	}
	retryCluster("confirmed")(w, "")
	w.await("the rotation succeeds", succeeded("authority"))
}

// upgradeProviderOfTopology starts the provider on a topology that an earlier release has managed. Its machines run schematicA.
func upgradeProviderOfTopology(w *world, controlPlanes ...string) {
	composing(len(controlPlanes), func(s *topologyv1.TalosTopologySpec) { s.Rollout.AcceptDowntime = true }, controlPlanes...)(w)
	w.removePKIAnnotation(v1alpha1.AnnotationDeferredUpgrade) // Only an upgrade from v0.0.1 has it.
	w.allowFactory()
	config := &v1alpha1.ClusterProviderConfig{}
	w.must(w.Get(w.t.Context(), client.ObjectKey{Name: "default"}, config))
	config.Spec.ImageFactory = factoryHost
	w.must(w.Update(w.t.Context(), config))
	for _, b := range w.Machines {
		b.Schematic = schematicA
	}
	useEarlierStatus(w, "")
	w.restart() // The provider reads the image once per boot.
}

func awaitNewProvider(w *world, _ string) { w.wait(2) }
func raiseTalos(w *world, _ string)       { w.topology.Spec.Versions.Talos = nextTalos }

func awaitComposedUpgrade(w *world, _ string) { w.await("w-1 is upgraded", isComposedWorkerUpToDate) }

func retryCluster(value string) func(*world, string) {
	return func(w *world, _ string) { w.annotateCluster(v1alpha1.AnnotationRetry, value) }
}

func setPoolInstaller(i *v1alpha1.Installer) func(*world, string) {
	return func(w *world, _ string) { w.topology.Spec.Pools[0].Installer = i }
}

func awaitStop(w *world, _ string) {
	w.await("the rollout is stopped", func(w *world) bool {
		return w.cluster().GetCondition(v1alpha1.TypeRolledOut).Reason == reasons.RolloutStopped
	})
}

func isComposedWorkerUpToDate(w *world) bool {
	return w.box("w-1").Talos == w.topology.Spec.Versions.Talos && applied(composedWorker)(w)
}
