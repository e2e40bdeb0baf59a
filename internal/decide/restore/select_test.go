package restore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

const day = 24 * time.Hour

func ago(d time.Duration) time.Time { return fixture.TakenAt.Add(-d) }

func TestSelect(t *testing.T) {
	own := func(name string, revision int64) Candidate {
		return Candidate{Name: name, TakenAt: ago(0), Revision: revision, SavedBy: "own"}
	}
	aged := func(c Candidate, age time.Duration) Candidate { c.WrittenAt = ago(age); return c }
	nightly := aged(Candidate{Name: "nightly", TakenAt: ago(day), Revision: 50}, day)
	weekly := aged(Candidate{Name: "weekly", TakenAt: ago(7 * day), Revision: 40}, 7*day)
	damaged := Candidate{Name: "damaged", Revision: 99, SavedBy: "own", Damage: "truncated"}
	recorded, unrecorded := facts.Cluster{Restored: "old", RestoredAt: ago(90 * day)}, facts.Cluster{Restored: "old"}
	for name, tc := range map[string]struct {
		f             facts.Cluster
		candidates    []Candidate
		want, refusal string
	}{
		"EmptyStore":                {},
		"OnlyUnusable":              {candidates: []Candidate{damaged}},
		"LatestRegular":             {candidates: []Candidate{damaged, nightly, weekly}, want: "nightly"},
		"HighestRevision":           {candidates: []Candidate{own("cp-2", 70), own("cp-1", 80), nightly}, want: "cp-1"},
		"StaleSurvivor":             {candidates: []Candidate{own("cp-1", 10), nightly}, want: "nightly"},
		"EqualRevision":             {candidates: []Candidate{own("cp-1", 50), nightly}, want: "cp-1"},
		"StaleSurvivorAfterRestore": {f: recorded, candidates: []Candidate{own("cp-1", 10), nightly}, want: "nightly"},
		"StaleByAge":                {f: unrecorded, candidates: []Candidate{aged(own("cp-1", 99), 21*day), nightly}, want: "nightly"},
		"RevisionWasReset": {
			f: facts.Cluster{Restored: "weekly", RestoredAt: ago(time.Hour)}, candidates: []Candidate{own("cp-1", 10), nightly}, want: "cp-1",
		},
		"TimeOfRestoreUnknown": {
			f: unrecorded, candidates: []Candidate{own("cp-1", 10), nightly, weekly},
			refusal: "cp-1 (data of unknown age, revision 10), nightly (data from " + ago(day).Format(time.RFC3339) + ", 24 hours old, revision 50).",
		},
		"RevisionUnknown": {
			candidates: []Candidate{aged(own("cp-1", 10), 21*day), {Name: "offline", TakenAt: ago(day)}}, refusal: "21 days old",
		},
		"CopiesAfterUnrecordedRestore": {f: unrecorded, candidates: []Candidate{own("cp-2", 70), own("cp-1", 80)}, want: "cp-1"},
		"WrongClock":                   {candidates: []Candidate{aged(own("cp-1", 99), 21*day), nightly}, refusal: "cp-1"},
		"EarlierCluster":               {candidates: []Candidate{nightly, {Name: "old", ClusterID: "other", TakenAt: ago(9 * day), Revision: 99}}, want: "nightly"},
		"RecentRival":                  {candidates: []Candidate{{Name: "offline", TakenAt: ago(0)}, aged(own("cp-1", 10), 0)}, refusal: "less than 2 hours"},
	} {
		t.Run(name, func(t *testing.T) {
			tc.f.TakenAt = fixture.TakenAt
			got, refusal := Select(tc.f, tc.candidates)
			if got.Name != tc.want || (refusal == nil) != (tc.refusal == "") || (refusal != nil && !strings.Contains(refusal.Error(), tc.refusal)) {
				t.Errorf("Select() = %q, %v; want %q, %q", got.Name, refusal, tc.want, tc.refusal)
			}
		})
	}
}

// A history is the store of a cluster, with the true time of the data in each snapshot.
type history struct {
	f          facts.Cluster
	candidates []Candidate
	written    map[string]time.Time
}

// newHistory simulates one event per day: a snapshot or a restore. Then survivors that failed since the last restore are copied.
func newHistory(random *rand.Rand, hasAge func() bool) history {
	h := history{written: map[string]time.Time{}}
	revision, states := int64(1), []Candidate(nil)
	add := func(c Candidate) {
		if c.Name = fmt.Sprint(len(h.candidates)); !hasAge() {
			h.written[c.Name], c.WrittenAt = c.WrittenAt, time.Time{}
		} else {
			h.written[c.Name] = c.WrittenAt
		}
		h.candidates = slices.Insert(h.candidates, 0, c)
	}
	isRecorded := random.IntN(2) == 0
	for days := 10; days > 0; days-- {
		now := ago(time.Duration(days) * day)
		if random.IntN(5) == 0 {
			h.f.Restored, revision, states = "earlier", 1+random.Int64N(revision), nil
			if isRecorded {
				h.f.RestoredAt = now.Add(-time.Hour)
			}
		}
		revision += 1 + random.Int64N(100)
		if states = append(states, Candidate{TakenAt: now, WrittenAt: now, Revision: revision}); random.IntN(2) == 0 {
			add(states[len(states)-1])
		}
	}
	for range random.IntN(3) {
		c := states[random.IntN(len(states))]
		c.TakenAt, c.SavedBy = ago(0), "own"
		add(c)
	}
	return h
}

// TestSelectNeverPrefersOldData checks I21 for restores. Snapshots that state the age of their data must also never cause a refusal.
func TestSelectNeverPrefersOldData(t *testing.T) {
	for seed := range uint64(4000) {
		random, isComplete := rand.New(rand.NewPCG(seed, 0)), seed%2 == 0
		h := newHistory(random, func() bool { return isComplete || random.IntN(2) == 0 })
		got, refusal := Select(h.f, h.candidates)
		if refusal != nil && isComplete {
			t.Fatalf("seed %d: %v", seed, refusal)
		}
		for name, at := range h.written {
			if refusal == nil && at.After(h.written[got.Name]) {
				t.Fatalf("seed %d: selected %s, but %s has newer data: %+v", seed, got.Name, name, h)
			}
		}
	}
}

func TestPlanBeforeSelection(t *testing.T) {
	f := facts.Cluster{TakenAt: fixture.TakenAt}
	_, ambiguity := Select(f, []Candidate{{Name: "one"}, {Name: "two"}})
	for want, r := range map[string]Restore{
		"at least as recent as nightly (data from":   {Planned: Candidate{Name: "nightly", WrittenAt: ago(day)}},
		"Candidates: one (data of unknown age), two": {Ambiguity: ambiguity},
	} {
		if got := Steps(f, r)[1]; !strings.Contains(got, want) {
			t.Errorf("the step %q lacks %q", got, want)
		}
	}
}
