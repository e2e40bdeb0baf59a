package truth

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/nextstep"
)

const (
	// grace is how long a state may contradict the machines. A topology gets its poll interval on top, because Crossplane drops events
	// under load.
	grace, topologyPoll = 30 * time.Second, time.Minute
	// aftermath is how long a fault may have effects after it has ended, such as a lock that has to expire.
	aftermath = 2 * time.Minute
	// maxStandstill is how long Changing may last without any change of a machine or an object.
	maxStandstill = 3 * time.Minute
	// busyFor is how long a mutating call counts as unfinished work.
	busyFor = 10 * time.Second
)

// A sample holds the objects and the simulated machines at one time, and the mutating calls since the previous sample.
type sample struct {
	at         time.Time
	clusters   []v1alpha1.TalosCluster
	topologies map[client.ObjectKey]v1alpha1.Summary
	machines   []v1alpha1.TalosMachine
	operations []v1alpha1.TalosOperation
	fleet      []lab.Machine
	calls      []lab.RPC
}

// A checker finds the published states that contradict the samples for too long.
type checker struct {
	seen  map[v1alpha1.State]int
	found []error
	// wrongSince holds the start of each contradiction, and called the last mutating call to each machine.
	wrongSince, called map[string]time.Time
	// faulted is when a fault was last active, and moved is when world last changed.
	faulted, moved time.Time
	world          string
}

// excuse treats the time up to now as a fault of the provider or of its API server.
func (k *checker) excuse(now time.Time) { k.wrongSince, k.faulted = nil, now }

func (k *checker) see(s sample) {
	if k.seen == nil {
		k.seen, k.called = map[v1alpha1.State]int{}, map[string]time.Time{}
	}
	for _, c := range s.calls {
		k.called[c.Machine], k.moved = s.at, s.at
	}
	if world := s.describe(); world != k.world {
		k.world, k.moved = world, s.at
	}
	if s.hasFault() {
		k.faulted = s.at
	}
	wrongSince := map[string]time.Time{}
	check := func(object string, c *v1alpha1.TalosCluster, summary v1alpha1.Summary, limit time.Duration) {
		rule, detail := k.contradiction(s, c, summary)
		if k.seen[summary.State]++; rule == "" {
			return
		}
		key := object + " is " + rule
		if wrongSince[key] = cmp.Or(k.wrongSince[key], s.at); s.at.Sub(wrongSince[key]) > limit {
			k.found = append(k.found, fmt.Errorf("%s at %s: %s", key, s.at.Format(time.TimeOnly), detail))
			wrongSince[key] = s.at.Add(time.Hour) // One report is enough.
		}
	}
	for i := range s.clusters {
		c := &s.clusters[i]
		check("TalosCluster "+c.Name, c, c.Status.Summary, grace)
		if summary, ok := s.topologies[client.ObjectKeyFromObject(c)]; ok {
			check("the topology "+c.Name, c, summary, grace+topologyPoll)
		}
	}
	k.wrongSince = wrongSince
}

// contradiction returns the rule that a summary breaks with the details, or empty strings.
func (k *checker) contradiction(s sample, c *v1alpha1.TalosCluster, summary v1alpha1.Summary) (rule, detail string) {
	isCalm := s.at.Sub(k.faulted) > aftermath
	hasStep := func(p v1alpha1.Problem) bool { return nextstep.Begins.MatchString(p.Message) }
	lacksStep := func(p v1alpha1.Problem) bool { return p.State == v1alpha1.StateBlocked && !hasStep(p) }
	switch work, i := k.unfinishedWork(s, c), slices.IndexFunc(summary.Problems, lacksStep); {
	case summary.State == v1alpha1.StateHealthy && work != "":
		return "Healthy with unfinished work", work
	case summary.State == v1alpha1.StateDegraded && isCalm:
		return "Degraded without a fault", fmt.Sprint(summary.Problems)
	case summary.State == v1alpha1.StateChanging && isCalm && s.at.Sub(k.moved) > maxStandstill:
		return "Changing without progress", summary.Activity
	case i >= 0, summary.State == v1alpha1.StateBlocked && len(summary.Problems) == 0:
		return "Blocked without a next step", fmt.Sprint(summary.Problems[max(i, 0):])
	}
	return "", ""
}

// unfinishedWork describes a request that the machines of a cluster do not reflect yet, or returns an empty string.
func (k *checker) unfinishedWork(s sample, c *v1alpha1.TalosCluster) string {
	for _, o := range s.operations {
		if o.Namespace == c.Namespace && o.Spec.ClusterRef.Name == c.Name && o.Status.FinishedAt == nil &&
			o.Labels[v1alpha1.LabelAutomatic] == "" {
			return "operation " + o.Name + " has not finished"
		}
	}
	for i := range s.machines {
		o := &s.machines[i]
		switch m, p := s.machineOf(o), o.Spec.ForProvider; {
		case o.Namespace != c.Namespace || o.ClusterName() != c.Name:
		case o.IsLeaving() || !p.Approved:
			return o.Name + " is being added or removed"
		case p.OutOfService:
		case !m.PoweredOn || m.Stage != "running" || m.TalosVersion != c.Spec.ForProvider.Versions.Talos || s.at.Sub(k.called[m.Name]) < busyFor:
			return fmt.Sprintf("%s is in stage %q with Talos %q, and was last changed at %s", o.Name, m.Stage, m.TalosVersion, k.called[m.Name])
		}
	}
	return ""
}

// machineOf returns the simulated machine of an object, or the zero value.
func (s sample) machineOf(o *v1alpha1.TalosMachine) lab.Machine {
	for _, m := range s.fleet {
		if at := o.Spec.ForProvider.Address; m.Address == at || slices.Contains(m.Addresses, at) {
			return m
		}
	}
	return lab.Machine{}
}

// hasFault reports whether a machine has an injected fault, or if a configured machine is off, gone or wiped without a request.
func (s sample) hasFault() bool {
	return slices.ContainsFunc(s.fleet, func(m lab.Machine) bool { return len(m.Faults) > 0 }) ||
		slices.ContainsFunc(s.machines, func(o v1alpha1.TalosMachine) bool {
			m := s.machineOf(&o)
			return !m.PoweredOn || (m.Stage == "maintenance" && o.Annotations[v1alpha1.AnnotationJoined] != "" && !o.IsLeaving())
		})
}

// describe returns a text that changes when a machine boots or a user edits an object.
func (s sample) describe() string {
	var all []any
	for _, m := range s.fleet {
		all = append(all, m.Name, m.Stage, m.Ready, m.BootID, m.Etcd)
	}
	for _, c := range s.clusters {
		all = append(all, c.UID, c.Generation)
	}
	for _, m := range s.machines {
		all = append(all, m.UID, m.Generation)
	}
	return fmt.Sprint(all, len(s.operations))
}
