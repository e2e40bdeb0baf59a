package demo

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

func TestChoose(t *testing.T) {
	chapters := []chapter{
		{name: "up", base: true, checks: []probe.Check{{Name: "up"}}},
		{name: "one", short: 1, checks: []probe.Check{{Name: "1a"}, {Name: "1b"}}},
		{name: "two", checks: []probe.Check{{Name: "2"}}},
		{name: "down", base: true, checks: []probe.Check{{Name: "down"}}},
	}
	cases := map[string]struct {
		reason string
		only   []string
		short  bool
		want   []string
		err    string
	}{
		"All":   {reason: "Without a choice everything is shown.", want: []string{"up", "1a", "1b", "2", "down"}},
		"One":   {reason: "What the others stand on is shown always.", only: []string{"two"}, want: []string{"up", "2", "down"}},
		"Order": {reason: "The order is that of the story.", only: []string{"two", "one"}, want: []string{"up", "1a", "1b", "2", "down"}},
		"Short": {reason: "The short path has only the leading checks of a chapter.", short: true, want: []string{"up", "1a", "down"}},
		"ShortAndOtherChapter": {
			reason: "A named chapter is added to the short path.",
			short:  true,
			only:   []string{"two"},
			want:   []string{"up", "1a", "2", "down"},
		},
		"ShortAndSameChapter": {
			reason: "A named chapter runs completely, and no check runs twice.",
			short:  true,
			only:   []string{"one"},
			want:   []string{"up", "1a", "1b", "down"},
		},
		"Unknown": {
			reason: "A chapter that does not exist must not make an empty demo.",
			only:   []string{"three"},
			err:    `unknown chapter "three"; valid chapters are up, one, two, down`,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			checks, err := choose(chapters, Options{Only: tc.only, Short: tc.short})
			if text := errorText(err); text != tc.err {
				t.Fatalf("\n%s\nerror %q, want %q", tc.reason, text, tc.err)
			}
			var got []string
			for _, c := range checks {
				got = append(got, c.Name)
			}
			if diff := cmp.Diff(tc.want, got); err == nil && diff != "" {
				t.Errorf("\n%s\n-want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

func TestShortPath(t *testing.T) {
	short := Options{Short: true}
	var got []string
	for _, c := range (&Demo{}).chapters() {
		if len(c.selectChecks(short)) > 0 {
			got = append(got, c.name)
		}
	}
	if diff := cmp.Diff([]string{"bringup", "rollout", "refusal", "replace", "end", "down"}, got); diff != "" {
		t.Errorf("chapters: -want, +got:\n%s", diff)
	}
	if needs := Needs(short); len(needs) > 0 {
		t.Errorf("the short path requires %s, which delays the first run", needs[0].Name)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
