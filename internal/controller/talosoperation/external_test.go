package talosoperation

import (
	"bytes"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A bundle has its name as its secret and as the ID of its token.
type bundle string

func (b bundle) EncryptionSecret() string { return string(b) }
func (b bundle) BootstrapTokenID() string { return string(b) }

// TestRestoreVerifiesSnapshot checks that no machine is wiped for an unusable snapshot, and that the plan shows the cause without a pause.
func TestRestoreVerifiesSnapshot(t *testing.T) {
	own, _ := kit.EtcdDatabase{Content: "taken with talosctl", Revision: 5, TokenID: "id"}.Snapshot()
	other, _ := kit.EtcdDatabase{Revision: 5, TokenID: "other"}.Snapshot()
	plain, _ := kit.EtcdDatabase{Revision: 5}.Snapshot()
	for name, tc := range map[string]struct {
		// file is put into the store by a user. Otherwise, the cluster with the keys of storedBy has taken the snapshot.
		file      []byte
		storedBy  bundle
		clusterID string
		want      string
	}{
		"FromTalosctl":       {file: own},
		"Truncated":          {file: own[:len(own)-1], want: "is corrupt"},
		"NoDatabase":         {file: kit.EtcdSnapshot("text"), want: "is damaged"},
		"FileOfOtherCluster": {file: other, want: "belongs to another cluster"},
		"FileWithoutToken":   {file: plain, want: "belongs to another cluster"},
		"OtherClusterID":     {storedBy: "id", clusterID: "other", want: "belongs to the cluster with ID"},
		"OtherKey":           {storedBy: "other", clusterID: "id", want: "cannot decrypt"},
		"Missing":            {want: "cannot find"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := toRestore("cp-2", "cp-3")
			spec.Restore.Snapshot, spec.Restore.ClusterID, spec.Paused = "db.snapshot", "id", tc.file == nil
			w := newWorld(t, 3, spec)
			c, store := w.cluster(), snapshotstore.Directory(t.TempDir())
			meta.SetExternalName(c, "id")
			w.must(w.mgmt.Update(t.Context(), c))
			open := func(b bundle) {
				keys, err := snapshotstore.Keys{}.WithBundle(b)
				w.must(err)
				w.kept = snapshotstore.NewRepository(store, "prod", keys)
			}
			if open(tc.storedBy); tc.storedBy != "" {
				w.store(snapshotstore.Snapshot{Name: "db.snapshot", ClusterID: tc.clusterID}, own)
			} else if tc.file != nil {
				w.must(store.Put(t.Context(), "prod/db.snapshot", bytes.NewReader(tc.file)))
			}
			open("id")
			w.loseQuorum()
			w.requireCopiesBeforeWipes()
			if tc.want == "" {
				w.until("it has succeeded", w.is(v1alpha1.OperationSucceeded))
				w.wantRecoveredFrom("taken with talosctl")
				return
			}
			isBlocked := func(op *v1alpha1.TalosOperation) bool {
				return op.Status.Plan != nil && op.Status.Plan.Reason == reasons.SnapshotUnusable && strings.Contains(op.Status.Plan.Message, tc.want)
			}
			w.until("the plan is blocked", isBlocked)
			for range 4 {
				if w.pass(); !isBlocked(w.operation()) || len(w.sent()) > 0 {
					t.Fatalf("the plan is %+v; sent: %q", w.operation().Status.Plan, w.sent())
				}
			}
		})
	}
}
