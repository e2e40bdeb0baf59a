package snapshotstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
)

func sends(data []byte) func(context.Context, io.Writer) error {
	return func(_ context.Context, to io.Writer) error {
		_, err := io.Copy(struct{ io.Writer }{to}, littleReader{bytes.NewReader(data)})
		return err
	}
}

// littleReader gives little at a time, so that the hash behind the database is cut in two.
type littleReader struct{ from io.Reader }

func (r littleReader) Read(p []byte) (int, error) { return r.from.Read(p[:min(len(p), 500)]) }

func keys(t *testing.T) Keys {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	k, err := ParseKeys([]string{id.Recipient().String()}, "# made for a test\n"+id.String()+"\n")
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// stores returns a directory and, without -short, a bucket of a real S3 service.
func stores(t *testing.T) map[string]Store {
	t.Helper()
	if testing.Short() {
		return map[string]Store{"Directory": Directory(t.TempDir())}
	}
	service, err := s3.Start(t.Context(), t.TempDir(), "etcd", os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := service.Stop(); err != nil {
			t.Error(err)
		}
	})
	bucket, err := NewBucket(BucketOptions{
		Endpoint: service.Endpoint, Region: "us-east-1", Bucket: "etcd", Prefix: "site-a", AccessKey: s3.AccessKey, SecretKey: s3.SecretKey,
	})
	if err != nil {
		t.Fatal(err)
	}
	return map[string]Store{"Directory": Directory(t.TempDir()), "Bucket": bucket}
}

func TestRepository(t *testing.T) {
	for name, store := range stores(t) {
		for kind, k := range map[string]Keys{"Plain": {}, "Encrypted": keys(t)} {
			t.Run(name+kind, func(t *testing.T) {
				ctx, now, keeper := t.Context(), time.Date(2126, 1, 2, 3, 4, 5, 0, time.UTC), NewRepository(store, "metal/"+kind, k)
				if all, err := keeper.List(ctx); err != nil || len(all.Snapshots) != 0 {
					t.Fatalf("there are snapshots before one was taken: %v, %v", all, err)
				}
				if _, err := keeper.Get(ctx, "first"); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("a snapshot that was never taken: %v", err)
				}
				data := kit.EtcdSnapshot(strings.Repeat("all that the cluster knows ", 100))
				for i, name := range []string{"first", "by-hand", "second", "third"} {
					s := Snapshot{Name: name, ClusterID: "id", TakenAt: now.Add(time.Duration(i) * time.Hour), Revision: 7, Rotates: name != "by-hand"}
					if _, err := keeper.Take(ctx, s, sends(data)); err != nil {
						t.Fatal(err)
					}
				}
				s, err := keeper.Get(ctx, "second")
				if err != nil || s.Size != int64(len(data)) || s.Revision != 7 || s.Encrypted != (kind == "Encrypted") {
					t.Errorf("it is described as %+v, %v", s, err)
				}
				var got bytes.Buffer
				if err := keeper.Read(ctx, s, &got); err != nil || !bytes.Equal(got.Bytes(), data) {
					t.Errorf("another one came back (%d bytes): %v", got.Len(), err)
				}
				l, err := keeper.List(ctx)
				if err := errors.Join(err, keeper.Prune(ctx, l, s, 1)); err != nil {
					t.Fatal(err)
				}
				if l, err = keeper.List(ctx); err != nil || !slices.Equal(names(l), []string{"third", "by-hand"}) {
					t.Errorf("after pruning there are %q, %v", names(l), err)
				}
			})
		}
	}
}

// TestIncompleteSnapshotsAreRejected holds that whatever is not all that etcd has is no snapshot, and leaves nothing that could be taken for one.
func TestIncompleteSnapshotsAreRejected(t *testing.T) {
	data := kit.EtcdSnapshot("data")
	damaged := bytes.Clone(data)
	damaged[3]++
	for name, store := range stores(t) {
		keeper := NewRepository(store, "metal/prod", Keys{})
		for what, read := range map[string]func(context.Context, io.Writer) error{
			"Nothing":   sends(nil),
			"Truncated": sends(data[:pageSize]),
			"Short":     sends(data[:len(data)-1]),
			"Damaged":   sends(damaged),
			"Broken": func(_ context.Context, to io.Writer) error {
				_, _ = to.Write(data)
				return errors.New("connection reset")
			},
		} {
			t.Run(name+what, func(t *testing.T) {
				if _, err := keeper.Take(t.Context(), Snapshot{Name: "bad"}, read); err == nil {
					t.Error("it counts")
				}
				if files, err := store.List(t.Context(), "metal/prod"); err != nil || len(files) != 0 {
					t.Errorf("it left %q, %v", files, err)
				}
			})
		}
	}
}

// TestCorruptionInStoreIsDetected holds that a snapshot that was changed in the store is not given to anybody as whole.
func TestCorruptionInStoreIsDetected(t *testing.T) {
	dir := t.TempDir()
	keeper := NewRepository(Directory(dir), "prod", Keys{})
	s, err := keeper.Take(t.Context(), Snapshot{Name: "nightly"}, sends(kit.EtcdSnapshot("data")))
	if err != nil {
		t.Fatal(err)
	}
	for what, data := range map[string][]byte{"damaged": kit.EtcdSnapshot("data")[:100], "another one": kit.EtcdSnapshot("other")} {
		if err := os.WriteFile(filepath.Join(dir, "prod", "nightly.db"), data, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := keeper.Read(t.Context(), s, io.Discard); err == nil {
			t.Errorf("it is %s, and nobody says so", what)
		}
	}
}

// TestSnapshotNamesCannotEscapeClusterPrefix holds that no name of a snapshot leads to those of another cluster.
func TestSnapshotNamesCannotEscapeClusterPrefix(t *testing.T) {
	dir := Directory(t.TempDir())
	if _, err := NewRepository(dir, "a/prod", Keys{}).Take(t.Context(), Snapshot{Name: "s"}, sends(kit.EtcdSnapshot("secret"))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"../../a/prod/s", "/a/prod/s", "", ".", ".."} {
		if s, err := NewRepository(dir, "b/prod", Keys{}).Get(t.Context(), name); err == nil {
			t.Errorf("%q is %+v", name, s)
		}
	}
}

func TestParseKeys(t *testing.T) {
	if _, err := ParseKeys([]string{"ssh-ed25519 AAAA"}, ""); err == nil {
		t.Error("a key that is none of age is taken")
	}
	if _, err := ParseKeys(nil, "AGE-SECRET-KEY-1OOPS"); err == nil || strings.Contains(err.Error(), "OOPS") {
		t.Errorf("what is said of a secret key that cannot be read: %v", err)
	}
}

// TestDerivedKeyIsStable fails if a change would make the stored snapshots undecryptable.
func TestDerivedKeyIsStable(t *testing.T) {
	const stored = `-----BEGIN AGE ENCRYPTED FILE-----
YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IHNzaC1lZDI1NTE5ICtlaUFKQSBiUXp2
SUpSZ1Q2Z1BTMWh2aGE2Z2F6UStVVE0rdXJOUkorVWF4RHRkWlI4CklkcVVFaXVk
M2xpYytSRUNIK1BseHJSbU5iY2tTV3BSYURuN3l3Tm1Lc00KLS0tIHFSNUxLN05E
N0YxY3VFZmpROCtmalR1YnFZZldHRWRHSEVnM2VBV3BRRkkKDNErrJB1QsPuLScW
hGFmAZ9Kr97c8fPthsUaccOlWY61sSjU
-----END AGE ENCRYPTED FILE-----
`
	k, err := Keys{}.WithBundle(bundle("one"))
	if err != nil {
		t.Fatal(err)
	}
	plain, err := k.decrypt(armor.NewReader(strings.NewReader(stored)), true)
	if err != nil {
		t.Fatal(err)
	}
	if data, err := io.ReadAll(plain); err != nil || string(data) != "data" {
		t.Errorf("decrypted %q, %v", data, err)
	}
}
