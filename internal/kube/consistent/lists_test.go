package consistent

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// A script is a source whose lists have version 98, and that says what it is told to.
type script struct {
	short                bool
	now                  string
	events               []watch.Event
	versionErr, watchErr error

	lists int
}

func event(t watch.EventType, name, version string) watch.Event {
	m := machine(name, name)
	m.ResourceVersion = version
	return watch.Event{Type: t, Object: m}
}

func (s *script) All(context.Context) (all []*v1alpha1.TalosMachine, version string, err error) {
	s.lists++
	for i := range minRetainedLength {
		all = append(all, machine(fmt.Sprint("w-", i), ""))
	}
	if s.short {
		all = all[1:]
	}
	return all, "98", nil
}

func (s *script) Version(context.Context) (string, error) { return s.now, s.versionErr }

func (s *script) Watch(context.Context, metav1.ListOptions) (watch.Interface, error) {
	events := make(chan watch.Event, len(s.events))
	for _, e := range s.events {
		events <- e
	}
	close(events)
	return watch.NewProxyWatcher(events), s.watchErr
}

func (*script) Trim(*v1alpha1.TalosMachine) {}

// TestRelistsWhenEventsAreIncomplete: only events that lead all the way to the current version take the place of a list.
func TestRelistsWhenEventsAreIncomplete(t *testing.T) {
	added, boom := event(watch.Added, "new", "99"), errors.New("boom")
	bookmark := func(version string) watch.Event { return event(watch.Bookmark, "", version) }
	for name, tc := range map[string]struct {
		script
		after time.Duration
		again bool
		more  int
	}{
		"NothingHappened": {script: script{now: "98"}},
		"UpToAnEvent":     {script: script{now: "100", events: []watch.Event{added, event(watch.Added, "last", "100")}}, more: 2},
		"UpToABookmark":   {script: script{now: "100", events: []watch.Event{added, bookmark("103")}}, more: 1},
		"Deleted":         {script: script{now: "100", events: []watch.Event{event(watch.Deleted, "w-7", "100")}}, more: -1},
		"WatchEnds":       {script: script{now: "100", events: []watch.Event{added}}, again: true},
		"ServerIsBehind":  {script: script{now: "100", events: []watch.Event{bookmark("99")}}, again: true},
		"Compacted": {
			script: script{now: "100", events: []watch.Event{{Type: watch.Error, Object: &metav1.Status{Code: 410}}, bookmark("100")}}, again: true,
		},
		"Restored":   {script: script{now: "50", events: []watch.Event{bookmark("98")}}, again: true},
		"NotANumber": {script: script{now: "abc", events: []watch.Event{bookmark("abc")}}, again: true},
		"NoVersion":  {script: script{now: "98", versionErr: boom}, again: true},
		"NoWatch":    {script: script{now: "99", events: []watch.Event{added}, watchErr: boom}, again: true},
		"Short":      {script: script{now: "98", short: true}, again: true, more: -1},
		"LongAgo":    {script: script{now: "98"}, after: retention + time.Second, again: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var ls Lists[string, *v1alpha1.TalosMachine]
				if _, _, err := ls.Read(t.Context(), "", &tc.script); err != nil {
					t.Fatal(err)
				}
				<-time.After(tc.after)
				got, _, err := ls.Read(t.Context(), "", &tc.script)
				if again := tc.lists > 1; err != nil || again != tc.again || len(got) != minRetainedLength+tc.more {
					t.Errorf("%v; %d objects, listed again: %t; want %d, %t", err, len(got), again, minRetainedLength+tc.more, tc.again)
				}
			})
		})
	}
}

// TestListIsBuiltFromEvents of a real API server: whatever was written before a read is in it.
func TestListIsBuiltFromEvents(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, scheme := t.Context(), runtime.NewScheme()
	api := kit.Management(ctx, t, labkube.Options{Dir: t.TempDir()})
	kit.InstallKinds(ctx, t, api)
	must(errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	server, err := client.NewWithWatch(api.RESTConfig(), client.Options{Scheme: scheme})
	must(err)
	namespace := func(name string) error {
		return server.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	create := func(m *v1alpha1.TalosMachine) error {
		p := &m.Spec.ForProvider
		p.ClusterRef, p.Role, p.Address, p.Install.Disk = &v1alpha1.ClusterReference{Name: "prod"}, v1alpha1.RoleWorker, "192.0.2.9", "/dev/sda"
		return server.Create(ctx, m)
	}
	source, a, b := machineSource{server: server, cached: none}, machine("a", ""), machine("b", "")
	l := &list[*v1alpha1.TalosMachine]{objects: map[client.ObjectKey]*v1alpha1.TalosMachine{}}
	_, l.version, err = source.All(ctx)
	must(err)
	for i, write := range []func() error{
		func() error { return errors.Join(namespace("metal"), create(a), create(b)) },
		func() error { a.Spec.ForProvider.Approved = true; return server.Update(ctx, a) },
		func() error { return errors.Join(server.Delete(ctx, b), create(machine("b", ""))) },
		func() error { return errors.Join(server.Delete(ctx, a), namespace("other")) }, // The last write is no event: it takes a bookmark.
	} {
		must(write())
		kit.Eventually(t, "the list has caught up", func() error { // A busy API server may be late with its bookmark.
			if !l.catchUp(ctx, source) {
				return fmt.Errorf("it is at version %s", l.version)
			}
			return nil
		})
		all, _, err := source.All(ctx)
		must(err)
		want := map[client.ObjectKey]*v1alpha1.TalosMachine{}
		for _, m := range all {
			want[client.ObjectKeyFromObject(m)] = m
		}
		if diff := cmp.Diff(want, l.objects, cmpopts.IgnoreTypes(metav1.TypeMeta{})); diff != "" {
			t.Errorf("after write %d: -listed, +caught up:\n%s", i, diff)
		}
	}
}
