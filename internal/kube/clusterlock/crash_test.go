package clusterlock

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

var errKilled = errors.New("the process was killed")

// A mortal is the client of a process that something happens to with its k-th write: it dies, or the answer is lost, or both.
type mortal struct {
	client.Client
	left       int
	dies, lost bool
	dead       bool
}

func (m *mortal) write(do func() error) error {
	if m.dead {
		return errKilled
	}
	err := do()
	if m.left--; m.left != 0 {
		return err
	}
	m.dead = m.dies
	if m.lost {
		return kerrors.NewTimeoutError("the answer is lost", 1)
	}
	return err
}

func (m *mortal) Get(ctx context.Context, k client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if m.dead {
		return errKilled
	}
	return m.Client.Get(ctx, k, o, opts...)
}

func (m *mortal) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	return m.write(func() error { return m.Client.Create(ctx, o, opts...) })
}

func (m *mortal) Update(ctx context.Context, o client.Object, opts ...client.UpdateOption) error {
	return m.write(func() error { return m.Client.Update(ctx, o, opts...) })
}

func (m *mortal) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	return m.write(func() error { return m.Client.Delete(ctx, o, opts...) })
}

// A job is a piece of work in the world: its process may be another one in each pass.
type job struct {
	holder Holder
	alone  bool
	// calls are how many of its two calls were made; it is half done between them. ended is true once
	// the lock was given back.
	calls int
	ended bool
}

// A sweep is three workers that want a lock together, two at a time, and a control plane that wants it alone.
type sweep struct {
	api   *api
	clock *testclock.FakeClock
	jobs  []*job
	// gone is the object that vanishes with the process, if one does.
	gone *job
}

func newSweep(a *api) *sweep {
	s := &sweep{api: a, clock: fakeClock()}
	for i, h := range []Holder{alice, bob, dave, carol} {
		s.jobs = append(s.jobs, &job{holder: h, alone: i == 3})
	}
	return s
}

// run has one process work until everything has ended, or it is dead. It returns how many passes that took.
func (s *sweep) run(t *testing.T, c client.Client) int {
	t.Helper()
	l := New(c, c, s.clock)
	l.HolderGone = func(_ context.Context, _ string, h Holder) (bool, error) {
		return s.gone != nil && s.gone.holder.Is(h), nil
	}
	for passes := range 100 {
		ended := true
		for _, j := range s.jobs {
			if j.ended || j == s.gone {
				continue
			}
			ended = false
			if err := s.pass(t, l, j); errors.Is(err, errKilled) {
				return passes
			}
		}
		if ended {
			return passes
		}
		s.clock.Step(time.Minute)
	}
	t.Fatalf("it does not end: %+v", decode(s.api.lease(t)).info())
	return 0
}

// pass does at most one thing for a job, as a controller does.
func (s *sweep) pass(t *testing.T, l *Locks, j *job) error {
	t.Helper()
	ctx := t.Context()
	var before State
	if lease := s.api.lease(t); lease != nil {
		before = decode(lease)
	}
	was := (&session{slot: Slot{Info: Info{Holder: j.holder}}}).holderSlot(before) != nil
	if j.calls == 2 && !was {
		j.ended = true
		return nil
	}
	take := func() (*Held, error) { return l.Join(ctx, key, j.holder, 2) }
	if j.alone {
		take = func() (*Held, error) { return l.Acquire(ctx, key, j.holder) }
	}
	held, err := take()
	if err != nil {
		return err
	}
	if w := before.Waiters; !was && len(w) > 0 && !w[0].Holder.Is(j.holder) && (s.gone == nil || !w[0].Holder.Is(s.gone.holder)) {
		t.Errorf("%s got in before %s, who waits", j.holder.Name, w[0].Holder.Name)
	}
	if j.calls == 2 {
		return held.Release(ctx)
	}
	if err := errors.Join(held.MarkIrreversible(ctx), held.Check(ctx)); err != nil {
		return err
	}
	j.calls++
	s.judge(t, j)
	return nil
}

// judge holds the world against the rules, right after a call for j.
func (s *sweep) judge(t *testing.T, j *job) {
	t.Helper()
	halfDone := 0
	for _, o := range s.jobs {
		if o != s.gone && o != j && o.calls == 1 {
			halfDone++
			if o.alone || j.alone {
				t.Errorf("a call for %s while %s is half done", j.holder.Name, o.holder.Name)
			}
		}
	}
	if now := decode(s.api.lease(t)); halfDone > 1 || len(now.Holders) > 2 || now.Exclusive != j.alone {
		t.Errorf("a call for %s while %d others are half done; %d hold it, alone: %t", j.holder.Name, halfDone, len(now.Holders), now.Exclusive)
	}
}

// TestKilledAfterEachWrite: whichever write is the last one of a process, answered or not, the next process brings all work to
// its end and breaks no rule, also if an object has vanished meanwhile.
func TestKilledAfterEachWrite(t *testing.T) {
	a := newAPI() // One for all: to make it takes longer than the story.
	newSweep(a).run(t, a)
	writes := int(a.writes.Load())
	t.Logf("%d writes", writes)
	if writes < 20 {
		t.Fatalf("%d writes are no story", writes)
	}
	for k := 1; k <= writes; k++ {
		for _, how := range []mortal{{dies: true}, {dies: true, lost: true}, {lost: true}} {
			for _, vanishes := range []int{-1, 0, 3} { // Nobody, a worker, the control plane.
				if vanishes >= 0 && (!how.dies || how.lost) {
					continue // Whether the dead one has heard the answer makes no difference to this.
				}
				t.Run(fmt.Sprintf("write %d, dies %t, answer lost %t, job %d vanishes", k, how.dies, how.lost, vanishes), func(t *testing.T) {
					s, c := newSweep(a), how
					c.Client, c.left = a, k
					s.run(t, &c)
					if vanishes >= 0 {
						s.gone = s.jobs[vanishes]
					}
					s.run(t, a)
					if lease := a.lease(t); lease != nil {
						if s.gone == nil {
							t.Errorf("a Lease is left: %+v", decode(lease).info())
						}
						a.remove(t)
					}
				})
			}
		}
	}
}
