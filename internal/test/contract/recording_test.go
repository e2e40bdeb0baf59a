package contract

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var sample = Recording{
	{Key{"try", "Version"}, "v1.13.9"},
	{Key{"try", "Status"}, "error Other: a = b"},
	{Key{"staged", "Version"}, "v1.13.9"},
}

func TestRecordingRoundTrip(t *testing.T) {
	got, err := Parse(sample.String())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(sample, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestParseRejectsBadInput(t *testing.T) {
	for name, tc := range map[string]struct{ text, want string }{
		"NoSection": {"Version = v1", "line 1"},
		"NoValue":   {"[try]\nVersion", "line 2"},
		"Duplicate": {"[try]\nVersion = v1\nVersion = v2", "[try] already has Version"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse(tc.text); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("the error is %v, want %q", err, tc.want)
			}
		})
	}
}

func TestDifferences(t *testing.T) {
	got := Recording{sample[0], {Key{"try", "Status"}, "ok"}, {Key{"staged", "BootID"}, "<uuid>"}}.Differences(sample)
	want := []string{
		"[try] Status\n\t got: ok\n\twant: error Other: a = b",
		"[staged] Version was not observed",
		"[staged] BootID = <uuid> is not in the recording",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestBriefMatchIsNotStable(t *testing.T) {
	good, bad := Recording{{Value: "good"}}, Recording{{Value: "bad"}}
	env := Environment{Expected: good, Confirm: 2 * time.Second, Settle: 3 * time.Second}
	for want, rounds := range map[int][]Recording{2: {good, good, good}, 5: {good, good, bad, bad, bad, bad}} {
		var s stability
		for i, round := range rounds {
			if got := s.add(round, time.Unix(int64(i), 0), env); got != (i == want) {
				t.Errorf("round %d of %v: stable = %t", i, rounds, got)
			}
		}
	}
}
