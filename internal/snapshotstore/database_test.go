package snapshotstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

const testPageSize = 4096

func revisionKey(main uint64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, main), '_'), 0)
}

// A put writes one key in its own transaction.
type put struct {
	bucket     string
	key, value []byte
}

// databaseFile returns a database with branch pages, overflow pages and inline buckets. Its latest revision is 500.
func databaseFile(t *testing.T, more ...put) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true, PageSize: testPageSize})
	if err != nil {
		t.Fatal(err)
	}
	puts := []put{{"members", []byte("a1"), []byte(`{"id":161,"peerURLs":["https://192.0.2.1:2380"],"name":"cp-1"}`)}}
	for i := range uint64(500) {
		size := 100 + i%100/99*3*testPageSize
		puts = append(puts, put{"key", revisionKey(i + 1), append(binary.AppendUvarint([]byte{0x2a}, size), make([]byte, size)...)})
	}
	for _, p := range append(puts, more...) {
		err := db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte(p.bucket))
			if err != nil {
				return err
			}
			return b.Put(p.key, p.value)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// downloads returns a reader that sends each file once and then repeats the last file.
func downloads(files ...[]byte) func(context.Context, io.Writer) error {
	return func(_ context.Context, to io.Writer) error {
		_, err := to.Write(files[0])
		files = files[min(1, len(files)-1):]
		return err
	}
}

func TestFetchFile(t *testing.T) {
	intact := databaseFile(t)
	zeroed := func(from, to int) []byte {
		data := slices.Clone(intact)
		clear(data[from:to])
		return data
	}
	type result struct {
		Revision        int64
		Damaged, Failed bool
	}
	for name, tc := range map[string]struct {
		files [][]byte
		want  result
	}{
		"Intact":           {[][]byte{intact}, result{Revision: 500}},
		"Tombstone":        {[][]byte{databaseFile(t, put{"key", append(revisionKey(501), 't'), nil})}, result{Revision: 501}},
		"Compacted":        {[][]byte{databaseFile(t, put{"meta", []byte("finishedCompactRev"), revisionKey(600)})}, result{Revision: 600}},
		"RestartedMember":  {[][]byte{intact, databaseFile(t, put{"meta", []byte("term"), []byte{1}})}, result{Revision: 500}},
		"TornLatestMeta":   {[][]byte{zeroed(0, testPageSize)}, result{Revision: 499}},
		"WrittenMeanwhile": {[][]byte{intact, databaseFile(t, put{"key", revisionKey(501), nil})}, result{Failed: true}},
		"CutOffOnce":       {[][]byte{intact, intact[:20000]}, result{Failed: true}},
		"Truncated":        {[][]byte{intact[:20001]}, result{Damaged: true}},
		"Empty":            {[][]byte{nil}, result{Damaged: true}},
		"NoMetaPage":       {[][]byte{zeroed(0, 2*testPageSize)}, result{Damaged: true}},
		"ZeroedPages":      {[][]byte{zeroed(10*testPageSize, 30*testPageSize)}, result{Damaged: true}},
		"InvalidRevision":  {[][]byte{databaseFile(t, put{"key", []byte("x"), nil})}, result{Damaged: true}},
		"InvalidValue":     {[][]byte{databaseFile(t, put{"key", revisionKey(501), []byte{0x2a, 9}})}, result{Damaged: true}},
	} {
		t.Run(name, func(t *testing.T) {
			db, err := FetchFile(t.Context(), downloads(tc.files...))
			got := result{Failed: err != nil}
			if err == nil {
				defer db.Close()
				got.Revision, got.Damaged = db.Revision, db.Damage != ""
				wantStored(t, db, tc.files[len(tc.files)-1])
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("FetchFile(): -want, +got:\n%s", diff)
			}
		})
	}
}

// wantStored checks that the database can be stored as a snapshot that contains the file.
func wantStored(t *testing.T, db *Database, file []byte) {
	t.Helper()
	keeper := NewRepository(Directory(t.TempDir()), "prod", Keys{})
	s, err := keeper.Take(t.Context(), Snapshot{Name: "copy"}, db.WriteSnapshot)
	if err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	if err := keeper.Read(t.Context(), s, &stored); err != nil || !bytes.HasPrefix(stored.Bytes(), file) {
		t.Errorf("the stored snapshot does not contain the file: %v", err)
	}
}

func TestFetchSnapshot(t *testing.T) {
	file, err := FetchFile(t.Context(), downloads(databaseFile(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	db, err := FetchSnapshot(t.Context(), file.WriteSnapshot)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if diff := cmp.Diff([]Member{{ID: 0xa1, Name: "cp-1"}}, db.Members); diff != "" || db.Revision != 500 || db.size != file.size {
		t.Errorf("revision %d, size %d, members: -want, +got:\n%s", db.Revision, db.size, diff)
	}
	if _, err := FetchSnapshot(t.Context(), downloads(databaseFile(t))); err == nil {
		t.Error("a snapshot without a checksum was accepted")
	}
}

// TestCorruptPagesAreReported overwrites page headers and element tables at random. The reader must return an error instead of panicking.
func TestCorruptPagesAreReported(t *testing.T) {
	intact, random, detected := databaseFile(t), rand.New(rand.NewPCG(1, 2)), 0
	for range 2000 {
		data := slices.Clone(intact)
		for range 8 {
			data[random.IntN(len(data)/testPageSize)*testPageSize+random.IntN(128)] = byte(random.IntN(256))
		}
		b, err := openBolt(bytes.NewReader(data), int64(len(data)))
		if err != nil || b.forEach(func(string, entry) error { return nil }) != nil {
			detected++
		}
	}
	if detected < 1000 {
		t.Errorf("only %d of 2000 corrupt files were detected", detected)
	}
}

func TestDatabaseAge(t *testing.T) {
	for _, want := range []time.Time{{}, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)} {
		data, err := kit.EtcdDatabase{Revision: 7, WrittenAt: want, Members: map[uint64]string{1: "cp-1"}}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		db, err := FetchSnapshot(t.Context(), func(_ context.Context, to io.Writer) error {
			_, err := to.Write(data)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if db.Close(); !db.WrittenAt.Equal(want) {
			t.Errorf("WrittenAt = %s, want %s", db.WrittenAt, want)
		}
	}
}

// TestRaise checks the changed file with the bbolt library, for each place that the bucket meta can have.
func TestRaise(t *testing.T) {
	compacted := put{"meta", []byte("finishedCompactRev"), revisionKey(400)}
	for name, file := range map[string][]byte{
		"NoBucket":     databaseFile(t),
		"InlineBucket": databaseFile(t, compacted, put{"meta", []byte("term"), []byte("kept value")}),
		"LargeBucket":  databaseFile(t, compacted, put{"meta", []byte("term"), append(make([]byte, 2*testPageSize), "kept value"...)}),
	} {
		t.Run(name, func(t *testing.T) {
			db, err := FetchFile(t.Context(), downloads(file))
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			var snapshot bytes.Buffer
			if err := errors.Join(db.Raise(9000), db.WriteSnapshot(t.Context(), &snapshot)); err != nil || db.Raise(9000) == nil {
				t.Fatalf("got the error %v, or the revision was raised to itself", err)
			}
			if got, err := kit.StartRevision(snapshot.Bytes()); got != 9000 || err != nil {
				t.Errorf("etcd starts at revision %d, with the error %v", got, err)
			}
			raised, err := FetchSnapshot(t.Context(), downloads(snapshot.Bytes()))
			if err != nil {
				t.Fatal(err)
			}
			defer raised.Close()
			if raised.digest != db.digest || raised.Revision != 9000 {
				t.Errorf("the content has changed, or the revision is %d", raised.Revision)
			}
			if kept := []byte("kept value"); name != "NoBucket" && bytes.Count(snapshot.Bytes(), kept) <= bytes.Count(file, kept) {
				t.Error("the new bucket lacks the other keys")
			}
		})
	}
}

func TestTemporaryFileIsEncrypted(t *testing.T) {
	db, err := FetchFile(t.Context(), downloads(databaseFile(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if onDisk, err := io.ReadAll(db.file.file); err != nil || int64(len(onDisk)) != db.size || bytes.Contains(onDisk, []byte("peerURLs")) {
		t.Errorf("the file has %d of %d bytes, or plain text; error: %v", len(onDisk), db.size, err)
	}
}
