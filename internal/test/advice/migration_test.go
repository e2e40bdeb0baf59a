package advice

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/migrate"
)

// upgradeProvider starts the provider on a topology that has a pending change, and whose data has no stamp and was edited by earlier.
func upgradeProvider(earlier func(*world)) func(*world) {
	return func(w *world) {
		composing(1, unchanged, "cp-1")(w)
		w.annotateCluster(v1alpha1.AnnotationRetry, "earlier\n")
		w.editCluster(func(c *v1alpha1.TalosCluster) { delete(c.Annotations, v1alpha1.AnnotationFormat) })
		earlier(w)
		w.topology.Spec.Pools[0].ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine: {env: {A: b}}"}}
		w.restart()
	}
}

func editStatus(edit func(*v1alpha1.TalosMachineObservation)) func(*world) {
	return func(w *world) {
		m := w.machine(poolWorker)
		edit(&m.Status.AtProvider)
		w.must(w.Status().Update(w.t.Context(), m))
	}
}

func editPKI(edit func(annotations map[string]string)) func(*world) {
	return func(w *world) {
		s := w.pki()
		edit(s.Annotations)
		w.must(w.Update(w.t.Context(), s))
	}
}

func hasRebootedWorker(w *world) bool { return w.box("w-1").Boots > 0 && applied(poolWorker)(w) }

func heldAfterUpgrade(name string, earlier func(*world)) story {
	return story{
		name: "HeldAfter" + name, begin: upgradeProvider(earlier), told: configOf(poolWorker), ends: hasRebootedWorker,
		ways: []follow{{words: "set the annotation ichor.maesh.dev/retry of TalosCluster prod to a new value", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { delete(c.Annotations, v1alpha1.AnnotationRetry) })
			w.expectUntouched("w-1")
			w.annotateCluster(v1alpha1.AnnotationRetry, "1")
		}}},
	}
}

var migrationStories = []story{
	heldAfterUpgrade("FirstRelease", editPKI(func(a map[string]string) { delete(a, v1alpha1.AnnotationEndpoints) })),
	heldAfterUpgrade("DeferredUpgrade", editPKI(func(a map[string]string) { a["ichor.maesh.dev/deferred-upgrade"] = "v1.13.10" })),
	heldAfterUpgrade("StatusWithoutImage", editStatus(func(at *v1alpha1.TalosMachineObservation) { at.Image = nil })),
	heldAfterUpgrade("DeferredChange", editStatus(func(at *v1alpha1.TalosMachineObservation) { at.ChangesDeferred = true })),
	heldAfterUpgrade("UnconfirmedSchematic", editStatus(func(at *v1alpha1.TalosMachineObservation) { at.Image.UnconfirmedSchematic = "id" })),
	{
		name: "TryWithoutDigest", told: ofCluster(xpv2.TypeSynced), ends: hasRebootedWorker,
		begin: upgradeProvider(func(w *world) {
			w.editMachine(poolWorker, func(m *v1alpha1.TalosMachine) {
				w.must(m.SetChangeRecord(v1alpha1.ChangeRecord{
					Change: "earlier", Tried: true, Outcome: v1alpha1.ChangeKept, At: metav1.NewTime(w.clock.Now()),
				}))
			})
		}),
		ways: []follow{{words: "Resumes automatically when Talos has reverted it", do: func(w *world, _ string) { w.expectUntouched("w-1") }}},
	},
	{
		name: "NewerFormat", told: ofCluster(xpv2.TypeSynced), ends: hasRebootedWorker,
		begin: upgradeProvider(func(w *world) { w.annotateCluster(v1alpha1.AnnotationFormat, "999") }),
		ways: []follow{{words: "Upgrade the provider", do: func(w *world, _ string) {
			w.expectUntouched("w-1")
			w.annotateCluster(v1alpha1.AnnotationFormat, migrate.Format) // A newer provider reads that format.
		}}},
	},
}

func TestUpgradeFromLatestReleaseNeedsNoStep(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	upgradeProvider(func(*world) {})(w)
	w.await("the pending change is rolled out", hasRebootedWorker)
}

// restoreAfter saves the resources, lets time pass, and then restores them. No machine may be disrupted afterwards.
func restoreAfter(before, later func(*world)) func(*world) {
	return func(w *world) {
		composing(1, unchanged, "cp-1")(w)
		before(w)
		w.wait(6)
		topology, saved := w.topology.Spec.DeepCopy(), []client.Object{w.cluster(), w.machine(cluster + "-cp-1"), w.machine(poolWorker)}
		later(w)
		w.wait(6)
		for _, o := range saved {
			current, _ := o.DeepCopyObject().(client.Object)
			w.must(w.Get(w.t.Context(), client.ObjectKeyFromObject(o), current))
			w.lost(current)
			o.SetResourceVersion("")
			o.SetDeletionTimestamp(nil)
			w.must(w.Create(w.t.Context(), o))
		}
		w.topology.Spec, w.Writes = *topology, nil
		w.restart()
		isCall := func(write string) bool {
			return strings.HasPrefix(write, "w-1: ") || strings.HasPrefix(write, "cp-1: ")
		}
		if w.expectUntouched("w-1"); slices.ContainsFunc(w.Writes, isCall) {
			w.t.Errorf("a machine has received a call: %q", w.Writes)
		}
	}
}

func setWorkerEnv(value string) func(*world) {
	return func(w *world) {
		w.topology.Spec.Pools[0].ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine: {env: {A: " + value + "}}"}}
		w.await("w-1 has the change", func(w *world) bool { return runsEnv(value)(w) && applied(poolWorker)(w) })
	}
}

func runsEnv(value string) func(*world) bool {
	return func(w *world) bool { return bytes.Contains(w.box("w-1").Active, []byte("A: "+value)) }
}

func acceptCheckpoint(w *world, _ string) {
	w.wait(2)
	w.annotateCluster(v1alpha1.AnnotationAcceptCheckpoint, w.cluster().Status.AtProvider.Rollout.NewerCheckpoint)
}

const acceptAdvice = "Then review ichorctl status, and set the annotation ichor.maesh.dev/accept-checkpoint of the TalosCluster to"

var outdatedStories = []story{
	{
		name: "RestoredBeforeChange", begin: restoreAfter(setWorkerEnv("old"), setWorkerEnv("new")), told: ofCluster(v1alpha1.TypeRolledOut),
		ways: []follow{
			{words: acceptAdvice, do: acceptCheckpoint, ends: runsEnv("old")},
			{
				words: "Apply the current manifests, and delete operations that must not run again",
				do: func(w *world, _ string) {
					setWorkerEnv("new")(w)
					acceptCheckpoint(w, "")
					w.expectUntouched("w-1")
				},
				ends: func(w *world) bool {
					return runsEnv("new")(w) && !strings.Contains(ofCluster(v1alpha1.TypeRolledOut)(w), "stopped")
				},
			},
		},
	},
	{
		name: "RestoredBeforeCancellation", told: ofCluster(v1alpha1.TypeRolledOut), ends: gone(poolWorker),
		begin: restoreAfter(
			func(w *world) { w.annotate(poolWorker, holding, "copying data"); w.removals("w-1") },
			func(w *world) {
				w.removals()
				w.await("the removal is canceled", ready(poolWorker))
			}),
		ways: []follow{{words: acceptAdvice, do: func(w *world, _ string) {
			w.letGo(poolWorker)
			w.expectUntouched("w-1")
			acceptCheckpoint(w, "")
		}}},
	},
	{
		name: "CheckpointUnknown",
		told: configOf(poolWorker),
		ends: runsEnv("new"),
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			setWorkerEnv("old")(w)
			w.box("cp-1").Denies = "Checkpoint"
			w.topology.Spec.Pools[0].ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine: {env: {A: new}}"}}
		},
		ways: []follow{
			{words: "Resumes automatically when the control planes are reachable", do: func(w *world, _ string) { w.box("cp-1").Denies = "" }},
		},
	},
}
