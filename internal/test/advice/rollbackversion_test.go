package advice

import (
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (w *world) rollBackTo(operation, version string) {
	w.operate(operation, v1alpha1.OperationRollback, func(s *v1alpha1.TalosOperationSpec) {
		s.Targets.Machines, s.Rollback = []string{"cp-1"}, &v1alpha1.RollbackParameters{TalosVersion: version}
	})
}

var rollbackStories = []story{{
	name:  "RollbackToAnotherVersion",
	begin: func(w *world) { partialUpgrade(w); w.rollBackTo("back", talosVersion) },
	told:  saidBy("back"), ends: succeeded("again"),
	ways: []follow{{
		words: "Set spec.cancel of this operation to true, and create an operation without this machine or with that version",
		do: func(w *world, _ string) {
			w.editOperation("back", func(s *v1alpha1.TalosOperationSpec) { s.Cancel = true })
			w.turn()
			w.rollBackTo("again", "v1.13.10")
		},
	}},
}}
