package contract

import (
	"strings"
	"testing"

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
		"[staged] BootID is not in the recording",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestCompleteWith(t *testing.T) {
	observe := func(section, name, value string) Observation { return Observation{Key{section, name}, value} }
	rpc := func(name string) Observation { return observe(coverageSection, name, "called") }
	removed, changed, added := observe("try", "Removed", "ok"), observe("try", "Version", "v2"), observe("try", "Added", "ok")
	got := Recording{changed, added, rpc("b"), rpc("c")}.CompleteWith(Recording{removed, sample[0], sample[1], sample[2], rpc("a"), rpc("c")})
	if diff := cmp.Diff(Recording{changed, added, sample[1], sample[2], rpc("a"), rpc("b"), rpc("c")}, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
