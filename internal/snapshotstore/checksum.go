package snapshotstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
)

// pageSize divides the size of every etcd database.
const pageSize = 512

// A trailer verifies the SHA-256 that etcd appends to a snapshot. The check is needed because a truncated stream can end without an
// error.
type trailer struct {
	hash hash.Hash
	last []byte // The last bytes written, which may be the checksum.
	size int64
}

func newTrailer() *trailer { return &trailer{hash: sha256.New()} }

func (t *trailer) Write(p []byte) (int, error) {
	t.size += int64(len(p))
	t.last = append(t.last, p...)
	if n := len(t.last) - sha256.Size; n > 0 {
		t.hash.Write(t.last[:n])
		t.last = append(t.last[:0], t.last[n:]...)
	}
	return len(p), nil
}

func (t *trailer) sum() string { return hex.EncodeToString(t.last) }

func (t *trailer) check() error {
	switch {
	case t.size == 0:
		return errors.New("the snapshot is empty")
	case t.size%pageSize != sha256.Size:
		return fmt.Errorf("the snapshot is truncated after %d bytes", t.size)
	case !bytes.Equal(t.hash.Sum(nil), t.last):
		return errors.New("the snapshot is corrupt: checksum mismatch")
	}
	return nil
}

// A countingReader counts the bytes that are read through it.
type countingReader struct {
	from io.Reader
	n    int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += int64(n)
	return n, err
}
