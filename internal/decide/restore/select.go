package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

const (
	// clockTolerance covers the difference between the clocks of the provider and of the control planes.
	clockTolerance = 10 * time.Minute
	// revisionMargin covers the writes after the last snapshot if the clock of the provider is behind.
	revisionMargin = 1_000_000_000
	// maxRevision keeps a wrong number in the store from causing an overflow.
	maxRevision = 1 << 62
	// maxRivals limits the snapshots that a refusal names.
	maxRivals = 5
	// maxCompared keeps the selection linear among ambiguous snapshots. Earlier ones remain candidates, so the result stays ambiguous.
	maxCompared = 100
)

// FirstRevision returns the revision of a history that a restore starts now. highest is the highest revision in the store.
//
// The store does not show the last revision that a client has seen. But etcd cannot commit a million writes per second, so no history
// overtakes the Unix time in microseconds.
func FirstRevision(now time.Time, highest int64) int64 {
	return max(now.UnixMicro(), min(highest, maxRevision)+revisionMargin)
}

// Select returns the candidate with the newest data among the snapshots of one cluster ID. The result is zero if no candidate is usable,
// and a refusal if no candidate is known to be the newest.
func Select(now time.Time, candidates []Candidate) (Candidate, *guard.Refusal) {
	newest := Newest(candidates)
	switch {
	case len(newest) == 0:
		return Candidate{}, nil
	case len(newest) == 1 && !newest[0].External:
		return newest[0], nil
	}
	var rivals []string
	for _, c := range newest[max(len(newest)-maxRivals, 0):] {
		rivals = append(rivals, fmt.Sprintf("%s (%s)", c.Name, DescribeData(now, c)))
	}
	return Candidate{}, guard.Refuse(reasons.SnapshotAmbiguous,
		"Cancel this operation, and create one that names a snapshot in spec.restore.snapshot",
		"It is unknown which snapshot has the newest data. Candidates: %s", strings.Join(rivals, ", "))
}

// Newest returns the usable candidates that may have the newest data, in the order in which they were taken.
func Newest(candidates []Candidate) []Candidate {
	usable := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return c.Damage != "" || c.Foreign })
	slices.SortStableFunc(usable, func(a, b Candidate) int {
		return cmp.Or(a.TakenAt.Compare(b.TakenAt), cmp.Compare(a.Revision, b.Revision))
	})
	var newest []Candidate
	for _, c := range usable {
		if latest := c.TakenAt.Add(clockTolerance); c.WrittenAt.After(latest) { // The clock of a control plane was far ahead.
			c.WrittenAt = latest
		}
		skipped := 0
		if !c.IsServing && !c.StartsHistory {
			skipped = max(len(newest)-maxCompared, 0)
		}
		if rivals := newest[skipped:]; !slices.ContainsFunc(rivals, func(earlier Candidate) bool { return isOutdated(c, earlier) }) {
			rivals = slices.DeleteFunc(rivals, func(earlier Candidate) bool { return supersedes(c, earlier) })
			newest = append(newest[:skipped+len(rivals)], c)
		}
	}
	return newest
}

// isOutdated reports whether a snapshot has older data than one that was taken earlier, because its member was down or lagged behind. If
// the data has a lower revision but was written later, a history has started without a raised revision: a new etcd cluster, or a restore
// with talosctl.
func isOutdated(later, earlier Candidate) bool {
	writtenAt := earlier.WrittenAt
	if earlier.StartsHistory {
		writtenAt = earlier.TakenAt
	}
	return later.Revision > 0 && later.Revision < earlier.Revision && !later.WrittenAt.After(writtenAt)
}

// supersedes reports whether a snapshot that is not outdated has the newer data. The data of a member without quorum can belong to any
// history, so its revision and its age must agree.
func supersedes(later, earlier Candidate) bool {
	switch {
	case later.StartsHistory, later.IsServing:
		return true
	case later.Revision == 0, earlier.Revision == 0:
		return later.WrittenAt.After(earlier.TakenAt.Add(clockTolerance))
	}
	return later.Revision >= earlier.Revision && (later.WrittenAt.IsZero() || !later.WrittenAt.Add(clockTolerance).Before(earlier.WrittenAt))
}

// DescribeData states the time, the age and the revision of the data in a snapshot. The age changes the status once per minute.
func DescribeData(now time.Time, c Candidate) string {
	text := "data of unknown age"
	if !c.WrittenAt.IsZero() {
		const hour, day = 60, 24 * 60
		minutes := max(now.Sub(c.WrittenAt)/time.Minute, 0)
		age := fmt.Sprintf("%dd%dh%dm", minutes/day, minutes%day/hour, minutes%hour)
		text = fmt.Sprintf(
			"data from %s, %s old",
			c.WrittenAt.UTC().Format(time.RFC3339),
			strings.TrimPrefix(strings.TrimPrefix(age, "0d"), "0h"),
		)
	}
	if c.Revision > 0 {
		text += fmt.Sprintf(", revision %d", c.Revision)
	}
	return text
}
