package taloscluster

import (
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/survey"
)

// TestRevocationLasts renews the credentials while bindings are refused, and then restores each of the two clusters.
func TestRevocationLasts(t *testing.T) {
	w := newWorld(t, importedCluster())
	data, _ := bundle(t, 0)
	ctx, isRefused := t.Context(), false
	must(t, w.api.Create(ctx, secret("import", "secrets.yaml", data)))
	w.converge(func(*world) {})
	w.Kube.PrependReactor("update", "clusterrolebindings", func(clienttesting.Action) (bool, runtime.Object, error) {
		return isRefused, nil, errors.New("denied by a webhook")
	})
	want := func(when string, g spec.Generation) {
		t.Helper()
		for range 3 {
			_, err := w.reconciler().Reconcile(ctx, reconcile.Request{NamespacedName: name(newCluster())})
			must(t, err)
		}
		bound, err := survey.ReadBindings(ctx, w.Kube)
		must(t, err)
		groups := parseCertificate(secretData(t, w.api, "prod-connection")[keyClientCert]).Subject.Organization
		if !bound.Grant(g) || len(groups) != 1 || groups[0] != g.Admins() {
			t.Fatalf("%s: got the groups %q and the bindings %v, want generation %d", when, groups, bound, g)
		}
	}
	first := firstGeneration(w.cluster(ctx))
	want("at first", first)

	requested, c := w.clock.Now().Add(time.Minute).Truncate(time.Second), w.cluster(ctx)
	annotated(v1alpha1.AnnotationRenewCredentials, requested.Format(time.RFC3339))(c)
	must(t, w.api.Update(ctx, c))
	w.clock.SetTime(requested)
	isRefused = true
	want("while bindings are refused", first)
	c = w.cluster(ctx)
	if c.Annotations[v1alpha1.AnnotationRenewCredentials] == "" || c.GetCondition(v1alpha1.TypeAccessGranted).Status != corev1.ConditionFalse {
		t.Errorf("the renewal has ended, or the failure is not reported: %v", c.Status.Conditions)
	}
	isRefused = false
	want("after the renewal", generationAt(requested))

	must(t, act.GrantAccess(ctx, w.Kube, spec.FirstGeneration))
	want("after an etcd restore", generationAt(requested))
	c = w.cluster(ctx)
	c.Status.AtProvider.CredentialsGeneration = 0
	must(t, w.api.Status().Update(ctx, c))
	want("after the loss of the status", generationAt(requested))
	must(t, w.Kube.RbacV1().ClusterRoleBindings().Delete(ctx, "ichor:admins", metav1.DeleteOptions{}))
	want("after the deletion of a binding", generationAt(requested))
}
