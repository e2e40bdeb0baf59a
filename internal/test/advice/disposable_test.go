package advice

import (
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// disposing returns a running cluster of disposable machines.
func (w *world) disposing(count int, names ...string) {
	w.grown(count, names...)
	for _, name := range names {
		w.editMachine(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.Disposable = true })
	}
}

var disposableStories = []story{
	{
		name: "DisposableWithoutPKI",
		begin: func(w *world) {
			w.disposing(1, "cp-1", "w-1")
			w.backup = w.pki()
			w.takeDown()
			w.lost(w.pki())
		},
		told: removalOf("w-1"), ends: clusterGone,
		ways: []follow{{
			words: "Correct the cause. Resumes automatically when the provider can connect",
			do:    func(w *world, _ string) { w.restored(w.backup) },
		}},
	},
	{
		name: "DisposableMemberLost",
		begin: func(w *world) {
			w.disposing(3, three...)
			w.box("cp-3").Down = "no route to host"
			w.takeDown()
			w.annotate("cp-3", holding, "delays the removal until the other members have left")
		},
		told: func(w *world) string { return removalOf("cp-1")(w) + removalOf("cp-2")(w) }, ends: clusterGone,
		ways: []follow{{words: "Resumes automatically when cp-3 is removed", do: func(w *world, _ string) { w.letGo("cp-3") }}},
	},
	{
		name: "DisposableLastMemberLost",
		begin: func(w *world) {
			w.disposing(1, "cp-1")
			w.box("cp-1").Down = "no route to host"
			w.takeDown()
		},
		told: removalOf("cp-1"), ends: clusterGone,
		ways: []follow{
			{words: "Bring it back online", do: func(w *world, _ string) { w.box("cp-1").Down = "" }},
			{words: "set the annotation", do: func(w *world, told string) { w.annotateAsTold(w.machine("cp-1"), told) }},
		},
	},
	{
		name: "DisposableLastMemberUnpinned",
		begin: func(w *world) {
			w.disposing(1, "cp-1")
			w.box("cp-1").Down = "no route to host"
			m := w.machine("cp-1")
			meta.SetExternalName(m, "")
			w.must(w.Update(w.t.Context(), m))
			w.takeDown()
		},
		told: removalOf("cp-1"), ends: clusterGone,
		ways: []follow{{words: "pin it with spec.forProvider.uuid, and set the annotation", do: func(w *world, told string) {
			w.pin("cp-1")
			w.annotateAsTold(w.machine("cp-1"), strings.Replace(told, "<uuid>", w.box("cp-1").UUID, 1))
		}}},
	},
}
