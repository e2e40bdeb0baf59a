package ichorctl

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// etcdSnapshot returns one page of data with the checksum that etcd appends.
func etcdSnapshot(fill byte) []byte {
	data := bytes.Repeat([]byte{fill}, 512)
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}

// storeSnapshots fills the working directory with encrypted snapshots and their keys. The data of each snapshot is its revision.
func storeSnapshots(t *testing.T) {
	t.Helper()
	key, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	keys, _ := snapshotstore.ParseKeys([]string{key.Recipient().String()}, "")
	bundle, _ := machineconfig.Sample()
	secrets, _ := bundle.Marshal()
	id, errs := bundle.ClusterID(), []error{}
	for i, s := range []snapshotstore.Snapshot{
		{Name: "foreign", ClusterID: "another"}, {Name: "corrupt", ClusterID: id}, {Name: "old", ClusterID: id}, {Name: "new", ClusterID: id},
		{Name: "damaged", ClusterID: id, Copy: snapshotstore.Copy{SavedBy: "restore", Damage: "no meta page"}},
	} {
		s.Revision, s.TakenAt = int64(i+1), time.Date(2026, 1, i+1, 0, 0, 0, 0, time.UTC)
		_, err := snapshotstore.NewRepository(snapshotstore.Directory("."), "metal/prod", keys).Take(t.Context(), s,
			func(_ context.Context, to io.Writer) error { _, err := to.Write(etcdSnapshot(byte(i + 1))); return err })
		errs = append(errs, err)
	}
	for name, text := range map[string]string{"age.key": key.String(), "other.key": other.String(), "secrets.yaml": string(secrets)} {
		errs = append(errs, os.WriteFile(name, []byte(text), 0o600))
	}
	if err := errors.Join(append(errs, os.Truncate("metal/prod/corrupt.db.age", 400))...); err != nil {
		t.Fatal(err)
	}
}

func TestSnapshotGet(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	storeSnapshots(t)
	for args, want := range map[string]struct {
		output   string
		revision byte
	}{
		"prod":                                 {"(snapshot new)", 4},
		"prod old":                             {"(snapshot old)", 3},
		"prod foreign":                         {output: "does not match the keys of this cluster"},
		"prod corrupt":                         {output: `cannot read snapshot "corrupt"`},
		"prod damaged":                         {output: "Name another snapshot"},
		"prod missing":                         {output: "cannot find snapshot"},
		"staging":                              {output: "no usable snapshot"},
		"prod --identity=":                     {output: "matching age key"},
		"prod --identity=other.key":            {output: "matching age key"},
		"prod -o=secrets.yaml":                 {output: "file exists"},
		"prod --from=s3://bucket":              {output: "invalid --from"},
		"prod --from=http://127.0.0.1:1/store": {output: "set AWS_ACCESS_KEY_ID"},
	} {
		out := run(t, nil, "", strings.Fields("snapshot get --from=. --identity=age.key --secrets=secrets.yaml -o=db "+args)...)
		data, err := os.ReadFile("db")
		if !strings.Contains(out, want.output) || (err == nil) != (want.revision > 0) {
			t.Errorf("%s: got %q and the file error %v, want %q", args, out, err, want.output)
		}
		if err == nil && (!bytes.Equal(data, etcdSnapshot(want.revision)) || os.Remove("db") != nil) {
			t.Errorf("%s: the file does not have revision %d", args, want.revision)
		}
	}
	if out := run(t, nil, "", "snapshot", "list", "prod", "--from=."); !strings.Contains(out, "old       2026-01-03T00:00:00Z   3") {
		t.Errorf("the list lacks a snapshot:\n%s", out)
	}
}
