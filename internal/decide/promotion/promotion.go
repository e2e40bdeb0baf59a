// Package promotion decides when a cluster adopts the versions and the shared patches of its spec. Until then, its machines get the
// recorded release, so all other work continues. It must never promote a change while the state of the predecessor is unknown.
package promotion

import (
	"fmt"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
)

// A Record is the release that the machines of a cluster get.
type Record struct {
	Release

	// Previous identifies the release before the last promotion. A return to it does not wait.
	Previous string `json:"previous,omitempty"`
}

// A Predecessor is what a cluster may learn about the cluster that it follows.
type Predecessor struct {
	Release Release
	// State is the published state. HealthySince is zero unless that is Healthy, and all machines run Release.
	State        string
	HealthySince time.Time
	// Follows is true if the predecessor waits for the cluster, directly or through others.
	Follows bool
}

// Input is the input of Next.
type Input struct {
	Cluster   facts.Cluster
	Recorded  Record
	Requested Release
	// Running has the oldest versions of the machines.
	Running  compat.Versions
	IsShared func(source string) bool
	// Skipped is the change whose wait the user has skipped.
	Skipped string

	// Name is that of the predecessor. Read returns it; the reason for an unknown one continues the words "the cluster, which".
	Name string
	Read func() facts.Known[Predecessor]
	Soak time.Duration
	Now  time.Time
}

// A Decision is the record to store, and the change that it lacks.
type Decision struct {
	Record Record
	// Pending identifies the change that waits, and Change describes it. The remaining fields are zero if there is none.
	Pending, Change string
	Reason          reasons.Reason
	Message         string
	// Due is when the wait may end. It is zero if only a new state of the predecessor ends it.
	Due time.Time
}

// Next decides whether the requested release replaces the recorded one. It replaces it as a whole, because a patch may need a version.
func Next(in Input) Decision {
	kept := in.Recorded.withOwnEdits(in.Requested, in.Running, in.IsShared)
	c := changeBetween(kept, in.Requested, in.IsShared)
	d := Decision{Record: Record{kept, in.Recorded.Previous}, Pending: in.Requested.id(in.IsShared), Change: c.String()}
	switch {
	case d.Change == "":
		return Decision{Record: Record{in.Requested, in.Recorded.Previous}}
	case d.Pending == in.Recorded.Previous:
		return Decision{Record: Record{Release: in.Requested}}
	case d.Pending != in.Skipped:
		if d.Reason, d.Message, d.Due = in.check(c); d.Reason != "" {
			return d
		}
	}
	return Decision{Record: Record{in.Requested, kept.id(in.IsShared)}}
}

// check returns why a change waits, or an empty reason.
func (in Input) check(c change) (_ reasons.Reason, message string, due time.Time) {
	read := in.Read()
	p, isKnown := read.Get()
	cause, due := read.Why(), in.Now
	switch end := p.HealthySince.Add(in.Soak); {
	case !isKnown:
	case p.Follows:
		return reasons.PromotionBlocked, fmt.Sprintf("The change (%s) waits for the cluster %s, which waits for this one. Remove "+
			"rollout.after from the first cluster in the order", c, in.Name), due
	case p.HealthySince.IsZero():
		cause, due = "is "+p.State, time.Time{}
	case !c.isIn(p.Release):
		return reasons.PromotionBlocked, fmt.Sprintf("The change (%s) waits for the cluster %s, which does not have it. Give that cluster "+
			"the same change. If a ConfigMap is only for this cluster, list it in rollout.after.ownConfigMaps. To skip the wait, run "+
			"ichorctl promote %s", c, in.Name, in.Cluster.Name), due
	case in.Now.Before(end):
		cause, due = "completes the soak time at "+end.UTC().Format(time.RFC3339), end
	default: // A change that could not start now must not miss a later failure of the predecessor.
		reason, message := gate.Closed(in.Cluster, facts.Machine{}, gate.Change|gate.Deferrable)
		return reason, message, due
	}
	return reasons.AwaitingPredecessor, fmt.Sprintf("The change (%s) waits for the cluster %s, which %s. Resumes automatically when that "+
		"cluster has been healthy with it for %s. To skip the wait, run ichorctl promote %s", c, in.Name, cause, in.Soak, in.Cluster.Name), due
}
