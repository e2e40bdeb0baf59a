package ratelimit

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func (s *scheduler) addMachines(namespace string, clusters, machines, priority int) {
	for c := range clusters {
		for m := range machines {
			cluster := fmt.Sprintf("%d-%d", priority, c)
			r := reconcile.Request{NamespacedName: types.NamespacedName{Namespace: namespace, Name: fmt.Sprint(cluster, "-", m)}}
			s.add(r, lane{group{namespace, cluster}, priority})
		}
	}
}

// startAll starts as many requests as possible, and finishes none.
func (s *scheduler) startAll() (started []dueRequest) {
	for s.best() != nil {
		r, _ := s.next()
		started = append(started, r)
	}
	return started
}

func TestBlockedReconcilesLeaveWorkersForOthers(t *testing.T) {
	s := newScheduler(DefaultConcurrency)
	for _, step := range []struct {
		what, namespace                    string
		clusters, machines, priority, want int
	}{
		{"retries in one large cluster", "a", 1, 1000, lowPriority, 100},
		{"retries in the same namespace", "a", 100, 5, lowPriority, 50},
		{"retries in another namespace", "b", 100, 5, lowPriority, 100},
		{"changes in a busy namespace", "a", 100, 5, 0, 120},
		{"removals in a busy namespace", "a", 100, 5, highPriority, 30},
		{"changes in a third namespace", "c", 100, 5, 0, 80},
		{"removals in a fourth namespace", "d", 100, 5, highPriority, 20},
	} {
		s.addMachines(step.namespace, step.clusters, step.machines, step.priority)
		if got := len(s.startAll()); got != step.want {
			t.Errorf("%s: %d started, want %d", step.what, got, step.want)
		}
	}
}

func TestUrgentWorkOfOneNamespaceLeavesWorkersForPolls(t *testing.T) {
	s := newScheduler(DefaultConcurrency)
	s.addMachines("a", 200, 5, highPriority)
	s.startAll()
	s.addMachines("b", 1, 5, lowPriority)
	if got := len(s.startAll()); got != 5 {
		t.Errorf("%d of 5 polls started", got)
	}
}

func TestNamespacesTakeTurns(t *testing.T) {
	s := newScheduler(DefaultConcurrency)
	s.addMachines("a", 1, 4, highPriority)
	s.addMachines("b", 1, 2, highPriority)
	order := ""
	for s.length() > 0 {
		r, _ := s.next()
		s.finish(r.Request)
		order += r.Namespace
	}
	if order != "ababaa" {
		t.Errorf("got the order %s, want ababaa", order)
	}
}

func TestRequestNeverRunsTwiceAtOnce(t *testing.T) {
	s := newScheduler(DefaultConcurrency)
	s.addMachines("a", 1, 1, 0)
	first := s.startAll()[0]
	for _, priority := range []int{lowPriority, highPriority, 0} {
		s.add(first.Request, lane{first.group, priority})
	}
	if started := s.startAll(); len(started) > 0 {
		t.Fatalf("%v started again while it was running", started)
	}
	s.finish(first.Request)
	if started := s.startAll(); len(started) != 1 || started[0].priority != highPriority {
		t.Errorf("got %v, want the request once, with its highest priority", started)
	}
}
