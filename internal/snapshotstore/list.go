package snapshotstore

import (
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

const (
	// maxDescription is about ten times the size of a description. A listing holds all descriptions in memory.
	maxDescription = 8 << 10
	// nameTime is the format of the time with which the name of a snapshot starts.
	nameTime = "20060102T150405Z"
)

var errInvalidDescription = fmt.Errorf("the file is invalid or larger than %d KiB", maxDescription>>10)

// Name returns the name of a snapshot that was requested at a time.
func Name(at time.Time, suffix string) string { return at.UTC().Format(nameTime) + "-" + suffix }

// Get returns the snapshot or the file from talosctl with this name. If there is neither, the error is fs.ErrNotExist.
func (k *Repository) Get(ctx context.Context, name string) (Snapshot, error) {
	s, err := k.readDescription(ctx, name)
	var files []string
	switch {
	case errors.Is(err, errInvalidDescription):
		files = []string{name + encryptedSuffix, name + plainSuffix}
	case errors.Is(err, fs.ErrNotExist) && isExternal(name):
		files = []string{name}
	}
	for _, file := range files {
		if _, err := k.store.Size(ctx, path.Join(k.folder, file)); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return Snapshot{}, fmt.Errorf("cannot find snapshot %q: %w", name, err)
		}
		prefix, _, _ := strings.Cut(name, "-")
		at, _ := time.Parse(nameTime, prefix) // Zero means unknown.
		return Snapshot{Name: name, File: file, TakenAt: at, Encrypted: path.Ext(file) == ".age"}, nil
	}
	return s, err
}

func isExternal(name string) bool {
	return strings.HasSuffix(name, externalSuffix) || strings.HasSuffix(name, externalEncryptedSuffix)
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
	if err == nil && (json.Unmarshal(data, &s) != nil || s.SHA256 == "") { // The cause may quote the response.
		err = errInvalidDescription
	}
	if err != nil {
		return Snapshot{}, fmt.Errorf("cannot read the description of snapshot %q: %w", name, err)
	}
	s.Name = name
	return s, nil
}

// A Listing is the content of the folder of a cluster.
type Listing struct {
	// Snapshots are ordered from the latest to the oldest. Clusters that had the same name share the folder.
	Snapshots []Snapshot
	// Invalid names the files that have the suffix of a description and other content.
	Invalid []string
	// External names the files from talosctl, which are used only by name.
	External []string
}

// Warning describes the invalid files, or is nil.
func (l Listing) Warning() error {
	if len(l.Invalid) == 0 {
		return nil
	}
	return fmt.Errorf("skipped files in the snapshot store that are not valid descriptions: %d, such as %q", len(l.Invalid), l.Invalid[0])
}

// Of returns the snapshots that may have data of the cluster with an ID, from the latest to the oldest.
func (l Listing) Of(clusterID string) []Snapshot {
	return slices.DeleteFunc(slices.Clone(l.Snapshots), func(s Snapshot) bool { return s.ClusterID != clusterID && s.File == "" })
}

// List returns the content of the folder. It fails if the store does not return a file, because that file may describe the newest data.
func (k *Repository) List(ctx context.Context) (Listing, error) { return k.list(ctx, "") }

// Copies returns the copies that one restore has saved, newest first.
func (k *Repository) Copies(ctx context.Context, savedBy string) ([]Snapshot, error) {
	l, err := k.list(ctx, savedBy)
	return slices.DeleteFunc(l.Snapshots, func(s Snapshot) bool { return s.Copy.SavedBy != savedBy }), err
}

func (k *Repository) list(ctx context.Context, prefix string) (Listing, error) {
	names, err := k.store.List(ctx, k.folder)
	if err != nil {
		return Listing{}, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	var l Listing
	for _, n := range names {
		if isExternal(n) {
			l.External = append(l.External, path.Base(n))
		}
		name, ok := strings.CutSuffix(path.Base(n), descriptionSuffix)
		if !ok || name == "" || name[0] == '.' || !strings.HasPrefix(name, prefix) { // macOS adds a hidden file for each file that it copies.
			continue
		}
		switch s, err := k.Get(ctx, name); {
		case errors.Is(err, fs.ErrNotExist): // The snapshot was deleted after the listing.
		case errors.Is(err, errInvalidDescription):
			l.Invalid = append(l.Invalid, path.Base(n))
		case err != nil:
			return Listing{}, err
		default:
			l.Snapshots = append(l.Snapshots, s)
		}
	}
	slices.SortFunc(l.Snapshots, func(a, b Snapshot) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(a.Name, b.Name)) })
	return l, nil
}
