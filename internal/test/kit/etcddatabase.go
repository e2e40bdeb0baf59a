package kit

import (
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
	if !d.WrittenAt.IsZero() {
		lease := &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: d.WrittenAt}}}
		value, err := runtime.Encode(protobuf.NewSerializer(nil, nil), lease)
		if err := errors.Join(err, d.put(keys, 1, "/registry/leases/kube-system/apiserver-1", value)); err != nil {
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
