package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

// clockTolerance covers the difference between the clocks of the provider and of the control planes.
const clockTolerance = 10 * time.Minute

// Select returns the candidate with the most recent data. The candidates are ordered from the latest to the oldest. The result is zero if
// no candidate is usable, and a refusal if no candidate is known to be the most recent.
func Select(f facts.Cluster, candidates []Candidate) (Candidate, *guard.Refusal) {
	usable := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return c.Damage != "" || c.Foreign })
	if len(usable) == 0 {
		return Candidate{}, nil
	}
	var rivals []string
	for _, c := range usable {
		isNewest, isOutdated := true, false
		for _, other := range usable {
			order, known := compareData(f, c, other)
			isNewest, isOutdated = isNewest && known && order >= 0, isOutdated || (known && order < 0)
		}
		if isNewest {
			return c, nil
		}
		if !isOutdated {
			rivals = append(rivals, fmt.Sprintf("%s (%s)", c.Name, describeData(f, c.WrittenAt, c.Revision)))
		}
	}
	listed := cmp.Or(strings.Join(rivals, ", "), "all stored snapshots")
	return Candidate{}, guard.Refuse(reasons.SnapshotAmbiguous,
		"Cancel this operation, and create one that names a snapshot in spec.restore.snapshot",
		"The snapshots of TalosCluster %s cannot be ordered by the age of their data. Candidates: %s", f.Name, listed)
}

// compareData returns a positive number if a has newer data than b, and false if that is unknown. The time of a copy does not show the age
// of its data, because a member may have been down for weeks. If the ages contradict the revisions, either a clock was wrong or a restore
// with talosctl has reset the revision.
func compareData(f facts.Cluster, a, b Candidate) (order int, known bool) {
	byRevision := cmp.Compare(a.Revision, b.Revision)
	isComparable := a.Revision > 0 && b.Revision > 0 && hasSameHistory(f, a, b)
	switch {
	case a.Name == b.Name:
		return 0, true
	case isClearlyNewer(a, b):
		return 1, !isComparable || byRevision >= 0
	case isClearlyNewer(b, a):
		return -1, !isComparable || byRevision <= 0
	case !f.RestoredAt.IsZero() && a.TakenAt.After(f.RestoredAt) != b.TakenAt.After(f.RestoredAt):
		return a.TakenAt.Compare(b.TakenAt), true
	case isComparable:
		return byRevision, true
	}
	return a.WrittenAt.Compare(b.WrittenAt), !a.WrittenAt.IsZero() && !b.WrittenAt.IsZero()
}

// isClearlyNewer uses the fact that no data is newer than its snapshot.
func isClearlyNewer(a, b Candidate) bool {
	latest := b.WrittenAt
	if latest.IsZero() {
		latest = b.TakenAt
	}
	return a.WrittenAt.After(latest.Add(clockTolerance))
}

// hasSameHistory reports whether no recorded restore has reset the revision between two snapshots.
func hasSameHistory(f facts.Cluster, a, b Candidate) bool {
	switch {
	case a.ClusterID != b.ClusterID:
		return false
	case a.SavedBy != "" && a.SavedBy == b.SavedBy:
		return true
	case f.RestoredAt.IsZero():
		return f.Restored == ""
	}
	return a.TakenAt.After(f.RestoredAt) && b.TakenAt.After(f.RestoredAt)
}

// describeData states the age of the data in a snapshot. The age is rounded, so that the status rarely changes.
func describeData(f facts.Cluster, writtenAt time.Time, revision int64) string {
	const day = 24 * time.Hour
	text := "data from " + writtenAt.UTC().Format(time.RFC3339)
	switch age := f.TakenAt.Sub(writtenAt); {
	case writtenAt.IsZero():
		text = "data of unknown age"
	case age < 2*time.Hour:
		text += ", less than 2 hours old"
	case age < 2*day:
		text += fmt.Sprintf(", %d hours old", age/time.Hour)
	default:
		text += fmt.Sprintf(", %d days old", age/day)
	}
	if revision > 0 {
		text += fmt.Sprintf(", revision %d", revision)
	}
	return text
}
