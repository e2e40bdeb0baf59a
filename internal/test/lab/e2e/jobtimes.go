package e2e

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// sampleEvery is the resolution of the times of a job.
	sampleEvery = 100 * time.Millisecond
	// observation is the default safety wait for a changed machine.
	observation = time.Minute
)

// A fleetSample is the state of all simulated machines at one time.
type fleetSample struct {
	at       time.Time
	machines []lab.Machine
}

// A jobLog is what the simulator has recorded during a job.
type jobLog struct {
	samples []fleetSample
	calls   []lab.RPC
	// slots is the number of workers that the job may change at once. awaitsPods is true if it waits for the pods of a started machine.
	slots      int
	awaitsPods bool
}

// A gap is a period in which no machine worked and no safety wait ran.
type gap struct {
	length time.Duration
	// before is the call that ended it.
	before string
}

// jobTimes divides the duration of a job.
type jobTimes struct {
	machines, waits, added time.Duration
	gaps                   []gap
}

// An activity is the reason why a job waits for one machine.
type activity int

const (
	none activity = iota
	safetyWait
	working
)

// activities returns the activity of one machine in each sample. Its own time consists of its calls, and of the time that it needs to
// become ready after one. A control plane that waits for Bootstrap does not work.
func (l jobLog) activities(machine int, calls []lab.RPC) []activity {
	out := make([]activity, len(l.samples))
	var waitEnds, callEnds time.Time
	var wasCalled, wasWorking bool
	for i, s := range l.samples {
		for ; len(calls) > 0 && calls[0].Time.Before(s.at); calls = calls[1:] {
			c := calls[0]
			if callEnds, wasCalled = latest(callEnds, c.Time.Add(c.Took)), wasCalled || c.Mutating; startsTurn(c) {
				waitEnds = latest(waitEnds, c.Time.Add(observation))
			}
		}
		m := s.machines[machine]
		isWorking := wasCalled && !isSteady(m) && !l.awaitsBootstrap(s, m)
		if wasWorking && !isWorking && l.awaitsPods && m.Stage == "running" {
			waitEnds = latest(waitEnds, s.at.Add(podSettle))
		}
		if wasWorking = isWorking; isWorking || s.at.Before(callEnds) {
			out[i] = working
		} else if s.at.Before(waitEnds) {
			out[i] = safetyWait
		}
	}
	return out
}

func latest(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

func startsTurn(c lab.RPC) bool {
	return c.Method == probe.CallInstall || (c.Method == probe.CallApply && (c.Detail == "TRY" || c.Detail == "STAGED"))
}

func isSteady(m lab.Machine) bool {
	return m.Stage == "maintenance" || (m.Stage == "running" && m.Ready && !m.AwaitsAPIServer && (m.Etcd == "" || m.EtcdHealthy))
}

// awaitsBootstrap reports whether a machine has started, and the etcd of any machine is ready for the first Bootstrap call of the job.
func (l jobLog) awaitsBootstrap(s fleetSample, m lab.Machine) bool {
	if m.Stage != "booting" && m.Stage != "running" {
		return false
	}
	i := slices.IndexFunc(l.calls, func(c lab.RPC) bool { return c.Method == probe.CallBootstrap })
	return i >= 0 && s.at.Before(l.calls[i].Time) && slices.ContainsFunc(s.machines, func(m lab.Machine) bool { return m.Etcd == "Preparing" })
}

// split attributes each sample to the machines, to a safety wait, or to the product. An unused slot for a worker counts against the
// product, as long as there is a worker left that could use it.
func (l jobLog) split() (t jobTimes) {
	l.calls = slices.DeleteFunc(slices.Clone(l.calls), func(c lab.RPC) bool {
		return !c.Mutating && !strings.HasSuffix(c.Method, "/EtcdSnapshot")
	})
	planes, workers := l.countActivities()
	var idle time.Duration
	for i := 1; i < len(l.samples); i++ {
		length, of, slots := l.samples[i].at.Sub(l.samples[i-1].at), planes[i], 1
		if of[working]+of[safetyWait] == 0 {
			of = workers[i]
			slots = max(min(l.slots, of[none]+of[safetyWait]+of[working]), 1)
		}
		own := min(of[working], slots)
		waits := min(of[safetyWait], slots-own)
		share := func(n int) time.Duration { return length * time.Duration(n) / time.Duration(slots) }
		t.machines, t.waits, t.added = t.machines+share(own), t.waits+share(waits), t.added+share(slots-own-waits)
		if own+waits == 0 {
			idle += length
		}
		if idle > 0 && (own+waits > 0 || i == len(l.samples)-1) {
			t.gaps, idle = append(t.gaps, gap{length: idle, before: l.callAt(l.samples[i-1].at)}), 0
		}
	}
	slices.SortFunc(t.gaps, func(a, b gap) int { return cmp.Compare(b.length, a.length) })
	return t
}

// countActivities counts the machines in each sample by their activity. A machine counts until its last activity.
func (l jobLog) countActivities() (planes, workers [][working + 1]int) {
	planes, workers = make([][working + 1]int, len(l.samples)), make([][working + 1]int, len(l.samples))
	for n, m := range l.samples[0].machines {
		into := workers
		if slices.ContainsFunc(l.samples, func(s fleetSample) bool { return s.machines[n].Etcd != "" }) {
			into = planes
		}
		all := l.activities(n, slices.DeleteFunc(slices.Clone(l.calls), func(c lab.RPC) bool { return c.Machine != m.Name }))
		for len(all) > 0 && all[len(all)-1] == none {
			all = all[:len(all)-1]
		}
		for i, a := range all {
			into[i][a]++
		}
	}
	return planes, workers
}

func (l jobLog) callAt(at time.Time) string {
	if i := slices.IndexFunc(l.calls, func(c lab.RPC) bool { return c.Time.After(at.Add(-sampleEvery)) }); i >= 0 {
		return path.Base(l.calls[i].Method)
	}
	return "the end"
}

const jobRow = "%-32s %8s %9s %8s %8s %6s   %s\n"

func (t jobTimes) row(job string) string {
	seconds := func(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
	total := t.machines + t.waits + t.added
	var longest []string
	for _, g := range t.gaps[:min(len(t.gaps), 4)] {
		longest = append(longest, seconds(g.length)+" before "+g.before)
	}
	return fmt.Sprintf(jobRow, job, seconds(total), seconds(t.machines), seconds(t.waits), seconds(t.added),
		fmt.Sprintf("%.0f%%", 100*t.added.Seconds()/total.Seconds()), strings.Join(longest, ", "))
}
