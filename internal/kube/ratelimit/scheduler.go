package ratelimit

import (
	"cmp"
	"container/list"
	"slices"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// clusterWorkers is the maximum of concurrent reconciles for one cluster. It is also the minimum of every other limit.
const clusterWorkers = 100

// A group is a cluster, a namespace (without a cluster) or the whole process (the zero value).
type group struct{ namespace, cluster string }

// withParents returns a cluster with its namespace and the process. An object without a namespace has only the process.
func (g group) withParents() []group { return slices.Compact([]group{g, {namespace: g.namespace}, {}}) }

// A lane holds the due requests of one cluster with one priority, in order.
type lane struct {
	group

	priority int
}

// These classes of priorities have their own shares of the workers.
const (
	polls = iota
	changes
	inProgress
)

func (l lane) class() int {
	switch {
	case l.priority < 0:
		return polls
	case l.priority < highPriority:
		return changes
	}
	return inProgress
}

// A usage holds a number of workers for each class, together with the lower classes.
type usage [inProgress + 1]int

// shares holds the percentage of the workers that the classes may use. One namespace may use namespaceShare percent of each.
var shares = usage{polls: 50, changes: 90, inProgress: 100}

const namespaceShare = 60

type dueRequest struct {
	reconcile.Request
	lane

	arrival uint64
}

// A scheduler selects the next due request of one controller. A reconcile of an unreachable machine blocks its worker for many seconds,
// so no cluster, namespace or priority may use all workers. Namespaces with the same priority take turns.
type scheduler struct {
	workers int

	mu      sync.Mutex
	changed *sync.Cond
	stopped bool
	lanes   map[lane]*list.List
	due     map[reconcile.Request]*list.Element
	running map[reconcile.Request]lane
	// busy counts the running requests of each group.
	busy map[group]usage
	// served holds the value of sequence when a namespace last started a request.
	served   map[string]uint64
	sequence uint64
}

func newScheduler(workers int) *scheduler {
	s := &scheduler{
		workers: workers, lanes: map[lane]*list.List{}, due: map[reconcile.Request]*list.Element{},
		running: map[reconcile.Request]lane{}, busy: map[group]usage{}, served: map[string]uint64{},
	}
	s.changed = sync.NewCond(&s.mu)
	return s
}

func requestOf(e *list.Element) dueRequest {
	r, _ := e.Value.(dueRequest)
	return r
}

// add makes a request due. A request that is already due keeps its place, unless the new priority is higher.
func (s *scheduler) add(r reconcile.Request, to lane) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.due[r]; e != nil {
		if requestOf(e).priority >= to.priority {
			return
		}
		s.remove(e)
	}
	if s.lanes[to] == nil {
		s.lanes[to] = list.New()
	}
	s.sequence++
	s.due[r] = s.lanes[to].PushBack(dueRequest{Request: r, lane: to, arrival: s.sequence})
	s.changed.Signal()
}

func (s *scheduler) remove(e *list.Element) {
	r := requestOf(e)
	delete(s.due, r.Request)
	if s.lanes[r.lane].Remove(e); s.lanes[r.lane].Len() == 0 {
		delete(s.lanes, r.lane)
	}
}

// next waits for a request that may start. It returns false after stop. Only one goroutine may call it at a time.
func (s *scheduler) next() (dueRequest, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; !s.stopped; s.changed.Wait() {
		e := s.best()
		if e == nil {
			continue
		}
		r := requestOf(e)
		s.remove(e)
		s.sequence++
		s.running[r.Request], s.served[r.namespace] = r.lane, s.sequence
		s.count(r.lane, 1)
		if len(s.due) == 0 {
			clear(s.served)
		}
		return r, true
	}
	return dueRequest{}, false
}

func (s *scheduler) best() (best *list.Element) {
	for l, requests := range s.lanes {
		if !s.hasWorker(l) {
			continue
		}
		e := requests.Front()
		for e != nil && s.isRunning(requestOf(e).Request) {
			e = e.Next()
		}
		if e != nil && (best == nil || s.precedes(requestOf(e), requestOf(best))) {
			best = e
		}
	}
	return best
}

func (s *scheduler) isRunning(r reconcile.Request) bool {
	_, runs := s.running[r]
	return runs
}

func (s *scheduler) precedes(a, b dueRequest) bool {
	if a.priority != b.priority {
		return a.priority > b.priority
	}
	return cmp.Or(
		cmp.Compare(s.served[a.namespace], s.served[b.namespace]),
		cmp.Compare(s.busy[a.group][inProgress], s.busy[b.group][inProgress]),
		cmp.Compare(a.arrival, b.arrival),
	) < 0
}

// hasWorker reports whether a request of the lane may start.
func (s *scheduler) hasWorker(l lane) bool {
	process, namespace := s.busy[group{}], s.busy[group{namespace: l.namespace}]
	for class := l.class(); class <= inProgress; class++ {
		limit := s.workers * shares[class] / 100
		if process[class] >= max(limit, clusterWorkers) || namespace[class] >= max(limit*namespaceShare/100, clusterWorkers) {
			return false
		}
	}
	return s.busy[l.group][inProgress] < clusterWorkers
}

// count adds to the number of running requests of a lane.
func (s *scheduler) count(l lane, n int) {
	for _, g := range l.withParents() {
		used := s.busy[g]
		for class := l.class(); class <= inProgress; class++ {
			used[class] += n
		}
		if s.busy[g] = used; used == (usage{}) {
			delete(s.busy, g)
		}
	}
}

func (s *scheduler) finish(r reconcile.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	of, runs := s.running[r]
	if !runs {
		return
	}
	delete(s.running, r)
	s.count(of, -1)
	s.changed.Signal()
}

func (s *scheduler) length() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.due)
}

func (s *scheduler) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.changed.Broadcast()
}
