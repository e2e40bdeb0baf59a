package snapshotstore

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/test/fuzz"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestExternalSnapshots(t *testing.T) {
	data, k := kit.EtcdSnapshot("from talosctl"), keys(t)
	var encrypted bytes.Buffer
	if err := k.encrypt(&encrypted, func(to io.Writer) error { return sends(data)(t.Context(), to) }); err != nil {
		t.Fatal(err)
	}
	type result struct{ Found, Intact bool }
	for name, tc := range map[string]struct {
		file    string
		content []byte
		request string
		want    result
	}{
		"Plain":            {"db.snapshot", data, "db.snapshot", result{true, true}},
		"Encrypted":        {"db.snapshot.age", encrypted.Bytes(), "db.snapshot.age", result{true, true}},
		"Truncated":        {"db.snapshot", data[:len(data)-1], "db.snapshot", result{Found: true}},
		"Missing":          {"other.snapshot", data, "db.snapshot", result{}},
		"IncompleteUpload": {"db.snapshot.db", data, "db.snapshot", result{}},
		"OtherSuffix":      {"nightly.db", data, "nightly.db", result{}},
	} {
		t.Run(name, func(t *testing.T) {
			store := Directory(t.TempDir())
			if err := store.Put(t.Context(), "prod/"+tc.file, bytes.NewReader(tc.content)); err != nil {
				t.Fatal(err)
			}
			keeper, read := NewRepository(store, "prod", k), &bytes.Buffer{}
			s, err := keeper.Get(t.Context(), tc.request)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				t.Fatal(err)
			}
			got := result{Found: err == nil}
			got.Intact = got.Found && keeper.Read(t.Context(), s, read) == nil && bytes.Equal(read.Bytes(), data)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
			if all, err := keeper.List(t.Context()); err != nil || len(all.Snapshots) > 0 {
				t.Errorf("List() = %v, %v; an external file must not be selected by default or pruned", all, err)
			}
		})
	}
}

// FuzzTrailer checks that the checksum accepts only the original snapshot, wherever the stream is split.
func FuzzTrailer(f *testing.F) {
	original := kit.EtcdSnapshot("data")
	fuzz.Seed(f, 200, string(original))
	f.Fuzz(func(t *testing.T, data []byte) {
		sum := newTrailer()
		if err := sends(data)(t.Context(), sum); err != nil {
			t.Fatal(err)
		}
		if err := sum.check(); (err == nil) != bytes.Equal(data, original) {
			t.Errorf("check() of %d bytes = %v", len(data), err)
		}
	})
}

// TestInvalidDescriptions checks that a stray file hides no snapshot, and that a snapshot without its description is not passed over.
func TestInvalidDescriptions(t *testing.T) {
	store, at := Directory(t.TempDir()), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	keeper := NewRepository(store, "prod", keys(t))
	older, newer := Name(at, "older"), Name(at.Add(time.Hour), "newer")
	for i, name := range []string{older, newer} {
		s := Snapshot{Name: name, ClusterID: "id", TakenAt: at.Add(time.Duration(i) * time.Hour), Revision: int64(i + 1)}
		if _, err := keeper.Take(t.Context(), s, sends(kit.EtcdSnapshot(name))); err != nil {
			t.Fatal(err)
		}
	}
	selectAfter := func(files map[string]string) (string, Listing) {
		for name, content := range files {
			if err := store.Put(t.Context(), "prod/"+name, strings.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
		l, err := keeper.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c, _ := restore.Select(at, Candidates(l.Of("id")))
		return c.Name, l
	}
	got, l := selectAfter(
		map[string]string{"x.json": "", "y.json": "{}", ".json": "", "._" + newer + ".json": "\x00", "._" + newer + ".db.age": "\x00"},
	)
	if got != newer || !slices.Equal(l.Invalid, []string{"x.json", "y.json"}) {
		t.Errorf("selected %q and skipped %q", got, l.Invalid)
	}
	if got, l = selectAfter(map[string]string{newer + ".json": "{"}); got != "" {
		t.Errorf("selected %q, although a snapshot of unknown content is later", got)
	}
	if err := keeper.Read(t.Context(), l.Snapshots[0], io.Discard); err != nil || l.Snapshots[0].Name != newer {
		t.Errorf("cannot read %s without its description: %v", l.Snapshots[0].Name, err)
	}
}
