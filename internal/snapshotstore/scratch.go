package snapshotstore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
)

// A scratchFile is a temporary file that is encrypted with a key in memory. The disk blocks of a deleted file outlive the process, but
// they are useless without that key.
type scratchFile struct {
	file *os.File
	key  cipher.Block
}

func newScratchFile() (*scratchFile, error) {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // This never fails.
	key, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp("", "etcd-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary file: %w", err)
	}
	_ = os.Remove(file.Name()) // A crash then leaves no file. Windows refuses this while the file is open.
	return &scratchFile{file: file, key: key}, nil
}

// crypt encrypts or decrypts the bytes at an offset of the file.
func (f *scratchFile) crypt(to, from []byte, offset int64) {
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(offset/aes.BlockSize))
	stream := cipher.NewCTR(f.key, counter[:])
	stream.XORKeyStream(skipped[:], skipped[:offset%aes.BlockSize])
	stream.XORKeyStream(to, from)
}

func (f *scratchFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.file.ReadAt(p, offset)
	f.crypt(p, p[:n], offset)
	return n, err
}

func (f *scratchFile) WriteAt(p []byte, offset int64) (int, error) {
	encrypted := make([]byte, len(p))
	f.crypt(encrypted, p, offset)
	return f.file.WriteAt(encrypted, offset)
}

func (f *scratchFile) close() { _, _ = f.file.Close(), os.Remove(f.file.Name()) } // The content is no longer needed.
