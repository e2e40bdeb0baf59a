package talosoperation

import (
	"bytes"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestRestoreFromTalosctlSnapshot(t *testing.T) {
	data, err := kit.EtcdDatabase{Content: "taken with talosctl", Revision: 5}.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	for name, file := range map[string][]byte{"Intact": data, "Truncated": data[:len(data)-1]} {
		t.Run(name, func(t *testing.T) {
			spec := toRestore("cp-2", "cp-3")
			spec.Restore.Snapshot, spec.Restore.ClusterID = "db.snapshot", "id"
			w := newWorld(t, 3, spec)
			c, store := w.cluster(), snapshotstore.Directory(t.TempDir())
			meta.SetExternalName(c, "id")
			w.must(w.mgmt.Update(t.Context(), c))
			w.must(store.Put(t.Context(), "prod/db.snapshot", bytes.NewReader(file)))
			w.kept = snapshotstore.NewRepository(store, "prod", snapshotstore.Keys{})
			w.loseQuorum()
			w.requireCopiesBeforeWipes()
			if name == "Intact" {
				w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
				w.wantRecoveredFrom("taken with talosctl")
				return
			}
			w.until("it reports the damage", func(op *v1alpha1.TalosOperation) bool { return strings.Contains(op.Status.Message, "is corrupt") })
			if sent := w.sent(); len(sent) > 0 {
				t.Errorf("sent: %q", sent)
			}
		})
	}
}
