package consistent

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestResultIsNeverOlderThanRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reads[string, int64]
		var writes, reads atomic.Int64
		goOn := make(chan struct{})
		ask := func(atLeast int64) {
			got, err := r.Next(t.Context(), "", func(context.Context) (int64, error) {
				reads.Add(1)
				defer func() { <-goOn }()
				return writes.Load(), nil
			})
			if err != nil || got < atLeast {
				t.Errorf("asked after write %d: got %d, %v", atLeast, got, err)
			}
		}
		go ask(writes.Add(1))
		synctest.Wait() // The first read has begun.
		written := writes.Add(1)
		for range 20 {
			go ask(written)
		}
		synctest.Wait()
		close(goOn)
		if synctest.Wait(); reads.Load() != 2 || len(r.next) > 0 {
			t.Errorf("21 requests took %d reads, want 2; still running: %v", reads.Load(), r.next)
		}
	})
}

func TestCanceledCallerDoesNotEndSharedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reads[string, bool]
		goOn, boom := make(chan struct{}), errors.New("boom")
		read := func(ctx context.Context) (bool, error) { <-goOn; return false, errors.Join(ctx.Err(), boom) }
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 2 { // The second read has not begun.
			if _, err := r.Next(canceled, "", read); !errors.Is(err, context.Canceled) {
				t.Errorf("the canceled caller got %v", err)
			}
			synctest.Wait()
		}
		time.AfterFunc(time.Second, func() { close(goOn) })
		if _, err := r.Next(t.Context(), "", read); !errors.Is(err, boom) || errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, boom)
		}
	})
}

// sharing is a cache that returns its own objects.
type sharing struct {
	client.Reader

	machines []v1alpha1.TalosMachine
}

func (s sharing) List(_ context.Context, l client.ObjectList, _ ...client.ListOption) error {
	l.(*v1alpha1.TalosMachineList).Items = s.machines
	return nil
}

func TestListReturnsCopiesOfOneNamespace(t *testing.T) {
	own, foreign := machine("w-1", "uid-1"), machine("w-2", "uid-2")
	own.Annotations, foreign.Namespace = map[string]string{"is": "shared"}, "other"
	onlyNamespace := func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
		if (&client.ListOptions{}).ApplyOptions(opts).Namespace == "" {
			return errors.New("all namespaces were listed")
		}
		return c.List(ctx, l, opts...)
	}
	server := newAPI(t, interceptor.Funcs{List: onlyNamespace}, own, foreign)
	r, l := &reader{Reader: server, cached: sharing{machines: []v1alpha1.TalosMachine{*own, *foreign}}}, &v1alpha1.TalosMachineList{}
	if err := r.List(t.Context(), l, client.InNamespace(own.Namespace)); err != nil || len(l.Items) != 1 {
		t.Fatalf("%v; got %d machines, want 1", err, len(l.Items))
	}
	if l.Items[0].Annotations["is"] = "mine"; own.Annotations["is"] != "shared" {
		t.Error("a caller has modified the cache")
	}
	if err := r.List(t.Context(), l, client.InNamespace(own.Namespace), client.HasLabels{"x"}); err != nil || len(l.Items) > 0 {
		t.Errorf("%v; the selector was ignored", err)
	}
}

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
					if _, full := l.(*v1alpha1.TalosMachineList); full && len(opts) > 1 {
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
			r, got := &reader{Reader: server, cached: cached}, &v1alpha1.TalosMachineList{}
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
	r := &reader{Reader: interceptor.NewClient(cached, interceptor.Funcs{List: slow}), cached: cached}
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
	return &v1alpha1.TalosMachine{Namespace: "metal", Name: name, UID: types.UID(uid)}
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
