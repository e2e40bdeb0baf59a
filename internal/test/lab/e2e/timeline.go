package e2e

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// waitLimit is how long one step may wait for the function and the provider.
	waitLimit = 10 * time.Second
	// pollSlack is how late polling may observe a cause. Such a cause can appear after its effect in the timeline.
	pollSlack = 500 * time.Millisecond
	// minStall is the fixed part of the request timeout of etcd.
	minStall = 5 * time.Second
)

// A milestone is a kind of event.
type milestone string

// Milestones of one VM.
const (
	vmCreated       milestone = "VM created"
	vmAddress       milestone = "VM address"
	inMaintenance   milestone = "maintenance mode"
	machineApproved milestone = "TalosMachine approved"
	configSent      milestone = "first ApplyConfiguration"
	etcdWaiting     milestone = "etcd waiting"
	bootstrapSent   milestone = "Bootstrap"
	etcdHealthy     milestone = "etcd healthy"
	nodeReady       milestone = "Node Ready"
	removalStarted  milestone = "removal started"
	leaveSent       milestone = "EtcdLeaveCluster"
	resetSent       milestone = "Reset"
	machineGone     milestone = "TalosMachine gone"
	usageGone       milestone = "Usage gone"
	vmDeleted       milestone = "VM deletion"
	vmGone          milestone = "VM gone"
)

// Milestones of a cluster.
const (
	edited          milestone = "claim or class edited"
	endpointAddress milestone = "endpoint address"
	clusterCreated  milestone = "TalosCluster created"
	apiServing      milestone = "Kubernetes API serves"
	published       milestone = "kubeconfig in the Secret"
	settled         milestone = "all conditions True"
	faultChanged    milestone = "fault started or ended"
	faultReported   milestone = "condition reported"
	repairDue       milestone = "repair due"
	deleteAllowed   milestone = "allow-delete set"
	deleteAccepted  milestone = "delete accepted"
	clusterDeleting milestone = "TalosCluster deletion"
	clusterGone     milestone = "TalosCluster gone"
	podsSettled     milestone = "DaemonSet pods settled"
)

// An event is one occurrence of a milestone. Its subject is the name of a simulated machine, a cluster or a fault.
type event struct {
	at           time.Time
	milestone    milestone
	subject      string
	controlPlane bool
}

// A measure defines the wait for a milestone. The wait starts at the latest of its causes.
type measure struct {
	end milestone
	// own are causes with the same subject. shared are causes with any subject, and controlPlane are shared causes that apply only to
	// control plane nodes.
	own, shared, controlPlane []milestone
	// collected is true if Crossplane and the garbage collector perform the step while a composite is deleted. No function runs then.
	collected bool
}

func measures() []measure {
	type of = []milestone
	return []measure{
		// A repair creates the new VM when the removal of the dead worker has started.
		{end: vmCreated, shared: of{edited, removalStarted, vmGone}},
		{end: clusterCreated, shared: of{endpointAddress}},
		{end: machineApproved, own: of{vmAddress}, shared: of{endpointAddress}},
		// Control plane nodes join etcd one at a time.
		{end: configSent, own: of{machineApproved, inMaintenance}, controlPlane: of{etcdHealthy}},
		{end: bootstrapSent, shared: of{etcdWaiting}},
		{end: published, own: of{apiServing}},
		{end: settled, shared: of{nodeReady, etcdHealthy, vmGone}},
		{end: faultReported, own: of{faultChanged}},
		{
			end: removalStarted, collected: true,
			shared: of{edited, repairDue, nodeReady, etcdHealthy, podsSettled, machineGone, deleteAccepted, clusterGone},
		},
		// Control planes are removed one at a time. The wait includes the drain and the etcd member removal. A teardown resets all machines
		// before their TalosMachines are deleted.
		{end: resetSent, own: of{removalStarted}, shared: of{clusterDeleting, resetSent}},
		{end: machineGone, own: of{removalStarted, resetSent}},
		{end: vmDeleted, own: of{machineGone}, collected: true},
		{end: deleteAccepted, own: of{deleteAllowed}},
		{end: clusterDeleting, own: of{deleteAccepted}, collected: true},
		{end: clusterGone, own: of{clusterDeleting}, shared: of{resetSent}},
	}
}

// findCause returns the latest cause of an event.
func (m measure) findCause(events []event, end event) (cause event, found bool) {
	for _, e := range events {
		own := e.subject == end.subject && slices.Contains(m.own, e.milestone)
		shared := slices.Contains(m.shared, e.milestone) || end.controlPlane && slices.Contains(m.controlPlane, e.milestone)
		if (own || shared) && canCause(e, end) && e.at.After(cause.at) {
			cause, found = e, true
		}
	}
	return cause, found
}

// canCause reports whether an event is early enough to be the cause of another. The kubeconfig may be published before the API serves.
func canCause(cause, end event) bool {
	if cause.subject != end.subject && cause.milestone != end.milestone {
		return cause.at.Before(end.at.Add(pollSlack))
	}
	return cause.at.Before(end.at) || end.milestone == published
}

// An outage lasts from the kill of a process until its successor works. The end is zero until then.
type outage struct {
	process  string
	from, to time.Time
}

// A stall is a query of the etcd alarms that took at least minStall. etcd handles that query as a proposal. A proposal can be lost when the
// leader or the membership changes, and then blocks until the request timeout.
type stall struct{ from, to time.Time }

// A stepWait is the time between an event and its cause.
type stepWait struct {
	cause, end event
	// exempt is the reason why the limit does not apply, or empty.
	exempt string
	// stalled is the longest part of the wait in which etcd did not respond. It does not count toward the limit.
	stalled time.Duration
}

func (w stepWait) duration() time.Duration {
	return max(0, w.end.at.Sub(w.cause.at)-w.stalled).Round(100 * time.Millisecond)
}

func (w stepWait) String() string {
	text := fmt.Sprintf("%s -> %s (%s): %s", w.cause.milestone, w.end.milestone, w.end.subject, w.duration())
	if w.stalled > 0 {
		text += fmt.Sprintf(" (and %s for etcd)", w.stalled.Round(100*time.Millisecond))
	}
	return text
}

// A timeline records the events and outages of a run.
type timeline struct {
	mu      sync.Mutex
	events  []event
	outages []*outage
	stalls  []stall
}

// addStall records a query of the etcd alarms if it was slow.
func (t *timeline) addStall(from time.Time, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if took >= minStall {
		t.stalls = append(t.stalls, stall{from, from.Add(took)})
	}
}

func (t *timeline) longestStall(from, to time.Time) (longest time.Duration) {
	for _, s := range t.stalls {
		longest = max(longest, min(s.to.Sub(s.from), s.to.Sub(from), to.Sub(s.from), to.Sub(from)))
	}
	return longest
}

// add records an event and reports whether it is the first with its milestone and subject. It ignores later ones.
func (t *timeline) add(e event) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(t.events, func(other event) bool { return other.milestone == e.milestone && other.subject == e.subject }) {
		return false
	}
	t.events = append(t.events, e)
	return true
}

// lastEventTime returns the time of the most recently recorded event. The timeline must not be empty.
func (t *timeline) lastEventTime() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.events[len(t.events)-1].at
}

// startOutage records a kill. The returned function records the recovery.
func (t *timeline) startOutage(process string) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := &outage{process: process, from: time.Now()}
	t.outages = append(t.outages, o)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		o.to = time.Now()
	}
}

// waits returns the waits for one milestone.
func (t *timeline) waits(m measure) []stepWait {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []stepWait
	for _, end := range t.events {
		if end.milestone != m.end {
			continue
		}
		if cause, found := m.findCause(t.events, end); found {
			out = append(out, stepWait{cause: cause, end: end, exempt: t.findExemption(m, cause, end), stalled: t.longestStall(cause.at, end.at)})
		}
	}
	return out
}

func (t *timeline) findExemption(m measure, cause, end event) string {
	for _, o := range t.outages {
		if o.from.Before(end.at) && (o.to.IsZero() || o.to.After(cause.at)) {
			return "overlaps a kill of " + o.process
		}
	}
	last, _ := measure{shared: []milestone{edited, deleteAccepted}}.findCause(t.events, end)
	if m.collected && last.milestone == deleteAccepted {
		return "Crossplane and garbage collection"
	}
	return ""
}

// report prints all waits. It returns an error if a wait exceeds the limit, or if a step was never measured.
func (t *timeline) report(out io.Writer) error {
	var errs []error
	var exempt, stalled []stepWait
	probe.Printf(out, "        %-26s %5s %7s %7s   longest wait starts at\n", "wait for", "count", "median", "longest")
	for _, m := range measures() {
		all := t.waits(m)
		if len(all) == 0 {
			errs = append(errs, fmt.Errorf("no wait for %q was measured", m.end))
		}
		var limited []stepWait
		for _, w := range all {
			if w.exempt != "" {
				exempt = append(exempt, w)
				continue
			}
			if w.stalled > 0 {
				stalled = append(stalled, w)
			}
			if limited = append(limited, w); w.duration() > waitLimit {
				errs = append(errs, fmt.Errorf("%s exceeds %s", w, waitLimit))
			}
		}
		slices.SortFunc(limited, func(a, b stepWait) int { return int(a.duration() - b.duration()) })
		if n := len(limited); n > 0 {
			longest := limited[n-1]
			probe.Printf(out, "        %-26s %5d %7s %7s   %s\n", m.end, n, limited[n/2].duration(), longest.duration(), longest.cause.milestone)
		}
	}
	for _, w := range stalled {
		probe.Printf(out, "        %s\n", w)
	}
	probe.Printf(out, "        the limit of %s does not apply to these waits:\n", waitLimit)
	for _, w := range exempt {
		probe.Printf(out, "          %s [%s]\n", w, w.exempt)
	}
	return errors.Join(errs...)
}
