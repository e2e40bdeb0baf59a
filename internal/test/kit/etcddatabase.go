package kit

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"go.etcd.io/bbolt"
)

// An EtcdDatabase describes the database of a fake etcd member.
type EtcdDatabase struct {
	// Content is the value of the only key, and Revision its revision.
	Content  string
	Revision uint64
	// Members maps member IDs to names.
	Members map[uint64]string
}

// File returns the database as a bbolt file with the buckets that etcd uses.
func (d EtcdDatabase) File() ([]byte, error) {
	f, err := os.CreateTemp("", "fake-etcd-")
	if err != nil {
		return nil, err
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }() // The content is returned.
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(db.Update(d.fill), db.Close()); err != nil {
		return nil, err
	}
	return io.ReadAll(f)
}

// Snapshot returns the database followed by its checksum, as etcd streams it.
func (d EtcdDatabase) Snapshot() ([]byte, error) {
	data, err := d.File()
	sum := sha256.Sum256(data)
	return append(data, sum[:]...), err
}

func (d EtcdDatabase) fill(tx *bbolt.Tx) error {
	members, err := tx.CreateBucket([]byte("members"))
	if err != nil {
		return err
	}
	for id, name := range d.Members {
		if err := members.Put(fmt.Appendf(nil, "%x", id), fmt.Appendf(nil, `{"id":%d,"name":%q}`, id, name)); err != nil {
			return err
		}
	}
	keys, err := tx.CreateBucket([]byte("key"))
	if err != nil {
		return err
	}
	revision := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, d.Revision), '_'), 0)
	const valueField = 5<<3 | 2 // The protobuf tag of KeyValue.value.
	return keys.Put(revision, append(binary.AppendUvarint([]byte{valueField}, uint64(len(d.Content))), d.Content...))
}
