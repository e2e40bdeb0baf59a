package ichorctl

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestDrainPreview checks that a plan names blocking pods and budgets, and that it runs no program from the kubeconfig.
func TestDrainPreview(t *testing.T) {
	pod := corev1.Pod{
		Namespace: "apps", Name: "db", Labels: map[string]string{"app": "db"},
		Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
	budget := policyv1.PodDisruptionBudget{
		Namespace: "apps", Name: "single", OwnerReferences: []metav1.OwnerReference{{Name: "db"}},
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}},
	}
	lists := map[string]any{
		"/api/v1/pods":                         corev1.PodList{Items: []corev1.Pod{pod}},
		"/apis/policy/v1/poddisruptionbudgets": policyv1.PodDisruptionBudgetList{Items: []policyv1.PodDisruptionBudget{budget}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(lists[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	kubeconfig := fmt.Sprintf(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: %q}}], users: [{name: u, user: {exec: {command: does-not-exist}}}]}`, server.URL)

	cluster := &v1alpha1.TalosCluster{Namespace: "metal", Name: "prod"}
	cluster.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "connection"})
	secret := &corev1.Secret{
		Namespace: "metal", Name: "connection", Data: map[string][]byte{"kubeconfig": []byte(kubeconfig)},
	}
	c := &Call{kube: kit.FakeIndexed(t)}
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	for _, o := range []client.Object{config, cluster, secret} {
		if err := c.kube.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	m := &v1alpha1.TalosMachine{Name: "w-1"}
	m.Status.AtProvider.NodeName = "w-1"

	want := &DrainPreview{Blockers: []string{
		"w-1: Pods without a controller (spec.forProvider.drain.force evicts them): apps/db",
		`w-1: pod apps/db is protected by PodDisruptionBudget "single", which allows 0 disruptions now (0 healthy, 0 needed): an operator ` +
			"manages it, so do not edit the budget. Resumes automatically when the operator has another healthy replica",
	}}
	if diff := cmp.Diff(want, c.previewDrains(t.Context(), client.ObjectKeyFromObject(cluster), m)); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
