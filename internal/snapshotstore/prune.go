package snapshotstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/restore"
)

// A Series is a group of rotating snapshots with its own retention count, so that one count never deletes the snapshots of another.
type Series string

const (
	// Automatic snapshots are those that the provider takes without a request.
	Automatic Series = "automatic"
	// Requested snapshots come from operations of users that set a retention count.
	Requested Series = "requested"
)

// hasAutomaticName reports whether the name ends with the minute at which the snapshot was due, and not with a date, for example.
func (s Snapshot) hasAutomaticName() bool {
	const year = 365 * 24 * time.Hour
	_, suffix, _ := strings.CutLast(s.Name, "-snapshot-")
	minute, err := strconv.ParseInt(suffix, 10, 32)
	return err == nil && s.TakenAt.Sub(time.Unix(minute*60, 0)).Abs() < year
}

// series returns the series of a snapshot, or an empty value if it is never pruned. Earlier releases recorded only that it rotates.
func (s Snapshot) series() Series {
	switch {
	case s.Series != "" || !s.Rotates:
		return s.Series
	case s.hasAutomaticName():
		return Automatic
	}
	return Requested
}

// Prune retains the latest keep snapshots that have the cluster ID and the series of s, and deletes the older ones. It also retains each
// snapshot that may have the newest data, and the pinned ones. It deletes each description first, so that a partially deleted snapshot is
// never listed.
func (k *Repository) Prune(ctx context.Context, l Listing, s Snapshot, keep int, pinned ...string) error {
	all := l.Of(s.ClusterID)
	for _, c := range restore.Newest(Candidates(all)) {
		pinned = append(slices.Clip(pinned), c.Name)
	}
	all = slices.DeleteFunc(all, func(other Snapshot) bool { return other.series() == "" || other.series() != s.series() })
	for _, old := range all[min(max(keep, 1), len(all)):] {
		if slices.Contains(pinned, old.Name) {
			continue
		}
		for _, name := range []string{path.Join(k.folder, old.Name+descriptionSuffix), k.file(old)} {
			if err := k.store.Delete(ctx, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("cannot delete snapshot %q, which exceeds the retention count of %d: %w", old.Name, keep, err)
			}
		}
	}
	return nil
}
