package consistent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// server has one machine in each of two namespaces, whose hostnames say how often it was written.
type server struct {
	client.WithWatch

	mu             sync.Mutex
	writes, reads  int
	begun, goesOn  chan struct{}
	err            error
	selectedByHand int
	annotations    map[string]string
}

func newServer() *server {
	return &server{begun: make(chan struct{}, 100), goesOn: make(chan struct{}), annotations: map[string]string{"is": "shared"}}
}

func (s *server) write() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	return s.writes
}

// List is slow: it answers with what was there when it began.
func (s *server) List(ctx context.Context, l client.ObjectList, opts ...client.ListOption) error {
	s.mu.Lock()
	s.reads++
	version, err := s.writes, s.err
	s.mu.Unlock()
	if len(opts) > 0 {
		s.selectedByHand++
		return err
	}
	s.begun <- struct{}{}
	select {
	case <-s.goesOn:
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, namespace := range []string{"a", "b"} {
		m := v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "w-1", Generation: int64(version)}}
		m.Annotations = s.annotations
		l.(*v1alpha1.TalosMachineList).Items = append(l.(*v1alpha1.TalosMachineList).Items, m)
	}
	return err
}

// TestResultIsNeverOlderThanRequest: whoever asks while a read is under way waits for the next one, and all who do share that.
func TestResultIsNeverOlderThanRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		r := newReader(s, none)
		ask := func(atLeast int) {
			go func() {
				l := &v1alpha1.TalosMachineList{}
				if err := r.List(t.Context(), l); err != nil || len(l.Items) != 2 || int(l.Items[0].GetGeneration()) < atLeast {
					t.Errorf("%v; asked after write %d, got %+v", err, atLeast, l.Items)
				}
			}()
		}
		ask(s.write())
		synctest.Wait() // The first read has begun.
		written := s.write()
		for range 20 {
			ask(written)
		}
		synctest.Wait()
		close(s.goesOn)
		synctest.Wait()
		if s.reads != 2 || len(r.reads.next) > 0 {
			t.Errorf("21 questions took %d reads, want 2; still under way: %v", s.reads, r.reads.next)
		}
	})
}

// TestSharedReadsAreIsolated: each namespace gets its own, and nobody sees what another one writes into its answer.
func TestSharedReadsAreIsolated(t *testing.T) {
	s := newServer()
	close(s.goesOn)
	r := newReader(s, none)
	l := &v1alpha1.TalosMachineList{}
	if err := r.List(t.Context(), l, client.InNamespace("b")); err != nil || len(l.Items) != 1 || l.Items[0].GetNamespace() != "b" {
		t.Fatalf("%v; got %+v", err, l.Items)
	}
	l.Items[0].Annotations["is"] = "mine"
	if s.annotations["is"] != "shared" {
		t.Error("what one caller changed was changed for all")
	}
	if err := r.List(t.Context(), l, client.MatchingLabelsSelector{Selector: labels.Everything()}); err != nil || s.selectedByHand != 1 {
		t.Errorf("%v; a selection was not left to the API server", err)
	}
}

// TestFailedReadFailsAllCallers, and a caller that gives up ends nobody else's.
func TestFailedReadFailsAllCallers(t *testing.T) {
	s := newServer()
	r := newReader(s, none)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.List(ctx, &v1alpha1.TalosMachineList{}); !errors.Is(err, context.Canceled) {
		t.Errorf("who gave up got %v", err)
	}
	<-s.begun
	s.mu.Lock()
	s.err = errors.New("boom")
	s.mu.Unlock()
	close(s.goesOn)
	ctx, cancel = context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := r.List(ctx, &v1alpha1.TalosMachineList{}); !errors.Is(err, s.err) {
		t.Errorf("got %v, want %v", err, s.err)
	}
}

func none(context.Context) client.Reader { return nil }

// TestReadsMatchAPIServer: what is read is what the API server has, whatever the cache has. What both have is not sent again.
func TestReadsMatchAPIServer(t *testing.T) {
	const few, many = 5, 200
	cases := map[string]struct {
		// behind changes what the server has after the cache has seen it all.
		behind     func(server client.Client, all []v1alpha1.TalosMachine) error
		one, whole int // machines that are sent, and lists of all
	}{
		"Same": {behind: func(client.Client, []v1alpha1.TalosMachine) error { return nil }},
		"Changed": {one: 1, behind: func(server client.Client, all []v1alpha1.TalosMachine) error {
			all[2].Spec.ForProvider.Approved = true
			return server.Update(t.Context(), &all[2])
		}},
		"Gone": {behind: func(server client.Client, all []v1alpha1.TalosMachine) error {
			return server.Delete(t.Context(), &all[1])
		}},
		"New": {one: 1, behind: func(server client.Client, _ []v1alpha1.TalosMachine) error {
			return server.Create(t.Context(), machine("w-new", "uid-new"))
		}},
		"Another": {one: 1, behind: func(server client.Client, all []v1alpha1.TalosMachine) error {
			return errors.Join(server.Delete(t.Context(), &all[0]), server.Create(t.Context(), machine(all[0].GetName(), "uid-another")))
		}},
		"FarBehind": {whole: 1, behind: func(server client.Client, all []v1alpha1.TalosMachine) error {
			var err error
			for i := range all[:few+maxCacheMisses] {
				all[i].Spec.ForProvider.Approved = true
				err = errors.Join(err, server.Update(t.Context(), &all[i]))
			}
			return err
		}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			one, whole := 0, 0
			server := newAPI(
				t,
				interceptor.Funcs{List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
					if _, full := l.(*v1alpha1.TalosMachineList); full && len(opts) > 0 {
						one++
					} else if full {
						whole++
					}
					return c.List(ctx, l, opts...)
				}},
			)
			for i := range many {
				if err := server.Create(t.Context(), machine(fmt.Sprintf("w-%03d", i), fmt.Sprintf("uid-%d", i))); err != nil {
					t.Fatal(err)
				}
			}
			before := &v1alpha1.TalosMachineList{}
			if err := server.List(t.Context(), before); err != nil {
				t.Fatal(err)
			}
			known := make([]client.Object, 0, many)
			for i := range before.Items {
				known = append(known, before.Items[i].DeepCopy())
			}
			cached := newAPI(t, interceptor.Funcs{}, known...)
			if err := tc.behind(server, before.Items); err != nil {
				t.Fatal(err)
			}
			one, whole = 0, 0
			r, got := newReader(server, func(context.Context) client.Reader { return cached }), &v1alpha1.TalosMachineList{}
			if err := r.List(t.Context(), got); err != nil {
				t.Fatal(err)
			}
			if one != tc.one || whole != tc.whole {
				t.Errorf("%d machines and %d lists of all were sent, want %d and %d", one, whole, tc.one, tc.whole)
			}
			want := &v1alpha1.TalosMachineList{}
			if err := server.List(t.Context(), want); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want.Items, got.Items); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}

func TestSmallNamespaceIsListedOnItsOwn(t *testing.T) {
	own, foreign := machine("w-1", "uid-1"), machine("w-2", "uid-2")
	foreign.SetNamespace("other")
	cached := newAPI(t, interceptor.Funcs{}, foreign) // It has not seen the machine yet.
	onlyNamespace := func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
		if (&client.ListOptions{}).ApplyOptions(opts).Namespace == "" {
			return errors.New("all namespaces were listed")
		}
		return c.List(ctx, l, opts...)
	}
	r := newReader(newAPI(t, interceptor.Funcs{List: onlyNamespace}, own, foreign), func(context.Context) client.Reader { return cached })
	got := &v1alpha1.TalosMachineList{}
	if err := r.List(t.Context(), got, client.InNamespace(own.GetNamespace())); err != nil || len(got.Items) != 1 {
		t.Errorf("%v; got %d machines, want 1", err, len(got.Items))
	}
}

// TestCacheRunsAhead: thousands of versions take seconds to list, and the cache hears of dozens of writes meanwhile.
func TestCacheRunsAhead(t *testing.T) {
	var all []client.Object
	for i := range 2 * maxCacheMisses {
		all = append(all, machine(fmt.Sprint("w-", i), fmt.Sprint("uid-", i)))
	}
	cached := newAPI(t, interceptor.Funcs{}, all...)
	slow := func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
		if _, full := l.(*v1alpha1.TalosMachineList); full {
			return errors.New("machines are sent again that the cache had")
		}
		err := c.List(ctx, l, opts...)
		for _, m := range all {
			m.SetLabels(map[string]string{"written": "later"})
			err = errors.Join(err, c.Update(ctx, m))
		}
		return err
	}
	r := newReader(interceptor.NewClient(cached, interceptor.Funcs{List: slow}), func(context.Context) client.Reader { return cached })
	got := &v1alpha1.TalosMachineList{}
	if err := r.List(t.Context(), got); err != nil || len(got.Items) != len(all) || len(got.Items[0].Labels) > 0 {
		t.Errorf("%v; got %d machines, want %d as they were listed", err, len(got.Items), len(all))
	}
}

// TestReadsOfDifferentKeysAreIndependent: nobody gets the keys or the lock of another cluster, or waits for them.
func TestReadsOfDifferentKeysAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reads[string, string]
		begun, goOn := make(chan string, 4), make(chan struct{})
		for _, key := range []string{"a", "a", "b", "b"} {
			go func() {
				got, _ := r.Next(t.Context(), key, func(context.Context) (string, error) { begun <- key; <-goOn; return key, nil })
				if got != key {
					t.Errorf("who asked for %q got %q", key, got)
				}
			}()
			synctest.Wait()
		}
		if len(begun) != 2 {
			t.Errorf("%d reads are under way, want one for each key", len(begun))
		}
		close(goOn)
		synctest.Wait()
	})
}

func TestPanicIsAnError(t *testing.T) {
	var r Reads[string, string]
	if _, err := r.Next(t.Context(), "", func(context.Context) (string, error) { panic("boom") }); err == nil {
		t.Error("a read that panicked has succeeded")
	}
}

func machine(name, uid string) *v1alpha1.TalosMachine {
	return &v1alpha1.TalosMachine{ObjectMeta: metav1.ObjectMeta{Namespace: "metal", Name: name, UID: types.UID(uid)}}
}

func newAPI(t *testing.T, f interceptor.Funcs, objects ...client.Object) client.WithWatch {
	t.Helper()
	s := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	byName := func(o client.Object) []string { return []string{o.GetName()} }
	return fake.NewClientBuilder().WithScheme(s).WithObjects(objects...).WithInterceptorFuncs(f).
		WithIndex(&v1alpha1.TalosMachine{}, "metadata.name", byName).Build()
}
