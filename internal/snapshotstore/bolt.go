package snapshotstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
)

// These constants describe the bbolt file layout. Talos runs only on little-endian machines.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	pageHeaderSize   = 16
	elementSize      = 16
	bucketHeaderSize = 16
	metaSize         = 64

	branchPage = 0x01
	leafPage   = 0x02
	bucketFlag = 0x01

	minPageSize = 1 << 10
	maxPageSize = 64 << 10
	// maxNodeSize and maxDepth bound the memory that a corrupt file can make the reader allocate.
	maxNodeSize = 128 << 20
	maxDepth    = 32
)

var le = binary.LittleEndian

// A boltFile reads the B+tree of a bbolt database. The bbolt library is not used because it maps the file into memory and crashes the
// process on corrupt pages.
type boltFile struct {
	file     io.ReaderAt
	pageSize uint64
	// root is the first page of the tree, pages the number of pages in use, and txID the transaction that wrote both.
	root, pages, txID uint64
	visited           []bool
}

// An entry is a key and its value. The value of a bucket is a bucket header.
type entry struct {
	key, value []byte
	isBucket   bool
}

// openBolt selects the valid meta page with the latest transaction, as bbolt does.
func openBolt(file io.ReaderAt, size int64) (*boltFile, error) {
	b := readMeta(file, 0)
	for at := uint64(minPageSize); at <= maxPageSize; at *= 2 {
		second := readMeta(file, at)
		if second != nil && second.pageSize == at && (b == nil || (b.pageSize == at && second.txID > b.txID)) {
			b = second
		}
	}
	if b == nil {
		return nil, errors.New("it has no valid meta page")
	}
	if have := uint64(size) / b.pageSize; b.pages > have {
		return nil, fmt.Errorf("it ends after %d of %d pages", have, b.pages)
	}
	b.visited = make([]bool, b.pages)
	return b, nil
}

// readMeta returns nil unless there is a valid meta page at the offset.
func readMeta(file io.ReaderAt, at uint64) *boltFile {
	m := make([]byte, metaSize)
	if _, err := file.ReadAt(m, int64(at)+pageHeaderSize); err != nil {
		return nil
	}
	size := uint64(le.Uint32(m[8:]))
	if le.Uint32(m) != boltMagic || le.Uint32(m[4:]) != boltVersion || le.Uint64(m[56:]) != metaChecksum(m) ||
		size < minPageSize || size > maxPageSize {
		return nil
	}
	return &boltFile{file: file, pageSize: size, root: le.Uint64(m[16:]), pages: le.Uint64(m[40:]), txID: le.Uint64(m[48:])}
}

func metaChecksum(m []byte) uint64 {
	sum := fnv.New64a()
	_, _ = sum.Write(m[:56]) // A hash never fails.
	return sum.Sum64()
}

// forEach visits all entries of all top-level buckets in order. etcd does not nest buckets.
func (b *boltFile) forEach(visit func(bucket string, e entry) error) error {
	return b.walk(b.root, 0, inOrder(func(bucket entry) error {
		name := string(bucket.key)
		return b.walkBucket(bucket, func(e entry) error { return visit(name, e) })
	}))
}

func (b *boltFile) walkBucket(bucket entry, visit func(entry) error) error {
	if !bucket.isBucket || len(bucket.value) < bucketHeaderSize {
		return errors.New("its root has an entry that is not a bucket")
	}
	if root := le.Uint64(bucket.value); root != 0 {
		return b.walk(root, 0, inOrder(visit))
	}
	return walkLeaf(bucket.value[bucketHeaderSize:], inOrder(visit)) // A small bucket is stored inline.
}

// inOrder wraps visit and rejects keys that do not ascend.
func inOrder(visit func(entry) error) func(entry) error {
	var last []byte
	return func(e entry) error {
		if bytes.Compare(e.key, last) <= 0 {
			return errors.New("its keys are out of order")
		}
		last = append(last[:0], e.key...)
		return visit(e)
	}
}

func (b *boltFile) walk(id uint64, depth int, visit func(entry) error) error {
	page, err := b.readPage(id)
	if err != nil {
		return err
	}
	if le.Uint16(page[8:]) != branchPage {
		return walkLeaf(page, visit)
	}
	count := int(le.Uint16(page[10:]))
	if count == 0 || depth >= maxDepth || pageHeaderSize+count*elementSize > len(page) {
		return fmt.Errorf("branch page %d is invalid", id)
	}
	children := make([]uint64, count)
	for i := range children {
		children[i] = le.Uint64(page[pageHeaderSize+i*elementSize+8:])
	}
	for _, child := range children {
		if err := b.walk(child, depth+1, visit); err != nil {
			return err
		}
	}
	return nil
}

// readPage returns a page with its overflow pages. Each page may be read only once, which also rules out cycles.
func (b *boltFile) readPage(id uint64) ([]byte, error) {
	if id < 2 || id >= b.pages {
		return nil, fmt.Errorf("page %d is out of range", id)
	}
	at, header := int64(id*b.pageSize), make([]byte, pageHeaderSize)
	if _, err := b.file.ReadAt(header, at); err != nil {
		return nil, err
	}
	n := 1 + uint64(le.Uint32(header[12:]))
	if le.Uint64(header) != id || id+n > b.pages || n*b.pageSize > maxNodeSize {
		return nil, fmt.Errorf("page %d has an invalid header", id)
	}
	for i := id; i < id+n; i++ {
		if b.visited[i] {
			return nil, fmt.Errorf("page %d is referenced twice", i)
		}
		b.visited[i] = true
	}
	page := make([]byte, n*b.pageSize)
	_, err := b.file.ReadAt(page, at)
	return page, err
}

func walkLeaf(page []byte, visit func(entry) error) error {
	if len(page) < pageHeaderSize || le.Uint16(page[8:]) != leafPage {
		return errors.New("a page has an invalid type")
	}
	size := uint64(len(page))
	for i := range uint64(le.Uint16(page[10:])) {
		at := pageHeaderSize + i*elementSize
		if at+elementSize > size {
			return errors.New("a page has too many entries")
		}
		key := at + uint64(le.Uint32(page[at+4:]))
		value := key + uint64(le.Uint32(page[at+8:]))
		end := value + uint64(le.Uint32(page[at+12:]))
		if end > size {
			return errors.New("an entry exceeds its page")
		}
		if err := visit(entry{key: page[key:value], value: page[value:end], isBucket: le.Uint32(page[at:])&bucketFlag != 0}); err != nil {
			return err
		}
	}
	return nil
}
