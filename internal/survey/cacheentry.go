package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// An overview is what is known of a cluster as a whole.
type overview struct {
	made  time.Time
	facts facts.Cluster
	// at is where each machine is in the facts, and telling are those that matter to others.
	at      map[facts.MachineID]int
	telling []int
	// answers and access are nil if the cluster could not be opened.
	answers *answers
	access  Access
	// outdated is true if something was decided since, but there are so many machines that this one is still shown for a moment.
	outdated bool
}

const (
	// many machines take so long to look through that this is not done after each decision: in a rollout dozens are made a second, and
	// everybody would wait for an overview all the time. An outdated one is shown for perMachine for each of them, with 5,000 for ten seconds.
	many       = 500
	perMachine = 2 * time.Millisecond

	// shownFor is how old the overview of so many may be in the status of a worker, while the next one is made.
	shownFor = time.Minute
)

// overviewOf facts that are complete.
func overviewOf(made time.Time, f facts.Cluster, a *answers, access Access) overview {
	v := overview{made: made, facts: f, answers: a, access: access, at: make(map[facts.MachineID]int, len(f.Machines))}
	for i := range f.Machines {
		m := &f.Machines[i]
		v.at[m.ID] = i
		if m.Role == facts.ControlPlane || m.Deleting || m.Record != nil || m.Config.Failed != "" {
			v.telling = append(v.telling, i)
		}
	}
	return v
}

// of returns the facts as they concern one machine: with those that matter to others, and itself.
func (v overview) of(machine facts.MachineID) facts.Cluster {
	which := v.telling
	if own, known := v.at[machine]; known {
		which = append(slices.Clip(which), own)
		slices.Sort(which)
		which = slices.Compact(which)
	}
	f := v.facts
	f.Machines = make([]facts.Machine, 0, len(which))
	for _, i := range which {
		f.Machines = append(f.Machines, v.facts.Machines[i])
	}
	return f
}

// fresh reports whether an overview is young enough.
func (v overview) fresh(now time.Time, rest time.Duration) bool {
	limit := freshFor
	switch {
	case v.outdated:
		limit = min(limit, v.moment())
	case len(v.facts.Machines) >= many: // At rest, to go through them all is most of what they cost. The cluster's own pass does.
		limit = max(limit, rest)
	}
	return !v.made.IsZero() && now.Sub(v.made) <= limit && (v.answers == nil || v.answers.fresh(now, rest))
}

// moment is for how long an outdated overview is still shown.
func (v overview) moment() time.Duration { return time.Duration(len(v.facts.Machines)) * perMachine }

// shows reports whether the status of a worker can do with the overview, fresh or not.
func (v overview) shows(machine facts.MachineID, now time.Time) bool {
	i, known := v.at[machine]
	return known && v.facts.Machines[i].Role == facts.Worker && len(v.facts.Machines) >= many && now.Sub(v.made) <= shownFor
}

// answers are what machines and the Kubernetes API of a cluster told. They never change.
type answers struct {
	at time.Time
	// asked are the machines that were asked, as they were declared, and seen what each of them answered.
	asked  []facts.Machine
	seen   []sight
	nodes  nodeReader
	atRest bool
}

func (a *answers) fresh(now time.Time, rest time.Duration) bool {
	limit := freshFor
	if a.atRest {
		limit = max(limit, rest)
	}
	return now.Sub(a.at) <= limit
}

// of reports whether these are the answers of just these machines, as they are declared now.
func (a *answers) of(machines []facts.Machine) bool {
	return slices.EqualFunc(a.asked, machines, func(a, b facts.Machine) bool {
		return a.ID == b.ID && a.Address == b.Address && a.Role == b.Role && a.UUID == b.UUID &&
			a.Approved == b.Approved && a.Deleting == b.Deleting && a.Removed == b.Removed
	})
}

// askAll asks machines and the Kubernetes API at the same time.
func askAll(
	ctx context.Context,
	access Access,
	cluster *v1alpha1.TalosCluster,
	machines []facts.Machine,
	nodes nodeSource,
	now time.Time,
) *answers {
	a := &answers{at: now, asked: machines}
	var g errgroup.Group
	g.Go(func() error { a.seen = ask(ctx, access, machines); return nil })
	g.Go(func() error { a.nodes = readNodes(ctx, access, cluster, nodes); return nil })
	_ = g.Wait() // Neither of the two fails: what they could not read is unknown.
	a.atRest = a.rests()
	return a
}

// rests reports whether nothing is going on in the cluster, as far as was asked.
func (a *answers) rests() bool {
	if a.nodes.why != "" || len(a.asked) == 0 {
		return false
	}
	for i, m := range a.asked {
		if m.Approved && !m.Removed && !rests(m, a.seen[i]) {
			return false
		}
	}
	return !slices.ContainsFunc(a.nodes.all(), func(n *corev1.Node) bool {
		return n.GetAnnotations()[v1alpha1.AnnotationCordonedBy] != ""
	})
}

func rests(m facts.Machine, s sight) bool {
	live, answered := s.live.Get()
	if m.Deleting || m.Record != nil || !answered || live.Mode != facts.Configured || live.Stage != stageRunning || !live.Ready {
		return false
	}
	if m.Role != facts.ControlPlane {
		return true
	}
	v, ok := viewOf(m, s)
	alarms, told := s.alarms.Get()
	return ok && facts.Is(v.Healthy, true) && !v.Learner && v.Members.IsKnown() && told && len(alarms) == 0
}

// facts puts the answers together with what is declared.
func (a *answers) facts(ctx context.Context, o *objects) facts.Cluster {
	etcd := o.hear(a.asked, a.seen)
	o.matchNodes(ctx, a.nodes, "")
	f := o.facts(facts.Cache)
	f.TakenAt, f.Etcd = a.at, etcd
	return f
}

// overviews are the last overviews of clusters. The zero value is ready for use.
type overviews struct {
	flight singleflight.Group

	mu   sync.Mutex
	last map[types.NamespacedName]*keptOverview
}

// of returns the place of a cluster's overview.
func (o *overviews) of(cluster types.NamespacedName) *keptOverview {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = map[types.NamespacedName]*keptOverview{}
	}
	if o.last[cluster] == nil {
		o.last[cluster] = newKeptOverview(overview{})
	}
	return o.last[cluster]
}

// wake ends the rest of a cluster: its objects are read again, and what machines answered counts for some seconds and no longer. It is not
// dropped. In a rollout somebody decides every second, and all who wait would ask the whole cluster again after each of them. An overview
// that is being made is of no use any more: its place is not looked at again.
func (o *overviews) wake(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	kept := o.last[cluster]
	if kept == nil || kept.outdate() {
		return
	}
	if last := kept.get(); last.answers != nil {
		o.last[cluster] = newKeptOverview(overview{answers: last.awake().answers})
	} else {
		delete(o.last, cluster)
	}
}

// forget drops the overview of a cluster, also one that is being made.
func (o *overviews) forget(cluster types.NamespacedName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if kept := o.last[cluster]; kept != nil && kept.isLarge() {
		o.last[cluster] = &keptOverview{making: kept.making, before: kept.latest().awake()}
	} else {
		delete(o.last, cluster)
	}
}

// sweep drops overviews that nobody asks for any more, so that clusters that are gone take no room.
func (o *overviews) sweep(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for cluster, kept := range o.last {
		if v := kept.latest(); v.answers != nil && now.Sub(v.answers.at) > keptFor || !v.made.IsZero() && now.Sub(v.made) > keptFor {
			delete(o.last, cluster)
		}
	}
}

// A keptOverview is the place of one cluster's overview.
type keptOverview struct {
	// making has room for one who makes an overview of a large cluster. In a rollout over thousands something is done every second: each
	// time another one would begin, beside all those that are of no use any more. In a small one nobody waits for those either.
	making chan struct{}

	mu sync.Mutex
	v  overview
	// before is from before something was done to a machine. With many machines it is still shown for a moment, but only in a status.
	before overview
	// decided counts the decisions after which it was still shown.
	decided int
}

func newKeptOverview(v overview) *keptOverview {
	return &keptOverview{making: make(chan struct{}, 1), v: v}
}

func (k *keptOverview) get() overview {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.v
}

// latest is the last overview that there was, also from before something was done.
func (k *keptOverview) latest() overview {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.v.made.IsZero() && !k.before.made.IsZero() {
		return k.before
	}
	return k.v
}

// isLarge reports whether the cluster has so many machines that an outdated overview is shown for a moment: see many.
func (k *keptOverview) isLarge() bool { return len(k.latest().facts.Machines) >= many }

// outdate an overview that is shown for a moment more, or one that is being made, and report whether it is.
func (k *keptOverview) outdate() bool {
	if !k.isLarge() {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.v, k.decided = k.v.awake(), k.decided+1
	return true
}

// begin an overview that may take its place. What put gets tells whether somebody has decided meanwhile.
func (k *keptOverview) begin() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.decided
}

func (k *keptOverview) put(v overview, decided int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.decided != decided {
		v = v.awake()
	}
	k.v = v
}

// awake is an overview from before a decision.
func (v overview) awake() overview {
	v.outdated = true
	if v.answers != nil {
		a := *v.answers
		a.atRest = false
		v.answers = &a
	}
	return v
}
