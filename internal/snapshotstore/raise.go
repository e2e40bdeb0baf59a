package snapshotstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// At its start, etcd treats all revisions before the value of these keys as compacted, and continues to count from that value.
const (
	metaBucket       = "meta"
	finishedCompact  = "finishedCompactRev"
	scheduledCompact = "scheduledCompactRev"
)

const (
	metaPage = 0x04
	// noFreelist makes bbolt find the free pages when it opens the file. etcd always uses this mode.
	noFreelist = math.MaxUint64
	// maxRootSize limits the root and the bucket meta, which have less than a page in an etcd database.
	maxRootSize = 256 << 10
)

// Raise sets the revision of the database, and marks it as compacted. Every watch from an earlier revision then fails, so that its client
// lists the restored objects. etcdutl snapshot restore has flags for this, but Talos does not set them.
//
// Raise appends a new root page that contains the changed bucket, and writes both meta pages. No other page changes.
func (d *Database) Raise(revision int64) error {
	if revision <= d.Revision {
		return fmt.Errorf("cannot raise the revision from %d to %d", d.Revision, revision)
	}
	b, err := openBolt(d.file, d.size)
	if err != nil {
		return err
	}
	buckets, meta, err := b.readRoot()
	if err != nil {
		return err
	}
	encoded := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, uint64(revision)), '_'), 0)
	for _, key := range []string{finishedCompact, scheduledCompact} {
		meta = withEntry(meta, entry{key: []byte(key), value: encoded})
	}
	inline := append(make([]byte, bucketHeaderSize), encodeLeaf(meta)...)
	root := encodeLeaf(withEntry(buckets, entry{key: []byte(metaBucket), value: inline, isBucket: true}))
	overflow := uint64(len(root)-1) / b.pageSize
	root = append(root, make([]byte, (overflow+1)*b.pageSize-uint64(len(root)))...)
	le.PutUint64(root, b.pages)
	le.PutUint32(root[12:], uint32(overflow))
	b.root, b.pages, b.txID = b.pages, b.pages+overflow+1, b.txID+1
	for id, page := range map[uint64][]byte{b.root: root, 0: b.encodeMeta(0), 1: b.encodeMeta(1)} {
		if _, err := d.file.WriteAt(page, int64(id*b.pageSize)); err != nil {
			return fmt.Errorf("cannot write the temporary file: %w", err)
		}
	}
	d.Revision, d.size = revision, int64(b.pages*b.pageSize)
	return nil
}

// readRoot returns the top-level buckets, and the entries of the bucket meta.
func (b *boltFile) readRoot() (buckets, meta []entry, err error) {
	size := 0
	collect := func(all *[]entry, e entry) error {
		if size += elementSize + len(e.key) + len(e.value); size > maxRootSize {
			return errors.New("the metadata of the database is too large")
		}
		*all = append(*all, e)
		return nil
	}
	err = b.walk(b.root, 0, func(bucket entry) error {
		if string(bucket.key) != metaBucket {
			return collect(&buckets, bucket)
		}
		return b.walkBucket(bucket, func(e entry) error { return collect(&meta, e) })
	})
	return buckets, meta, err
}

// withEntry adds an entry to a sorted list, or replaces the entry with its key.
func withEntry(all []entry, e entry) []entry {
	i, found := slices.BinarySearchFunc(all, e, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	if found {
		return slices.Replace(all, i, i+1, e)
	}
	return slices.Insert(all, i, e)
}

// encodeLeaf returns a leaf page without an ID and without padding.
func encodeLeaf(all []entry) []byte {
	page := make([]byte, pageHeaderSize+len(all)*elementSize)
	le.PutUint16(page[8:], leafPage)
	le.PutUint16(page[10:], uint16(len(all)))
	for i, e := range all {
		at := pageHeaderSize + i*elementSize
		if e.isBucket {
			le.PutUint32(page[at:], bucketFlag)
		}
		le.PutUint32(page[at+4:], uint32(len(page)-at))
		le.PutUint32(page[at+8:], uint32(len(e.key)))
		le.PutUint32(page[at+12:], uint32(len(e.value)))
		page = slices.Concat(page, e.key, e.value)
	}
	return page
}

func (b *boltFile) encodeMeta(id uint64) []byte {
	page := make([]byte, pageHeaderSize+metaSize)
	le.PutUint64(page, id)
	le.PutUint16(page[8:], metaPage)
	m := page[pageHeaderSize:]
	le.PutUint32(m, boltMagic)
	le.PutUint32(m[4:], boltVersion)
	le.PutUint32(m[8:], uint32(b.pageSize))
	le.PutUint64(m[16:], b.root)
	le.PutUint64(m[32:], noFreelist)
	le.PutUint64(m[40:], b.pages)
	le.PutUint64(m[48:], b.txID)
	le.PutUint64(m[56:], metaChecksum(m))
	return page
}
