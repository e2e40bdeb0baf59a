package taloscluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpfake "github.com/crossplane/crossplane-runtime/v2/pkg/resource/fake"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestClusterPollsAreSpread: each poll asks every control plane, and the polls of many clusters, which all begin when the
// provider starts, are spread.
func TestClusterPollsAreSpread(t *testing.T) {
	data, _ := bundle(t, 0)
	w := newWorld(t, importedCluster())
	if err := w.api.Create(context.Background(), secret("import", "secrets.yaml", data)); err != nil {
		t.Fatalf("cannot create the bundle to import: %v", err)
	}
	w.converge(func(*world) {})
	r, first, spread := w.reconciler(), poll, false

	// The machines of this cluster never report that they are up to date. That shortens the polls only for a limited time.
	if res, err := w.pass(r); err != nil || res.RequeueAfter > 5*time.Second {
		t.Fatalf("Reconcile(...) = %v, %v; want a short requeue while a machine is not up to date", res, err)
	}
	w.clock.Step(10 * time.Minute)

	for i := range 10 {
		res, err := w.pass(r)
		if err != nil {
			t.Fatalf("Reconcile(...): %v", err)
		}
		after := res.RequeueAfter
		if after < poll*9/10 || after > poll*11/10 {
			t.Fatalf("a cluster at rest is looked at again after %s, want %s, more or less", after, poll)
		}
		if i == 0 {
			first = after
		}
		spread = spread || after != first
	}
	if !spread {
		t.Errorf("a cluster at rest is looked at every %s to the nanosecond, and so are all others", first)
	}
}

// TestReconcileOutlastsSurveys checks that a machine whose calls time out cannot keep the status from being updated.
func TestReconcileOutlastsSurveys(t *testing.T) {
	w := newWorld(t, importedCluster())
	var allowed time.Duration
	conn := &connector{with: external{uncached: w.api, hints: &requeue.Hints{}, clock: clock.RealClock{}}}
	conn.usage = resource.ModernTrackerFn(func(ctx context.Context, _ resource.ModernManaged) error {
		deadline, _ := ctx.Deadline()
		allowed = time.Until(deadline)
		return errors.New("the test ends the reconcile here")
	})
	r := newReconciler(&xpfake.Manager{Client: w.api, Scheme: w.api.Scheme()}, wiring.Options{Options: kit.Controllers(poll)}, conn, &events{})
	if _, err := w.pass(r); err != nil {
		t.Fatal(err)
	}
	if allowed < 2*time.Minute {
		t.Errorf("a reconcile may take %s, which does not cover two surveys of a slow machine", allowed)
	}
}

// TestClusterDeletedRightAfterCreation: nothing keeps it. Crossplane waits for half a minute otherwise, for APIs that do not know
// at once what they have.
func TestClusterDeletedRightAfterCreation(t *testing.T) {
	ctx := context.Background()
	data, _ := bundle(t, 0)
	w := newWorld(t, importedCluster())
	if err := w.api.Create(ctx, secret("import", "secrets.yaml", data)); err != nil {
		t.Fatalf("cannot create the bundle to import: %v", err)
	}
	for _, m := range w.Machines {
		o := &v1alpha1.TalosMachine{}
		o.SetNamespace(testNamespace)
		o.SetName(m.Name)
		if err := w.api.Delete(ctx, o); err != nil {
			t.Fatalf("cannot delete a TalosMachine: %v", err)
		}
	}
	w.Machines = nil
	r := w.reconciler()
	pass := func() {
		t.Helper()
		if _, err := w.pass(r); err != nil {
			t.Fatalf("Reconcile(...): %v", err)
		}
	}
	pass()
	c := w.cluster(ctx)
	annotated(v1alpha1.AnnotationAllowDelete, "true")(c)
	if err := w.api.Update(ctx, c); err != nil {
		t.Fatalf("cannot allow the deletion: %v", err)
	}
	if err := w.api.Delete(ctx, c); err != nil {
		t.Fatalf("cannot delete the TalosCluster: %v", err)
	}
	for range 4 {
		pass()
	}
	if err := w.api.Get(ctx, client.ObjectKeyFromObject(c), c); !kerrors.IsNotFound(err) {
		t.Errorf("it is still there: %v, %+v", err, c.Status.Conditions)
	}
}

// TestConnectionSecretPublishing: the connection Secret is written when credentials are issued, and never at rest. What others have put there stays.
func TestConnectionSecretPublishing(t *testing.T) {
	data, _ := bundle(t, 0)
	w, s := newWorld(t, importedCluster()), secret("prod-connection", "", nil)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(w.api.Create(t.Context(), secret("import", "secrets.yaml", data)))
	w.converge(func(*world) {})
	r := w.reconciler()
	pass := func() (version string) {
		t.Helper()
		_, err := w.pass(r)
		must(err)
		must(w.api.Get(t.Context(), client.ObjectKeyFromObject(s), s))
		return s.ResourceVersion
	}
	if before, after := pass(), pass(); before != after {
		t.Errorf("the Secret went from version %s to %s at rest", before, after)
	}

	s.Data[keyKubeconfig], s.Data["theirs"] = nil, []byte("kept")
	must(w.api.Update(t.Context(), s))
	allowed := w.api.before
	w.api.before = func(int) error {
		w.api.before = allowed
		return kerrors.NewForbidden(corev1.Resource("secrets"), s.Name, errors.New("denied by a policy"))
	}
	pass()
	if c := w.cluster(t.Context()).GetCondition(xpv2.TypeSynced); !strings.Contains(c.Message, "denied by a policy") {
		t.Errorf("after a write that was refused Synced says %s: %s", c.Reason, c.Message)
	}
	if pass(); len(s.Data[keyKubeconfig]) == 0 || string(s.Data["theirs"]) != "kept" {
		t.Errorf("the mended Secret has a kubeconfig of %d bytes, and %q of others", len(s.Data[keyKubeconfig]), s.Data["theirs"])
	}

	must(w.api.Delete(t.Context(), s))
	if pass(); len(s.Data[keyKubeconfig]) == 0 {
		t.Error("a Secret that was deleted comes back without a kubeconfig")
	}
}
