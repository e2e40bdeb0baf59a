// Package snapshotstore stores etcd snapshots outside their clusters and reads them. It must never list an incomplete snapshot, so it
// writes the description last, after the store has all the data.
package snapshotstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"time"
)

// A Store stores files under slash-separated names. The error for a missing file matches fs.ErrNotExist.
type Store interface {
	// Put writes a file. If reading the data fails, no file is created.
	Put(ctx context.Context, name string, from io.Reader) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// Size returns the stored size of a file in bytes.
	Size(ctx context.Context, name string) (int64, error)
	// List returns the names of all files in a folder.
	List(ctx context.Context, folder string) ([]string, error)
	Delete(ctx context.Context, name string) error
}

// A Snapshot describes a stored etcd snapshot.
type Snapshot struct {
	Name string `json:"name"`
	// ClusterID identifies the source cluster. The data is unusable with the PKI of another cluster.
	ClusterID string    `json:"clusterID"`
	TakenAt   time.Time `json:"takenAt"`
	// WrittenAt is when the data was last written, which can be long before the snapshot. It is zero if unknown.
	WrittenAt time.Time `json:"writtenAt,omitzero"`
	// Machine is the machine whose etcd member provided the snapshot.
	Machine string `json:"machine"`
	// Revision is the etcd revision of the data. It is zero if unknown.
	Revision int64 `json:"revision,omitempty"`
	// IsInspected is true if the revision and the age were read from the data. Earlier releases read them from the Kubernetes API.
	IsInspected bool `json:"inspected,omitempty"`
	// Serving is true if the source member belonged to the only etcd cluster with quorum.
	Serving bool `json:"serving,omitempty"`
	// RestoredFrom is set in the first snapshot of a history. It names the snapshot that a restore has raised the revision of.
	RestoredFrom string `json:"restoredFrom,omitempty"`
	// Size is the unencrypted size in bytes. SHA256 is the checksum of the database.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// TalosVersion is the Talos version of the machine. An older version may be unable to read the snapshot.
	TalosVersion string `json:"talosVersion,omitempty"`
	// Encrypted is true if the snapshot is encrypted.
	Encrypted bool `json:"encrypted,omitempty"`
	// Rotates is true if the snapshot may be pruned when enough newer snapshots exist.
	Rotates bool `json:"rotates,omitempty"`
	// Series is the group of rotating snapshots that share one retention count.
	Series Series `json:"series,omitempty"`
	// Copy is set if a restore saved the snapshot before it wiped the machine.
	Copy Copy `json:"copy,omitzero"`
	// File names the data of a snapshot that has no readable description, such as a file from talosctl that a user has put into the store.
	// Its cluster, revision and checksum are unknown.
	File string `json:"-"`
}

// A Copy describes etcd data that a restore saved before it wiped a machine.
type Copy struct {
	// SavedBy identifies the restore. It is a prefix of the snapshot name.
	SavedBy string `json:"savedBy"`
	// BootID, Responds and Index record the state of the etcd member before the copy started.
	BootID   string `json:"bootID"`
	Responds bool   `json:"responds,omitempty"`
	Index    uint64 `json:"index,omitempty"`
	// Covers lists the member IDs of the etcd cluster if that cluster was serving.
	Covers []uint64 `json:"covers,omitempty"`
	// Damage describes why etcd cannot be recovered from the copy. It is empty for an intact copy.
	Damage string `json:"damage,omitempty"`
	// Foreign is true if the data belongs to another etcd cluster.
	Foreign bool `json:"foreign,omitempty"`
}

// A Repository manages the stored snapshots of one cluster.
type Repository struct {
	store  Store
	folder string
	keys   Keys
}

// NewRepository returns a Repository that stores snapshots in a folder of a Store.
func NewRepository(s Store, folder string, k Keys) *Repository {
	return &Repository{store: s, folder: folder, keys: k}
}

const (
	descriptionSuffix = ".json"
	plainSuffix       = ".db"
	encryptedSuffix   = ".db.age"

	// externalSuffix and externalEncryptedSuffix end the names of files from talosctl. The provider never writes such files, so an
	// incomplete upload of the provider cannot be mistaken for one.
	externalSuffix          = ".snapshot"
	externalEncryptedSuffix = ".snapshot.age"
)

func (k *Repository) file(s Snapshot) string {
	if s.File != "" {
		return path.Join(k.folder, s.File)
	}
	if s.Encrypted {
		return path.Join(k.folder, s.Name+encryptedSuffix)
	}
	return path.Join(k.folder, s.Name+plainSuffix)
}

// Take stores the etcd snapshot that read writes and verifies its checksum. It returns s with the size, checksum and encryption set.
func (k *Repository) Take(ctx context.Context, s Snapshot, read func(ctx context.Context, to io.Writer) error) (Snapshot, error) {
	s.Encrypted = k.keys.hasRecipients()
	checksum := newTrailer()
	uploaded, err := k.put(ctx, k.file(s), func(ctx context.Context, to io.Writer) error {
		if err := read(ctx, io.MultiWriter(to, checksum)); err != nil {
			return err
		}
		return checksum.check()
	})
	if err != nil {
		return s, fmt.Errorf("cannot store snapshot %q: %w", s.Name, err)
	}
	size, err := k.store.Size(ctx, k.file(s))
	if err != nil {
		return s, fmt.Errorf("cannot verify the stored size of snapshot %q: %w", s.Name, err)
	}
	if size != uploaded {
		return s, fmt.Errorf("cannot store snapshot %q: uploaded %d bytes, but the store reports %d", s.Name, uploaded, size)
	}
	s.Size, s.SHA256 = checksum.size, checksum.sum()
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return s, fmt.Errorf("cannot encode the description of snapshot %q: %w", s.Name, err)
	}
	if err := k.store.Put(ctx, path.Join(k.folder, s.Name+descriptionSuffix), bytes.NewReader(text)); err != nil {
		return s, fmt.Errorf("cannot store the description of snapshot %q: %w", s.Name, err)
	}
	return s, nil
}

// put streams the output of write to a file, and encrypts it if recipients are configured. It returns the number of uploaded bytes.
func (k *Repository) put(ctx context.Context, name string, write func(ctx context.Context, to io.Writer) error) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, to := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = to.CloseWithError(k.keys.encrypt(to, func(encrypted io.Writer) error { return write(ctx, encrypted) })) // This never fails.
	}()
	uploaded := &countingReader{from: from}
	err := k.store.Put(ctx, name, uploaded)
	cancel()
	_ = from.Close() // This never fails, and it unblocks the writer.
	<-ended
	return uploaded.n, err
}

// Save stores a database as the snapshot s, with the revision and the age of its data.
func (k *Repository) Save(ctx context.Context, s Snapshot, db *Database) (Snapshot, error) {
	s.Revision, s.WrittenAt, s.IsInspected = db.Revision, db.WrittenAt, true
	return k.Take(ctx, s, db.WriteSnapshot)
}

// open returns the decrypted content of a snapshot, and the file to close.
func (k *Repository) open(ctx context.Context, s Snapshot) (io.Reader, io.Closer, error) {
	f, err := k.store.Get(ctx, k.file(s))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot get snapshot %q: %w", s.Name, err)
	}
	plain, err := k.keys.decrypt(f, s.Encrypted)
	if err != nil {
		_ = f.Close() // The file is read-only.
		return nil, nil, fmt.Errorf("cannot decrypt snapshot %q: %w", s.Name, err)
	}
	return plain, f, nil
}

// CheckKey returns an error unless the data of a snapshot exists and a key decrypts it. It reads only the start of the file.
func (k *Repository) CheckKey(ctx context.Context, s Snapshot) error {
	_, f, err := k.open(ctx, s)
	if err != nil {
		return err
	}
	return f.Close()
}

// Read writes a decrypted snapshot and verifies its checksum. The output is invalid if Read returns an error, which can happen after the
// last byte is written.
func (k *Repository) Read(ctx context.Context, s Snapshot, to io.Writer) error {
	open, f, err := k.open(ctx, s)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // The file is read-only.
	checksum := newTrailer()
	if _, err := io.Copy(io.MultiWriter(to, checksum), open); err != nil {
		return fmt.Errorf("cannot read snapshot %q: %w", s.Name, err)
	}
	if err := checksum.check(); err != nil || (s.File == "" && checksum.sum() != s.SHA256) {
		return fmt.Errorf("snapshot %q is corrupt: %w", s.Name, cmp.Or(err, errors.New("the checksum differs from the recorded checksum")))
	}
	return nil
}
