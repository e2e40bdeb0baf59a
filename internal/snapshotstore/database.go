package snapshotstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Member is an etcd member that a database lists.
type Member struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"`
}

// A Database is a local copy of an etcd database. The caller must close it.
type Database struct {
	// Revision is the latest revision in the database.
	Revision int64
	// WrittenAt is when Kubernetes last wrote to the database, or zero if that is unknown.
	WrittenAt time.Time
	// Members are the etcd members that the database lists.
	Members []Member
	// Damage describes why etcd cannot be recovered from the database. It is empty if the database passed all checks.
	Damage string

	// tokenIDs identify the bootstrap tokens in the database. Their names are not encrypted.
	tokenIDs []string
	// clusters has the namespace/name of each TalosCluster in the database. The value is false for one that was deleted.
	clusters map[string]bool

	file *scratchFile
	size int64
	// digest covers the keys and values of an intact database, and all bytes of a damaged database.
	digest [sha256.Size]byte
}

// FetchSnapshot downloads an etcd snapshot and verifies its checksum.
func FetchSnapshot(ctx context.Context, read func(ctx context.Context, to io.Writer) error) (*Database, error) {
	return fetch(func(to io.Writer) (int64, error) {
		sum := newTrailer()
		if err := read(ctx, io.MultiWriter(to, sum)); err != nil {
			return 0, err
		}
		return sha256.Size, sum.check()
	})
}

// FetchFile downloads the database file of an etcd member. The file has no checksum, etcd may write to it during the download, and Talos
// ends the stream normally after a read error. FetchFile therefore downloads the file twice and requires the same content.
func FetchFile(ctx context.Context, read func(ctx context.Context, to io.Writer) error) (*Database, error) {
	download := func(to io.Writer) (int64, error) { return 0, read(ctx, to) }
	first, err := fetch(download)
	if err != nil {
		return nil, err
	}
	first.Close()
	second, err := fetch(download)
	if err != nil {
		return nil, err
	}
	if first.digest != second.digest {
		second.Close()
		return nil, errors.New("two downloads of the database file differ")
	}
	return second, nil
}

// fetch writes a download to a temporary file and inspects it. The download returns the number of bytes that follow the database.
func fetch(download func(to io.Writer) (int64, error)) (*Database, error) {
	file, err := newScratchFile()
	if err != nil {
		return nil, err
	}
	d := &Database{file: file, clusters: map[string]bool{}}
	if err := d.load(download); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Database) load(download func(to io.Writer) (int64, error)) error {
	raw, file := sha256.New(), io.NewOffsetWriter(d.file, 0)
	extra, err := download(io.MultiWriter(file, raw))
	if err != nil {
		return err
	}
	end, _ := file.Seek(0, io.SeekCurrent) // This never fails.
	d.size = end - extra
	err = d.inspect()
	if local := (*fs.PathError)(nil); errors.As(err, &local) {
		return fmt.Errorf("cannot read the temporary file: %w", err)
	}
	if err != nil {
		d.Revision, d.WrittenAt, d.Members, d.Damage = 0, time.Time{}, nil, err.Error()
		raw.Sum(d.digest[:0])
	}
	return nil
}

// inspect reads every entry, as Talos does before it recovers etcd. The digest omits the metadata that etcd rewrites at each start, so that
// the file of a member in a crash loop can be copied.
func (d *Database) inspect() error {
	b, err := openBolt(d.file, d.size)
	if err != nil {
		return err
	}
	content := sha256.New()
	d.Revision = 1 // This is the revision of an empty etcd.
	err = b.forEach(func(bucket string, e entry) error {
		if bucket != metaBucket {
			_, _ = fmt.Fprintf(content, "%s %d %d ", bucket, len(e.key), len(e.value)) // A hash never fails.
			content.Write(e.key)
			content.Write(e.value)
		}
		return d.record(bucket, e)
	})
	if err != nil {
		return err
	}
	if len(d.Members) == 0 {
		return errors.New("it lists no etcd member")
	}
	content.Sum(d.digest[:0])
	return nil
}

// record extracts the fields of a Database from one entry. Compaction can remove the latest revision from the bucket "key".
func (d *Database) record(bucket string, e entry) error {
	switch {
	case bucket == "key":
		if !isMessage(e.value) {
			return errors.New("it has a value that cannot be decoded")
		}
		if at := renewalOf(e.value); at.After(d.WrittenAt) {
			d.WrittenAt = at
		}
		if id, ok := bytes.CutPrefix(field(e.value, entryKey), []byte("/registry/secrets/kube-system/bootstrap-token-")); ok {
			d.tokenIDs = append(d.tokenIDs, string(id))
		}
		if key, ok := bytes.CutPrefix(field(e.value, entryKey), []byte("/registry/ichor.maesh.dev/talosclusters/")); ok {
			d.clusters[string(key)] = len(e.key) == revisionSize
		}
		return d.recordRevision(e.key)
	case bucket == metaBucket && (string(e.key) == finishedCompact || string(e.key) == scheduledCompact):
		return d.recordRevision(e.value)
	case bucket == "members":
		m := Member{}
		if json.Unmarshal(e.value, &m) != nil {
			return errors.New("it has a member that cannot be decoded")
		}
		d.Members = append(d.Members, m)
	}
	return nil
}

// HasCluster reports whether the database has a TalosCluster, as that of a self-managed cluster does.
func (d *Database) HasCluster(namespace, name string) bool { return d.clusters[namespace+"/"+name] }

// revisionSize is the length of a revision without a tombstone mark.
const revisionSize = 17

// recordRevision decodes the main revision, which is followed by an underscore, the sub revision and an optional tombstone mark.
func (d *Database) recordRevision(b []byte) error {
	if (len(b) != revisionSize && len(b) != revisionSize+1) || b[8] != '_' || b[0] > 0x7f || b[9] > 0x7f {
		return errors.New("it has an invalid revision")
	}
	d.Revision = max(d.Revision, int64(binary.BigEndian.Uint64(b))) // The sign bit is clear.
	return nil
}

// isMessage reports whether b is a well-formed protobuf message.
func isMessage(b []byte) bool {
	for len(b) > 0 {
		_, _, n := protowire.ConsumeField(b)
		if n < 0 {
			return false
		}
		b = b[n:]
	}
	return true
}

// WriteSnapshot writes the database in the format of an etcd snapshot: whole pages followed by their SHA-256. Talos can therefore recover
// from a database file with the hash check enabled.
func (d *Database) WriteSnapshot(_ context.Context, to io.Writer) error {
	sum := sha256.New()
	both := io.MultiWriter(to, sum)
	if _, err := io.Copy(both, io.NewSectionReader(d.file, 0, d.size)); err != nil {
		return err
	}
	if _, err := both.Write(make([]byte, (pageSize-d.size%pageSize)%pageSize)); err != nil {
		return err
	}
	_, err := to.Write(sum.Sum(nil))
	return err
}

// Close frees the disk space of the copy.
func (d *Database) Close() { d.file.close() }
