package promotion

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// parse reads a release such as "13.9/35.4 a=1 b=2@Worker :c=3 image=x". The source c belongs to a machine.
func parse(text string) Release {
	words := strings.Fields(text)
	talos, kubernetes, _ := strings.Cut(words[0], "/")
	r := Release{Talos: "v1." + talos, Kubernetes: "v1." + kubernetes, Contents: map[string]string{}}
	for i, word := range words[1:] {
		word, scope, _ := strings.Cut(word, "@")
		word, item, _ := strings.Cut(word, "+")
		name, digest, _ := strings.Cut(word, "=")
		source, isOfMachine := strings.CutPrefix(name, ":")
		if source == "image" {
			r.Image = digest
		} else if r.Contents[source] = digest; !isOfMachine {
			r.Entries = append(r.Entries, Entry{Source: source, Scope: scope, Index: i, Text: item})
		}
	}
	return r
}

func format(r Release) string {
	words := []string{strings.ReplaceAll(r.Talos+"/"+r.Kubernetes, "v1.", "")}
	for _, e := range r.Entries {
		words = append(words, strings.TrimSuffix(strings.TrimSuffix(e.Source+"="+r.Contents[e.Source]+"+"+e.Text, "+")+"@"+e.Scope, "@"))
	}
	for _, source := range slices.Sorted(maps.Keys(r.Contents)) {
		if !slices.ContainsFunc(r.Entries, func(e Entry) bool { return e.Source == source }) {
			words = append(words, ":"+source+"="+r.Contents[source])
		}
	}
	return strings.TrimSuffix(strings.Join(append(words, "image="+r.Image), " "), " image=")
}

var now = time.Date(2126, 1, 2, 3, 4, 5, 0, time.UTC)

// input has a predecessor that has completed the soak time with a release. The source own is not shared.
func input(recorded, requested, predecessor string) Input {
	return Input{
		Recorded: Record{Release: parse(recorded)}, Requested: parse(requested), IsShared: func(source string) bool { return source != "own" },
		Name: "staging", Soak: time.Hour, Now: now, Read: func() facts.Known[Predecessor] {
			return facts.Of(Predecessor{Release: parse(predecessor), HealthySince: now.Add(-time.Hour)})
		},
	}
}

func TestChanges(t *testing.T) {
	const old, next = "13.9/35.4 ", "14.1/35.4 "
	// want is the record, and is empty if that is the requested release.
	for name, c := range map[string]struct{ recorded, requested, predecessor, want string }{
		"Version":              {old, next, next, ""},
		"OtherVersion":         {old, next, "14.2/35.4", old},
		"OtherKubernetes":      {old, "13.9/36.1", old, old},
		"OnlyWhatChanges":      {old + "a=1 b=1", old + "a=2 b=1", "14.1/36.1 a=2 c=3", ""},
		"LowerVersion":         {next, old, next, ""},
		"AllOrNothing":         {old + "a=1 image=x", next + "a=2 image=y", next + "a=1", old + "a=1 image=x"},
		"ImageOfTheSameTalos":  {old + "a=1 image=x", old + "a=2 image=y", old + "a=1", old + "a=1 image=y"},
		"OtherName":            {old + "a=1", old + "b=2", old + "c=2", ""},
		"Rename":               {old + "a=1", old + "b=1", old, ""},
		"RenameWithEdit":       {old + "a=1 c=3", old + "b=2 c=3", old + "a=1", old + "a=1 c=3"},
		"Addition":             {old, old + "a=1", old, old},
		"Removal":              {old + "a=1", old, old + "a=1", old + "a=1"},
		"PassedRemoval":        {old + "a=1", old, old, ""},
		"Scope":                {old + "a=1@Worker", old + "a=1@All", old + "a=1@Worker", old + "a=1@Worker"},
		"OwnPatch":             {old + "own=1 a=1", next + "own=2 a=2", old, old + "own=2 a=1"},
		"OwnWithSharedContent": {old + "a=1", old + "a=2 own=2", old + "a=1", old + "a=1 own=2"},
		"Variables":            {old + "a=1+x b=2+x", old + "a=1+y b=3+y", old, old + "a=1+y b=2+x"},
		"PatchOfMachine":       {old + ":a=1 :b=2", old + ":a=3 :c=4", old, old + ":a=1 :c=4"},
	} {
		d := Next(input(c.recorded, c.requested, c.predecessor))
		got, want := format(d.Record.Release), strings.TrimSpace(cmp.Or(c.want, c.requested))
		if got != want || (d.Pending == "") != (c.want == "") {
			t.Errorf("%s: the record is %q and %q is pending, want %q", name, got, d.Change, want)
		}
		again := input(c.recorded, c.requested, c.predecessor)
		if again.Recorded = d.Record; Next(again).Record.Revision() != d.Record.Revision() {
			t.Errorf("%s: the record is not stable", name)
		}
	}
}

func TestWaits(t *testing.T) {
	const old, next = "13.9/35.4", "14.1/35.4 a=1 b=2 c=3 d=4"
	with := func(change func(*Predecessor)) func(*Input) {
		return func(in *Input) {
			p, _ := in.Read().Get()
			change(&p)
			in.Read = func() facts.Known[Predecessor] { return facts.Of(p) }
		}
	}
	missing := func(in *Input) {
		in.Read = func() facts.Known[Predecessor] { return facts.Unknown[Predecessor]("does not exist") }
	}
	for want, change := range map[string]func(*Input){
		"AwaitingPredecessor: The change (Talos v1.14.1, patch a, patch b, patch c, 1 more) waits for the cluster staging, which does": missing,
		"which is Degraded":                     with(func(p *Predecessor) { p.State, p.HealthySince = "Degraded", time.Time{} }),
		"the soak time at 2126-01-02T03:04:06Z": with(func(p *Predecessor) { p.HealthySince = p.HealthySince.Add(time.Second) }),
		"which waits for this one":              with(func(p *Predecessor) { p.Follows = true }),
		"RolloutPaused":                         func(in *Input) { in.Cluster.Rollout.Paused = "audit" },
		"OutsideWindow":                         func(in *Input) { in.Cluster.Rollout.WindowClosed = "closed" },
	} {
		in := input(old, next, next)
		change(&in)
		d := Next(in)
		if got := fmt.Sprint(d.Reason, ": ", d.Message); !strings.Contains(got, want) || format(d.Record.Release) != old {
			t.Errorf("got %q with the record %v, want %q", got, d.Record, want)
		}
		if in.Skipped = d.Pending; format(Next(in).Record.Release) != next {
			t.Errorf("the wait %q cannot be skipped", want)
		}
		if in.Requested = parse(next + " e=5"); Next(in).Pending == "" {
			t.Errorf("a skip of the wait %q covers a later change", want)
		}
	}
}

func TestRevertDoesNotWait(t *testing.T) {
	const good, bad = "13.9/35.4 a=1", "14.1/35.4 a=2"
	revert := input(bad, good, bad)
	revert.Recorded = Next(input(good, bad, bad)).Record
	repeat := input(good, bad, good)
	if repeat.Recorded = Next(revert).Record; format(repeat.Recorded.Release) != good || Next(repeat).Pending == "" {
		t.Errorf("the revert has left %v, and its own revert gives %v", repeat.Recorded, Next(repeat))
	}
}

func TestManualUpgradeDoesNotWait(t *testing.T) {
	in := input("13.9/35.4", "14.1/35.4", "13.9/35.4")
	if in.Running = in.Requested.Versions(); Next(in).Pending != "" || (Release{}).Revision() != "" {
		t.Errorf("got %v", Next(in))
	}
}
