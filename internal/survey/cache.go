package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// freshFor is how long an overview may be used without reading anything anew.
	freshFor = 10 * time.Second

	// overviewBudget bounds one overview that is made for all who want one.
	overviewBudget = 50 * time.Second

	// keptFor is how long the overview of a cluster is kept that nobody asks for any more.
	keptFor = 10 * time.Minute
)

// Overview tells what concerns a cluster as a whole: its objects, what its control planes say, and its Nodes. It is shared
// by all machines of the cluster, so that n machines do not ask each other n times, and it is for status only: it must
// never be decided on. Workers are not asked and have an unknown Live. Callers must not change what they get.
//
// Objects are at most ten seconds old. So is what control planes and Nodes tell, unless the cluster is at rest: then it may
// be as old as rest says, so that a poll of all machines asks for it once, and so may the objects of many machines. At
// rest means that every control plane runs, is ready and is a healthy voter, and that nothing is cordoned or on its way out. A
// survey for a decision ends the rest.
func (s *Surveyor) Overview(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (facts.Cluster, error) {
	v, err := s.overview(ctx, cluster, rest)
	return v.facts, err
}

// About is an overview without the other workers, but for those that are on their way out or went back from a change: for the status of one
// machine. In a cluster of thousands nearly all work would otherwise be to copy and to search the others. Nor does a worker wait there for
// the next overview while it is made: what is done to another machine shows here a moment later.
func (s *Surveyor) About(
	ctx context.Context, cluster types.NamespacedName, machine facts.MachineID, rest time.Duration,
) (facts.Cluster, error) {
	v, now := s.overviews.of(cluster).latest(), s.clock.Now()
	if !v.shows(machine, now) {
		v, err := s.overview(ctx, cluster, rest)
		return v.of(machine), err
	}
	if !v.fresh(now, rest) && now.Sub(v.made) > v.moment() {
		s.next(ctx, cluster, rest)
	}
	return v.of(machine), nil
}

// NodeNow brings what an overview tells of the Node of a machine up to date, if a watch knows it: an overview may be older than what woke
// the machine. It is for status only, as the overview is.
func (s *Surveyor) NodeNow(cluster types.NamespacedName, m *facts.Machine, declares *v1alpha1.TalosMachine) {
	index := s.nodes(cluster)
	if index == nil || !m.Node.IsKnown() || len(m.SameNodename) > 0 {
		return
	}
	was, _ := m.Node.Get()
	signs := func(id facts.MachineID, signature string) bool { // Only the overview knows whether another signer is gone.
		signer := facts.SignerOf(signature)
		return signer == id || (signer != "" && was.Ours)
	}
	m.Node = nodeReader{index: index, signs: signs}.nodeOf(m, declares)
}

// Snapshot is an overview that is at most ten seconds old, with what the target itself says: to find out whether it is
// worth to ask for a lock, to go on watching, or to give a lock back. No step may be decided on it.
func (s *Surveyor) Snapshot(ctx context.Context, cluster types.NamespacedName, target facts.MachineID) (facts.Cluster, error) {
	v, err := s.overview(ctx, cluster, 0)
	if err != nil || v.answers == nil {
		return v.facts, err
	}
	f := v.facts
	i, known := v.at[target]
	switch {
	case !known || !f.Machines[i].Live.WasNotQueried():
		return f, nil
	case len(f.Machines) >= many && f.Machines[i].Config.Given:
		// A worker that has its turn waits for no other one. A hundred are watched at a time, and each would copy thousands.
		f = v.of(target)
		i = slices.IndexFunc(f.Machines, func(m facts.Machine) bool { return m.ID == target })
	default:
		f.Machines = slices.Clone(f.Machines)
	}
	f.Machines[i].Live = askOne(ctx, v.access, f.Machines[i]).live
	return f, nil
}

// overview returns the last overview of a cluster if it is fresh, else a new one, made once for all who want one.
func (s *Surveyor) overview(ctx context.Context, cluster types.NamespacedName, rest time.Duration) (overview, error) {
	if v := s.overviews.of(cluster).get(); v.fresh(s.clock.Now(), rest) {
		return v, nil
	}
	select {
	case <-ctx.Done():
		return overview{}, ctx.Err()
	case r := <-s.next(ctx, cluster, rest):
		v, _ := r.Val.(overview)
		return v, r.Err
	}
}

// next begins a new overview, unless one is being made that will do.
func (s *Surveyor) next(ctx context.Context, cluster types.NamespacedName, rest time.Duration) <-chan singleflight.Result {
	kept := s.overviews.of(cluster)
	// The survey goes on when the caller that happened to be first gives up: the others still want it.
	shared := context.WithoutCancel(ctx)
	// Whoever comes after something was changed has another place, and does not share what began before that.
	return s.overviews.flight.DoChan(fmt.Sprintf("%s %s %p", cluster, rest, kept), func() (any, error) {
		if kept.isLarge() {
			kept.making <- struct{}{}
			defer func() { <-kept.making }()
		}
		ctx, cancel := context.WithTimeout(shared, overviewBudget)
		defer cancel()
		kept := s.overviews.of(cluster) // Something may have been done while another one was made.
		decided, last := kept.begin(), kept.get()
		if last.fresh(s.clock.Now(), rest) {
			return last, nil // Another one has ended since this was found to be needed.
		}
		v, err := s.look(ctx, cluster, last.answers, rest)
		if err == nil {
			kept.put(v, decided)
			s.overviews.sweep(s.clock.Now())
		}
		return v, err
	})
}

// look makes an overview, from what was answered last if that is fresh and the same machines would be asked again.
func (s *Surveyor) look(ctx context.Context, cluster types.NamespacedName, last *answers, rest time.Duration) (overview, error) {
	now := s.clock.Now()
	o, err := s.objectsBy(ctx, s.cached, cluster)
	if err != nil {
		return overview{}, err
	}
	access, why := s.access(ctx, o)
	if access == nil {
		o.unknown(why)
		return overviewOf(now, o.facts(), nil, nil), nil
	}
	var asked []facts.Machine
	for i := range o.machines {
		if o.machines[i].Role == facts.ControlPlane {
			asked = append(asked, o.machines[i])
		}
	}
	a := last
	if a == nil || !a.fresh(now, rest) || !a.of(asked) {
		a = askAll(ctx, access, o.cluster, asked, nodeSource{s.nodes(cluster), &s.nodeLists}, now)
	}
	return overviewOf(now, a.facts(ctx, o), a, access), nil
}
