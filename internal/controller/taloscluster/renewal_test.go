package taloscluster

import (
	"bytes"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// TestRenewalRequestIssuesOnce checks that a request is served once, and only when a new certificate can satisfy it.
func TestRenewalRequestIssuesOnce(t *testing.T) {
	for title, tc := range map[string]struct {
		requested, served time.Duration
		requeuesSoon      bool
	}{
		"Now":              {},
		"NextSecond":       {requested: time.Second, served: time.Second, requeuesSoon: true},
		"FractionOfSecond": {requested: time.Millisecond, served: time.Second, requeuesSoon: true},
		"InAnHour":         {requested: time.Hour, served: time.Hour},
	} {
		t.Run(title, func(t *testing.T) {
			c := importedCluster()
			c.Spec.ForProvider.Credentials = []v1alpha1.LimitedCredentials{{Name: "team", KubernetesGroups: []string{"viewers"}}}
			w := newWorld(t, c)
			data, _ := bundle(t, 0)
			if err := w.api.Create(t.Context(), secret("import", "secrets.yaml", data)); err != nil {
				t.Fatal(err)
			}
			job := jobReconciler{
				w.api,
				credentialsJob{kube: w.api, uncached: w.api, pkiStore: &pkiStore{uncached: w.api}, clock: w.clock, record: &events{}},
			}
			runJob := func() {
				_, err := job.Reconcile(t.Context(), reconcile.Request{NamespacedName: name(c)})
				must(t, err)
			}
			w.converge(func(*world) {})
			runJob()
			start, r := w.clock.Now().Truncate(time.Second).Add(time.Hour), w.reconciler()
			c = w.cluster(t.Context())
			annotated(v1alpha1.AnnotationRenewCredentials, start.Add(tc.requested).Format(time.RFC3339Nano))(c)
			if err := w.api.Update(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			reconcileAt := func(after time.Duration, wantRenewed, wantPending bool) reconcile.Result {
				t.Helper()
				w.clock.SetTime(start.Add(after))
				before := map[string][]byte{}
				for _, s := range []string{"prod-connection", teamSecret} {
					before[s] = secretData(t, w.api, s)[keyKubeconfig]
				}
				result, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: name(c)})
				must(t, err)
				runJob()
				for s, old := range before {
					if renewed := !bytes.Equal(old, secretData(t, w.api, s)[keyKubeconfig]); renewed != wantRenewed {
						t.Errorf("after %s: Secret %s was renewed: %t, want %t", after, s, renewed, wantRenewed)
					}
				}
				if _, pending := w.cluster(t.Context()).Annotations[v1alpha1.AnnotationRenewCredentials]; pending != wantPending {
					t.Errorf("after %s: the request is pending: %t, want %t", after, pending, wantPending)
				}
				return result
			}
			if tc.served > 0 {
				if got := reconcileAt(time.Second/2, false, true).RequeueAfter; (got == requeue.Soon) != tc.requeuesSoon {
					t.Errorf("requeued after %s, want a short delay: %t", got, tc.requeuesSoon)
				}
			}
			reconcileAt(tc.served, true, true)
			reconcileAt(tc.served, false, false)
		})
	}
}

func TestRenewalRequestMustBeTimestamp(t *testing.T) {
	b := newLimitedBench(t)
	annotated(v1alpha1.AnnotationRenewCredentials, "now")(b.cluster)
	if _, err := b.credentialsTask(t.Context(), b.cluster, controlPlanes(3), b.keys); err == nil {
		t.Error("an invalid timestamp caused no error")
	}
}
