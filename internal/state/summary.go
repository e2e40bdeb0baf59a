// Package state decides the state of a cluster from the status of its objects. The provider and the composition function publish the
// result, and all displays show it. The package must never call an API, and its result must never allow a step.
package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// delayedPatience and unstablePatience are how long a finding of that class counts as Waiting.
	delayedPatience, unstablePatience = time.Minute, 30 * time.Second
	// stallLimit is how long advancing work may report nothing new, and queueLimit how long work may be queued behind nothing.
	stallLimit, queueLimit = 30 * time.Minute, 5 * time.Minute
	// maxProblems and maxPerReason limit the size of a status, because one cause can affect thousands of machines.
	maxProblems, maxPerReason = 20, 3
)

// A Finding is the most important fact about one aspect of an object. The zero value means that there is nothing to report.
type Finding struct {
	// Object has the form kind/name.
	Object, Reason, Message string
	Class                   reasons.Class
	// Activity names the work of an advancing finding. It stays the same during all of its steps.
	Activity string
	// Since is when the reason last changed, and Updated is when the object last reported anything new. Both may be zero.
	Since, Updated time.Time
	// Patience replaces the time for which the class counts as Waiting.
	Patience time.Duration
	// IsPlanned is true if requested work may make the machine unavailable.
	IsPlanned bool
	// IsChange is true if the finding concerns the configuration or the removal of a machine.
	IsChange bool
}

// IsSettled reports whether the object needs no work.
func (f Finding) IsSettled() bool { return f.Class <= reasons.Settled }

// stateAt returns the state of a problem of the given age.
func (f Finding) stateAt(age time.Duration, hasFailure bool) v1alpha1.State {
	patience := cmp.Or(
		f.Patience,
		map[reasons.Class]time.Duration{reasons.Delayed: delayedPatience, reasons.Unstable: unstablePatience}[f.Class],
	)
	switch {
	case f.Class == reasons.Failed, f.Class == reasons.Unstable && (age >= patience || hasFailure):
		return v1alpha1.StateDegraded
	case age < patience, f.Class == reasons.Waiting && patience == 0:
		return v1alpha1.StateWaiting
	}
	return v1alpha1.StateBlocked
}

// Summarize returns the state for a list of findings. Problems keep their start time from the previous summary.
func Summarize(all []Finding, previous v1alpha1.Summary, now time.Time) v1alpha1.Summary {
	all = slices.DeleteFunc(slices.Clone(all), Finding.IsSettled)
	s := v1alpha1.Summary{}
	if stalled, ok := findStalled(all, now); ok {
		all = append(all, stalled)
	} else if i := slices.IndexFunc(all, func(f Finding) bool { return f.Class == reasons.Advancing }); i >= 0 {
		s.Activity = all[i].Activity
	}
	hasFailure := slices.ContainsFunc(all, func(f Finding) bool { return f.Class == reasons.Failed })
	listed := map[string][]int{}
	for _, f := range all {
		if f.Class.IsProgress() || (f.Class == reasons.Delayed && s.Activity != "") {
			continue
		}
		p := v1alpha1.Problem{Object: f.Object, Reason: f.Reason, Message: withNextStep(f), Since: metav1.NewTime(now).Rfc3339Copy()}
		if i := slices.IndexFunc(
			previous.Problems,
			func(o v1alpha1.Problem) bool { return o.Object == p.Object && o.Reason == p.Reason },
		); i >= 0 {
			p.Since = previous.Problems[i].Since
		}
		p.State = f.stateAt(now.Sub(p.Since.Time), hasFailure)
		if same := listed[f.Reason]; !fold(s.Problems, same, p) {
			listed[f.Reason], s.Problems = append(same, len(s.Problems)), append(s.Problems, p)
		}
	}
	return complete(s, len(all) > 0)
}

// nextSteps completes the messages that only quote an error.
var nextSteps = map[string]string{
	string(xpv2.ReasonReconcileError): retried,
	reasons.WorkFailed:                retried,
	reasons.ConfigRejected:            "Correct the spec, or the Secret or ConfigMap that it refers to",
	reasons.ConfigUnknown:             "If this persists, check the Talos API of the machine",
	string(xpv2.ReasonUnavailable):    "If this persists, check talosctl services and talosctl dmesg for that machine",
	reasons.EtcdUnknown:               checkControlPlanes,
	reasons.AwaitingMembers:           checkControlPlanes,
	reasons.APIUnavailable:            "Check that the endpoint leads to a control plane that is ready",
}

const (
	retried            = "If this persists, correct the cause. The provider retries automatically"
	checkControlPlanes = "Check the power, the network and the etcd service of the control planes"
)

func withNextStep(f Finding) string {
	if next := nextSteps[f.Reason]; next != "" {
		return strings.TrimPrefix(strings.TrimSuffix(f.Message, ".")+". "+next, ". ")
	}
	return f.Message
}

// fold counts p in a listed problem with the same reason, if that has the same message or if the reason has too many entries.
func fold(problems []v1alpha1.Problem, same []int, p v1alpha1.Problem) bool {
	for n, i := range same {
		if listed := &problems[i]; listed.Message == p.Message || n == maxPerReason-1 {
			if listed.Others++; severity(p.State) > severity(listed.State) {
				listed.State = p.State
			}
			return true
		}
	}
	return false
}

// findStalled returns a problem if all work has stopped, and no other finding explains that.
func findStalled(all []Finding, now time.Time) (Finding, bool) {
	var first Finding
	var updated time.Time
	limit, isExplained := queueLimit, false
	for _, f := range all {
		if isExplained = isExplained || !f.Class.IsProgress(); !f.Class.IsProgress() {
			continue
		}
		if at := cmp.Or(f.Updated, now); at.After(updated) {
			updated = at
		}
		if f.Class > first.Class {
			first = f
		}
	}
	if first.Class == reasons.Advancing {
		limit, isExplained = stallLimit, false
	}
	if first.IsSettled() || isExplained || now.Sub(updated) < limit {
		return Finding{}, false
	}
	return Finding{Object: first.Object, Reason: reasons.Stalled, Class: reasons.Blocked, Message: fmt.Sprintf(
		"No progress for %.0f minutes. The last report is %s: %s. If that does not explain the wait, check the events of this object",
		limit.Minutes(), first.Reason, strings.TrimSuffix(first.Message, "."))}, true
}

func severity(s v1alpha1.State) int {
	return slices.Index([]v1alpha1.State{v1alpha1.StateWaiting, v1alpha1.StateBlocked, v1alpha1.StateDegraded}, s)
}

// complete sorts the problems, and derives the state from them and from the activity.
func complete(s v1alpha1.Summary, hasWork bool) v1alpha1.Summary {
	slices.SortStableFunc(s.Problems, func(a, b v1alpha1.Problem) int { return severity(b.State) - severity(a.State) })
	s.Problems = s.Problems[:min(len(s.Problems), maxProblems)]
	switch {
	case len(s.Problems) > 0 && (s.Activity == "" || s.Problems[0].State != v1alpha1.StateWaiting):
		s.State = s.Problems[0].State
	case hasWork:
		s.State = v1alpha1.StateChanging
	default:
		s.State = v1alpha1.StateHealthy
	}
	return s
}
