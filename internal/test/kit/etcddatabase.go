package kit

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
)

// An EtcdDatabase describes the database of a fake etcd member.
type EtcdDatabase struct {
	// Content is the value of the only key, and Revision its revision.
	Content  string
	Revision uint64
	// WrittenAt, if set, adds the Lease of an API server with that renewal time.
	WrittenAt time.Time
	// Members maps member IDs to names. Default: one member.
	Members map[uint64]string
	// TokenID, if set, adds the Secret of a bootstrap token.
	TokenID string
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
	if d.Members == nil {
		d.Members = map[uint64]string{1: "cp-1"}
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
	if !d.WrittenAt.IsZero() {
		lease := &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: d.WrittenAt}}}
		value, err := runtime.Encode(protobuf.NewSerializer(nil, nil), lease)
		if err := errors.Join(err, d.put(keys, 1, "/registry/leases/kube-system/apiserver-1", value)); err != nil {
			return err
		}
	}
	if d.TokenID != "" {
		if err := d.put(keys, 2, "/registry/secrets/kube-system/bootstrap-token-"+d.TokenID, nil); err != nil {
			return err
		}
	}
	return d.put(keys, 0, "content", []byte(d.Content))
}

// put stores a KeyValue message at a sub revision.
func (d EtcdDatabase) put(keys *bbolt.Bucket, sub uint64, key string, value []byte) error {
	revision := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, d.Revision), '_'), sub)
	entry := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	return keys.Put(revision, protowire.AppendBytes(protowire.AppendTag(entry, 5, protowire.BytesType), value))
}

// StartRevision verifies a snapshot as Talos does before it recovers etcd, and returns the revision at which etcd starts from it.
func StartRevision(snapshot []byte) (revision uint64, err error) {
	data := snapshot[:max(len(snapshot)-sha256.Size, 0)]
	if sum := sha256.Sum256(data); !bytes.Equal(sum[:], snapshot[len(data):]) {
		return 0, errors.New("the snapshot has a wrong checksum")
	}
	f, err := os.CreateTemp("", "fake-etcd-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.Remove(f.Name()) }() // Only the revision is returned.
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	err = db.View(func(tx *bbolt.Tx) (damage error) {
		for err := range tx.Check() {
			damage = errors.Join(damage, err)
		}
		latest, _ := tx.Bucket([]byte("key")).Cursor().Last()
		revision = binary.BigEndian.Uint64(latest)
		if meta := tx.Bucket([]byte("meta")); meta != nil && meta.Get([]byte("finishedCompactRev")) != nil {
			revision = max(revision, binary.BigEndian.Uint64(meta.Get([]byte("finishedCompactRev"))))
		}
		return damage
	})
	return revision, errors.Join(err, db.Close())
}
