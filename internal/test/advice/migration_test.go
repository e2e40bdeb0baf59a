package advice

import (
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
