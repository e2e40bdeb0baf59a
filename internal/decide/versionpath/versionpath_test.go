package versionpath

import (
	"fmt"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/compat"
)

// pair parses versions such as 13.9/35.4.
func pair(text string) compat.Versions {
	talos, kubernetes, _ := strings.Cut(strings.TrimPrefix(text, "*"), "/")
	return compat.Versions{Talos: "v1." + talos, Kubernetes: "v1." + kubernetes}
}

func parse(text string) (p Path) {
	for i, step := range strings.Fields(text) {
		if p.Steps = append(p.Steps, pair(step)); step[0] == '*' {
			p.Current = i
		}
	}
	return p
}

func running(text string) (r compat.Running) {
	for _, v := range parse(text).Steps {
		r.Talos, r.Kubernetes = append(r.Talos, v.Talos), append(r.Kubernetes, v.Kubernetes)
	}
	return r
}

func TestNext(t *testing.T) {
	const (
		start, target = "12.4/35.4", "14.1/35.4"
		before        = "*12.4/35.4 13.9/35.4 14.1/35.4"
		first         = "12.4/35.4 *13.9/35.4 14.1/35.4"
		last          = "12.4/35.4 13.9/35.4 *14.1/35.4"
	)
	for name, tc := range map[string]struct {
		recorded, running, target, waypoint string
		isComplete, isChecked               bool
		want                                string
	}{
		"DirectTargetHasNoPath":   {running: start, target: "13.9/35.4"},
		"NewPathStartsWithChecks": {running: start, target: target, isComplete: true, isChecked: true, want: before},
		"Unchecked":               {recorded: before, running: start, target: target, isComplete: true, want: before},
		"Checked":                 {recorded: before, running: start, target: target, isComplete: true, isChecked: true, want: first},
		"Incomplete":              {recorded: first, running: "13.9/35.4", target: target, isChecked: true, want: first},
		"MachineIsBehind":         {recorded: first, running: start + " 13.9/35.4", target: target, isComplete: true, isChecked: true, want: first},
		"End":                     {recorded: last, running: target, target: target, isComplete: true},
		"TargetCorrectsTheStep":   {recorded: first, running: start + " 13.9/35.4", target: "13.10/35.4"},
		"WaypointCorrectsTheStep": {
			recorded: first, running: start, target: target, waypoint: "v1.13.10", isComplete: true, isChecked: true,
			want: "12.4/35.4 *13.10/35.4 14.1/35.4",
		},
		"TargetCorrectsKubernetes": {
			recorded: "12.4/33.1 *12.4/34.5 12.4/35.4", running: "12.4/33.1", target: "14.1/34.2",
			want: "12.4/33.1 *12.4/34.2 13.9/34.2 14.1/34.2",
		},
		"TargetWithdrawsTheStep": {
			recorded: "12.4/33.1 *13.9/33.1 14.1/33.1", running: "12.4/33.1", target: "12.4/35.4", want: "*12.4/33.1 12.4/34.5 12.4/35.4",
		},
		"ManualUpgradeCounts":      {recorded: before, running: "13.2/35.4", target: target, want: "*13.2/35.4 14.1/35.4"},
		"ManualUpgradeIsTooFar":    {recorded: first, running: start + " " + target, target: target, want: first},
		"UnknownVersionsKeepAStep": {recorded: first, target: target, want: first},
		"EditedRecordIsReplaced":   {recorded: "*11.1/35.4 14.1/35.4", running: start + " 14.1/35.4", target: target},
	} {
		got := Next(Input{
			Recorded: parse(tc.recorded), Running: running(tc.running), Target: pair(tc.target), IsComplete: tc.isComplete, IsChecked: tc.isChecked,
			Waypoints: compat.Waypoints{Talos: []string{tc.waypoint}},
		})
		if fmt.Sprint(got) != fmt.Sprint(parse(tc.want)) {
			t.Errorf("%s: got %v, want %v", name, got, parse(tc.want))
		}
	}
}

func TestStep(t *testing.T) {
	const recorded = "12.4/35.4 *13.9/35.4 14.1/35.4"
	for name, tc := range map[string]struct {
		recorded, target, want string
		isFinal                bool
	}{
		"Idle":        {target: "12.4/35.4", want: "12.4/35.4", isFinal: true},
		"Direct":      {target: "13.9/35.4", want: "13.9/35.4", isFinal: true},
		"NotRecorded": {target: "14.1/35.4", want: "12.4/35.4"},
		"Recorded":    {recorded: recorded, target: "14.1/35.4", want: "13.9/35.4", isFinal: true},
		"NewTarget":   {recorded: recorded, target: "13.5/35.4", want: "13.5/35.4"},
	} {
		if got, isFinal := parse(tc.recorded).Step(running("12.4/35.4"), pair(tc.target)); got != pair(tc.want) || isFinal != tc.isFinal {
			t.Errorf("%s: got %v, %t", name, got, isFinal)
		}
	}
	if got := fmt.Sprint(parse(recorded).Describe()); got != "[Talos v1.13.9 Talos v1.14.1]" {
		t.Errorf("the steps are %s", got)
	}
}
