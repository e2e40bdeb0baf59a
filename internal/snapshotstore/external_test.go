package snapshotstore

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/google/go-cmp/cmp"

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
			if all, err := keeper.List(t.Context()); err != nil || len(all) > 0 {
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
