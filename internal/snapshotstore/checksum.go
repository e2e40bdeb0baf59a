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

// pageSize divides the size of each database of etcd.
const pageSize = 512

// A trailer tells whether a snapshot is whole: behind its database etcd sends the SHA-256 of it. A stream that broke off ends well too.
type trailer struct {
	hash hash.Hash
	last []byte // may be the trailer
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
		return fmt.Errorf("the snapshot is not whole: it ends after %d bytes", t.size)
	case !bytes.Equal(t.hash.Sum(nil), t.last):
		return errors.New("the snapshot is damaged: its hash is another one")
	}
	return nil
}

// A counter counts the bytes that are read from somebody.
type counter struct {
	from io.Reader
	n    int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += int64(n)
	return n, err
}
