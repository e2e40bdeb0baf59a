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
	"io/fs"
	"path"
	"slices"
	"strings"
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
	// Revision is a lower bound of the etcd revision in the snapshot. It is zero if unknown.
	Revision int64 `json:"revision,omitempty"`
	// IsInspected is true for a regular snapshot whose revision and age were read from its data, and not from the Kubernetes API.
	IsInspected bool `json:"inspected,omitempty"`
	// Size is the unencrypted size in bytes. SHA256 is the checksum of the database.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// TalosVersion is the Talos version of the machine. An older version may be unable to read the snapshot.
	TalosVersion string `json:"talosVersion,omitempty"`
	// Encrypted is true if the snapshot is encrypted.
	Encrypted bool `json:"encrypted,omitempty"`
	// Rotates is true if the snapshot may be pruned when enough newer snapshots exist.
	Rotates bool `json:"rotates,omitempty"`
	// Copy is set if a restore saved the snapshot before it wiped the machine.
	Copy Copy `json:"copy,omitzero"`
	// External is true for a file from talosctl that a user has put into the store. Only its name and encryption are known.
	External bool `json:"-"`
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

	// maxDescription is about ten times the size of a description. A listing holds all descriptions in memory.
	maxDescription = 8 << 10
)

func (k *Repository) file(s Snapshot) string {
	if s.External {
		return path.Join(k.folder, s.Name)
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

// Get returns the description of a snapshot, or of an external file with this name. If there is neither, the error is fs.ErrNotExist.
func (k *Repository) Get(ctx context.Context, name string) (Snapshot, error) {
	s, err := k.readDescription(ctx, name)
	encrypted := strings.HasSuffix(name, externalEncryptedSuffix)
	if !errors.Is(err, fs.ErrNotExist) || (!encrypted && !strings.HasSuffix(name, externalSuffix)) {
		return s, err
	}
	s = Snapshot{Name: name, External: true, Encrypted: encrypted}
	if _, err := k.store.Size(ctx, k.file(s)); err != nil {
		return Snapshot{}, fmt.Errorf("cannot find snapshot %q: %w", name, err)
	}
	return s, nil
}

func (k *Repository) readDescription(ctx context.Context, name string) (Snapshot, error) {
	s := Snapshot{}
	if name == "" || name != path.Base(name) {
		return s, fmt.Errorf("%q is not a valid snapshot name", name)
	}
	f, err := k.store.Get(ctx, path.Join(k.folder, name+descriptionSuffix))
	if err != nil {
		return s, fmt.Errorf("cannot find snapshot %q: %w", name, err)
	}
	defer func() { _ = f.Close() }() // The file is read-only.
	data, err := io.ReadAll(io.LimitReader(f, maxDescription))
	if err == nil && json.Unmarshal(data, &s) != nil { // The cause may quote the response.
		err = fmt.Errorf("the file is invalid or larger than %d KiB", maxDescription>>10)
	}
	if err != nil {
		return Snapshot{}, fmt.Errorf("cannot read the description of snapshot %q: %w", name, err)
	}
	s.Name = name
	return s, nil
}

// List returns all snapshots of the cluster, newest first.
func (k *Repository) List(ctx context.Context) ([]Snapshot, error) { return k.list(ctx, "") }

// Copies returns the copies that one restore has saved, newest first.
func (k *Repository) Copies(ctx context.Context, savedBy string) ([]Snapshot, error) {
	all, err := k.list(ctx, savedBy)
	return slices.DeleteFunc(all, func(s Snapshot) bool { return s.Copy.SavedBy != savedBy }), err
}

func (k *Repository) list(ctx context.Context, prefix string) ([]Snapshot, error) {
	names, err := k.store.List(ctx, k.folder)
	if err != nil {
		return nil, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	var all []Snapshot
	for _, n := range names {
		name, ok := strings.CutSuffix(path.Base(n), descriptionSuffix)
		if !ok || !strings.HasPrefix(name, prefix) {
			continue
		}
		s, err := k.readDescription(ctx, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // The snapshot was deleted after the listing.
		}
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Snapshot) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(a.Name, b.Name)) })
	return all, nil
}

// Read writes a decrypted snapshot and verifies its checksum. The output is invalid if Read returns an error, which can happen after the
// last byte is written.
func (k *Repository) Read(ctx context.Context, s Snapshot, to io.Writer) error {
	f, err := k.store.Get(ctx, k.file(s))
	if err != nil {
		return fmt.Errorf("cannot get snapshot %q: %w", s.Name, err)
	}
	defer func() { _ = f.Close() }() // The file is read-only.
	open, err := k.keys.decrypt(f, s.Encrypted)
	if err != nil {
		return fmt.Errorf("cannot decrypt snapshot %q: %w", s.Name, err)
	}
	checksum := newTrailer()
	if _, err := io.Copy(io.MultiWriter(to, checksum), open); err != nil {
		return fmt.Errorf("cannot read snapshot %q: %w", s.Name, err)
	}
	if err := checksum.check(); err != nil || (!s.External && checksum.sum() != s.SHA256) {
		return fmt.Errorf("snapshot %q is corrupt: %w", s.Name, cmp.Or(err, errors.New("the checksum differs from the recorded checksum")))
	}
	return nil
}

// Prune deletes the oldest rotating snapshots and retains the newest keep snapshots, or at least one. It deletes each description first,
// so that a partially deleted snapshot is never listed.
func (k *Repository) Prune(ctx context.Context, keep int) error {
	all, err := k.List(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s Snapshot) bool { return !s.Rotates })
	for _, s := range all[min(max(keep, 1), len(all)):] {
		for _, name := range []string{path.Join(k.folder, s.Name+descriptionSuffix), k.file(s)} {
			if err := k.store.Delete(ctx, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("cannot delete snapshot %q, which exceeds the retention count of %d: %w", s.Name, keep, err)
			}
		}
	}
	return nil
}
