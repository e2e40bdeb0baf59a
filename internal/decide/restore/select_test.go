package restore

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

const day = 24 * time.Hour

func ago(d time.Duration) time.Time { return fixture.TakenAt.Add(-d) }

func TestSelect(t *testing.T) {
	survivor := func(name string, revision int64, age time.Duration) Candidate {
		return Candidate{Name: name, TakenAt: ago(0), Revision: revision, WrittenAt: ago(age)}
	}
	undated := func(name string, revision int64) Candidate {
		return Candidate{Name: name, TakenAt: ago(0), Revision: revision}
	}
	live := func(name string, revision int64, age time.Duration) Candidate {
		return Candidate{Name: name, TakenAt: ago(age), WrittenAt: ago(age), Revision: revision, IsServing: true}
	}
	nightly, weekly := live("nightly", 50, day), live("weekly", 40, 7*day)
	damaged := Candidate{Name: "damaged", TakenAt: ago(0), Revision: 99, Damage: "truncated"}
	restored := Candidate{Name: "restored", TakenAt: ago(time.Hour), WrittenAt: weekly.WrittenAt, Revision: 1e15, StartsHistory: true}
	for name, tc := range map[string]struct {
		candidates    []Candidate
		want, refusal string
	}{
		"EmptyStore":          {},
		"OnlyUnusable":        {candidates: []Candidate{damaged}},
		"LatestRegular":       {candidates: []Candidate{damaged, nightly, weekly}, want: "nightly"},
		"HighestRevision":     {candidates: []Candidate{undated("cp-2", 70), undated("cp-1", 80), nightly}, want: "cp-1"},
		"StaleSurvivor":       {candidates: []Candidate{survivor("cp-1", 10, 21*day), nightly}, want: "nightly"},
		"EqualRevision":       {candidates: []Candidate{undated("cp-1", 50), nightly}, want: "cp-1"},
		"LaggingMember":       {candidates: []Candidate{{Name: "lags", TakenAt: ago(0), WrittenAt: ago(day), Revision: 49, IsServing: true}, nightly}, want: "nightly"},
		"Restored":            {candidates: []Candidate{restored, nightly, weekly}, want: "restored"},
		"SurvivorOfDiscarded": {candidates: []Candidate{survivor("cp-1", 99, 2*time.Hour), restored}, want: "restored"},
		"RestoredByEarlierRelease": {
			candidates: []Candidate{
				live("after", 14439, 0), {Name: "discarded", TakenAt: ago(31 * time.Second), WrittenAt: ago(61 * time.Second), Revision: 15289},
				live("good", 14316, 69*time.Second),
			},
			want: "after",
		},
		"SurvivorOfUnknownHistory": {
			candidates: []Candidate{survivor("cp-1", 10, 12*time.Minute), nightly, weekly},
			refusal: "nightly (data from " + ago(day).Format(time.RFC3339) + ", 1d0h0m old, revision 50), cp-1 (data from " +
				ago(12*time.Minute).Format(time.RFC3339) + ", 12m old, revision 10).",
		},
		"ClockWasAhead": {
			candidates: []Candidate{survivor("cp-1", 99, 0), {Name: "ahead", TakenAt: ago(day), WrittenAt: ago(-9 * day), Revision: 50, IsServing: true}},
			want:       "cp-1",
		},
		"WrongClock":      {candidates: []Candidate{survivor("cp-1", 99, 21*day), nightly}, refusal: "cp-1"},
		"RevisionUnknown": {candidates: []Candidate{survivor("cp-1", 10, 21*day), {Name: "offline", TakenAt: ago(day)}}, refusal: "21d0h0m old"},
		"OlderUnknown":    {candidates: []Candidate{survivor("cp-1", 10, 0), {Name: "offline", TakenAt: ago(day)}}, want: "cp-1"},
		"OnlyUndescribed": {candidates: []Candidate{{Name: "file", External: true}}, refusal: "file (data of unknown age)"},
	} {
		t.Run(name, func(t *testing.T) {
			got, refusal := Select(fixture.TakenAt, tc.candidates)
			if got.Name != tc.want || (refusal == nil) != (tc.refusal == "") || (refusal != nil && !strings.Contains(refusal.Error(), tc.refusal)) {
				t.Errorf("Select() = %q, %v; want %q, %q", got.Name, refusal, tc.want, tc.refusal)
			}
		})
	}
}

func TestPlanBeforeSelection(t *testing.T) {
	f := facts.Cluster{TakenAt: fixture.TakenAt}
	_, ambiguity := Select(f.TakenAt, []Candidate{{Name: "one"}, {Name: "two"}})
	for want, r := range map[string]Restore{
		"at least as recent as nightly (data from":   {Planned: Candidate{Name: "nightly", WrittenAt: ago(day)}},
		"PersistentVolumes that it holds: on cp-1":   {LocalVolumes: "on cp-1: pv-1 (claim db/data)"},
		"Candidates: one (data of unknown age), two": {Obstacle: ambiguity},
	} {
		if got := strings.Join(Steps(f, r), "\n"); !strings.Contains(got, want) {
			t.Errorf("the step %q lacks %q", got, want)
		}
	}
}

func TestFirstRevision(t *testing.T) {
	now := fixture.TakenAt.UnixMicro()
	for highest, want := range map[int64]int64{0: now, 4711: now, now: now + 1e9, math.MaxInt64: 1<<62 + 1e9} {
		if got := FirstRevision(fixture.TakenAt, highest); got != want {
			t.Errorf("FirstRevision(%d) = %d, want %d", highest, got, want)
		}
	}
}
