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

// A Store keeps files by their names, which have slashes. A file that does not exist is an error that is fs.ErrNotExist.
type Store interface {
	// Put writes a file. If from fails, there is none.
	Put(ctx context.Context, name string, from io.Reader) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// Size of a file in bytes, as the store has it.
	Size(ctx context.Context, name string) (int64, error)
	// List the names of all files in a folder.
	List(ctx context.Context, folder string) ([]string, error)
	Delete(ctx context.Context, name string) error
}

// A Snapshot is what is known of one.
type Snapshot struct {
	Name string `json:"name"`
	// ClusterID is that of its cluster: with the PKI of another one, nobody can read what is in it.
	ClusterID string    `json:"clusterID"`
	TakenAt   time.Time `json:"takenAt"`
	// Machine whose member of etcd gave it.
	Machine string `json:"machine"`
	// Revision that etcd was at, at least; zero if nobody could tell.
	Revision int64 `json:"revision,omitempty"`
	// Size in bytes as etcd gave it, and SHA256 of its database.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// TalosVersion that the machine ran. An older one may not be able to read it.
	TalosVersion string `json:"talosVersion,omitempty"`
	// Encrypted is true if it takes a key to read it.
	Encrypted bool `json:"encrypted,omitempty"`
	// Rotates is true if it may be deleted once there are enough younger ones.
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

// A Keeper keeps the snapshots of one cluster.
type Keeper struct {
	store  Store
	folder string
	keys   Keys

	uploads *Uploads
	tenant  string
}

// NewKeeper returns one that keeps snapshots in a folder of a store.
func NewKeeper(s Store, folder string, k Keys) *Keeper {
	return &Keeper{store: s, folder: folder, keys: k, uploads: &Uploads{}}
}

// WithUploads makes the Keeper share an upload limit with other Keepers, and returns the Keeper.
func (k *Keeper) WithUploads(u *Uploads, tenant string) *Keeper {
	k.uploads, k.tenant = u, tenant
	return k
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

func (k *Keeper) file(s Snapshot) string {
	if s.External {
		return path.Join(k.folder, s.Name)
	}
	if s.Encrypted {
		return path.Join(k.folder, s.Name+encryptedSuffix)
	}
	return path.Join(k.folder, s.Name+plainSuffix)
}

// Take keeps what read writes, as etcd gives it. S says what is known of it so far.
func (k *Keeper) Take(ctx context.Context, s Snapshot, read func(ctx context.Context, to io.Writer) error) (Snapshot, error) {
	if err := k.uploads.start(ctx, k.tenant); err != nil { // This comes first, so that no etcd stream is open during the wait.
		return s, fmt.Errorf("cannot keep snapshot %q: %w", s.Name, err)
	}
	defer k.uploads.finish(k.tenant)
	s.Encrypted = k.keys.encrypts()
	whole := newTrailer()
	given, err := k.put(ctx, k.file(s), func(ctx context.Context, to io.Writer) error {
		if err := read(ctx, io.MultiWriter(to, whole)); err != nil {
			return err
		}
		return whole.check()
	})
	if err != nil {
		return s, fmt.Errorf("cannot keep snapshot %q: %w", s.Name, err)
	}
	size, err := k.store.Size(ctx, k.file(s))
	if err != nil {
		return s, fmt.Errorf("cannot see whether the store has snapshot %q: %w", s.Name, err)
	}
	if size != given {
		return s, fmt.Errorf("cannot keep snapshot %q: the store was given %d bytes and has %d", s.Name, given, size)
	}
	s.Size, s.SHA256 = whole.size, whole.sum()
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return s, fmt.Errorf("cannot describe snapshot %q: %w", s.Name, err)
	}
	if err := k.store.Put(ctx, path.Join(k.folder, s.Name+descriptionSuffix), bytes.NewReader(text)); err != nil {
		return s, fmt.Errorf("cannot describe snapshot %q: %w", s.Name, err)
	}
	return s, nil
}

// put what write writes into a file, encrypted if there are keys for that. It returns how many bytes the store was given.
func (k *Keeper) put(ctx context.Context, name string, write func(ctx context.Context, to io.Writer) error) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, to := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = to.CloseWithError(k.keys.seal(to, func(sealed io.Writer) error { return write(ctx, sealed) })) // It never fails itself.
	}()
	given := &counter{from: from}
	err := k.store.Put(ctx, name, given)
	cancel()
	_ = from.Close() // It never fails, and ends whoever still writes.
	<-ended
	return given.n, err
}

// Get returns the description of a snapshot, or of an external file with this name. If there is neither, the error is fs.ErrNotExist.
func (k *Keeper) Get(ctx context.Context, name string) (Snapshot, error) {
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

func (k *Keeper) readDescription(ctx context.Context, name string) (Snapshot, error) {
	s := Snapshot{}
	if name == "" || name != path.Base(name) {
		return s, fmt.Errorf("%q is no name of a snapshot", name)
	}
	f, err := k.store.Get(ctx, path.Join(k.folder, name+descriptionSuffix))
	if err != nil {
		return s, fmt.Errorf("cannot find snapshot %q: %w", name, err)
	}
	defer func() { _ = f.Close() }() // Nothing was written.
	data, err := io.ReadAll(io.LimitReader(f, maxDescription))
	if err == nil && json.Unmarshal(data, &s) != nil { // The cause may quote the response.
		err = fmt.Errorf("it is not a valid description of at most %d KiB", maxDescription>>10)
	}
	if err != nil {
		return Snapshot{}, fmt.Errorf("cannot read the description of snapshot %q: %w", name, err)
	}
	s.Name = name
	return s, nil
}

// List all snapshots of the cluster, the youngest first.
func (k *Keeper) List(ctx context.Context) ([]Snapshot, error) { return k.list(ctx, "") }

// Copies returns the copies that one restore has saved, the latest first.
func (k *Keeper) Copies(ctx context.Context, savedBy string) ([]Snapshot, error) {
	all, err := k.list(ctx, savedBy)
	return slices.DeleteFunc(all, func(s Snapshot) bool { return s.Copy.SavedBy != savedBy }), err
}

func (k *Keeper) list(ctx context.Context, prefix string) ([]Snapshot, error) {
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
			continue // It was deleted meanwhile.
		}
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Snapshot) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(a.Name, b.Name)) })
	return all, nil
}

// Read writes a snapshot to somebody, as etcd gave it. An error, which may come after the last byte, says that it is not whole.
func (k *Keeper) Read(ctx context.Context, s Snapshot, to io.Writer) error {
	f, err := k.store.Get(ctx, k.file(s))
	if err != nil {
		return fmt.Errorf("cannot get snapshot %q: %w", s.Name, err)
	}
	defer func() { _ = f.Close() }() // Nothing was written.
	open, err := k.keys.open(f, s.Encrypted)
	if err != nil {
		return fmt.Errorf("cannot decrypt snapshot %q: %w", s.Name, err)
	}
	whole := newTrailer()
	if _, err := io.Copy(io.MultiWriter(to, whole), open); err != nil {
		return fmt.Errorf("cannot read snapshot %q: %w", s.Name, err)
	}
	if err := whole.check(); err != nil || (!s.External && whole.sum() != s.SHA256) {
		return fmt.Errorf("snapshot %q is damaged: %w", s.Name, cmp.Or(err, errors.New("it is not the one that was taken")))
	}
	return nil
}

// Prune deletes the oldest of those that rotate, so that only so many are left. What describes one goes first: a snapshot half deleted is
// none.
func (k *Keeper) Prune(ctx context.Context, keep int) error {
	all, err := k.List(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s Snapshot) bool { return !s.Rotates })
	for _, s := range all[min(max(keep, 1), len(all)):] {
		for _, name := range []string{path.Join(k.folder, s.Name+descriptionSuffix), k.file(s)} {
			if err := k.store.Delete(ctx, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("cannot delete snapshot %q, which is older than the %d to keep: %w", s.Name, keep, err)
			}
		}
	}
	return nil
}
