package taloscluster

import (
	"context"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestStartingClusterIsPolledBriefly(t *testing.T) {
	const short, idle = 2 * time.Second, time.Minute
	for name, tc := range map[string]struct {
		age, installAge, want time.Duration
		ready                 bool
		approved              int
	}{
		"New":             {age: time.Minute, installAge: time.Hour, approved: 1, want: short},
		"InstallAdvances": {age: time.Hour, installAge: time.Minute, approved: 1, want: short},
		"Stuck":           {age: time.Hour, installAge: time.Hour, approved: 1, want: idle},
		"Ready":           {ready: true, approved: 1, want: idle},
		"StaleFacts":      {age: time.Hour, installAge: time.Hour, ready: true, approved: 2, want: short},
	} {
		e := &external{clock: kit.FakeClock(), hints: requeue.NewHints(0)}
		now := e.clock.Now()
		c := &v1alpha1.TalosCluster{CreationTimestamp: metav1.NewTime(now.Add(-tc.age))}
		if tc.ready {
			c.SetConditions(xpv2.Available())
			c.Status.AtProvider.ControlPlanes.HealthyVoters = intstr.FromInt(1)
		}
		f := facts.Cluster{TakenAt: now, Machines: []facts.Machine{{
			Role: facts.ControlPlane, Approved: true,
			Install: facts.Install{Phase: facts.Booting, Since: now.Add(-tc.installAge)},
		}}}
		got, err := requeue.Wrap(reconcile.Func(func(context.Context, reconcile.Request) (reconcile.Result, error) {
			e.pollIfStarting(c, f, tc.approved)
			return reconcile.Result{RequeueAfter: idle}, nil
		}), e.hints).Reconcile(t.Context(), reconcile.Request{})
		if err != nil || got.RequeueAfter != tc.want {
			t.Errorf("%s: requeued after %s (%v), want %s", name, got.RequeueAfter, err, tc.want)
		}
	}
}

func TestTransitionSeesTheEventOfItsReconcile(t *testing.T) {
	w := newWorld(t, newCluster())
	s, cache := w.surveyor()
	e := w.externalWith(w.api, s, cache)
	for deleted, name := range []string{"cp-1", "cp-2"} {
		want := 3 - deleted
		if f, _, err := e.cachedFacts(t.Context(), w.cluster(t.Context())); err != nil || len(f.Machines) != want {
			t.Fatalf("got %d machines and the error %v, want %d machines", len(f.Machines), err, want)
		}
		if err := w.api.Delete(
			t.Context(),
			&v1alpha1.TalosMachine{Namespace: testNamespace, Name: name},
		); err != nil {
			t.Fatal(err)
		}
	}
}
